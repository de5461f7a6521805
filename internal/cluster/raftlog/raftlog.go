package raftlog

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Types of records. They are part of the format.
const (
	// recEntry: term u64 | index u64 | type u8 | data. It replaces an entry with the same index, and
	// all behind that.
	recEntry = 1
	// recVote: term u64 | vote u64 | commit u64
	recVote = 2

	entryHeadBytes = 17
	voteBytes      = 24
)

// Config configures a Log. FS and Dir are required.
type Config struct {
	FS  vfs.FS
	Dir string
	// FileBytes is the size of a log file. 0 means seglog's default.
	FileBytes int64
	// KeepBytes is how much of the log stays behind a saved state, for replicas that are behind.
	KeepBytes int64
	// Inline makes a log without goroutines, see seglog.
	Inline bool
	Random func() uint64 // nil: crypto/rand
	Logger *slog.Logger  // nil: discarded
}

// State is what a saved state consists of.
type State struct {
	Format int `json:"format"`
	// Index and Term are those of the last entry that Data includes.
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// BaseIndex and BaseTerm are those of the last entry that is no longer in the log.
	BaseIndex uint64 `json:"base_index"`
	BaseTerm  uint64 `json:"base_term"`
	// Vote is the newest one when the state was saved.
	Vote     Vote     `json:"vote"`
	Voters   []uint64 `json:"voters"`
	Learners []uint64 `json:"learners,omitempty"`
	// Data is the state of the replicated machine.
	Data json.RawMessage `json:"data"`
}

// stateFormat increases with every change of the format, also of what Data has. Format 1 did not know the
// addresses of the nodes and the identity of the cluster.
const stateFormat = 2

// Vote is what raft calls a hard state.
type Vote struct {
	Term   uint64 `json:"term"`
	For    uint64 `json:"for"`
	Commit uint64 `json:"commit"`
}

// Log is an open log. It implements raft.Storage.
type Log struct {
	cfg    Config
	seg    *seglog.Log
	saved  State
	number int // of the newest saved state
	vote   Vote
	end    seglog.LSN // behind everything appended

	// entries are those behind the base.
	baseIndex, baseTerm uint64
	entries             []entry
	bytes               int64 // of the entries

	// Snapshotter returns the present state for a replica that needs entries which are gone.
	Snapshotter func() (*raftpb.Snapshot, error)
}

// entry says where the log has an entry.
type entry struct {
	term  uint64
	at    seglog.Place
	lsn   seglog.LSN
	bytes int64
}

// Open opens the log in a directory. fresh is true if there was none; then the owner has to call
// Reset before anything else.
func Open(c Config) (l *Log, fresh bool, err error) {
	l = &Log{cfg: c}
	sc := seglog.Config{FS: c.FS, Dir: c.Dir, FileBytes: c.FileBytes, Inline: c.Inline, Random: c.Random, Logger: c.Logger, OnCheckpoint: l.load}
	if c.FileBytes > 0 {
		sc.FirstFileBytes = min(c.FileBytes, 4<<20)
	}
	if c.Inline {
		sc.Spares, sc.IdleDelay = -1, -1
	}
	if l.seg, _, err = seglog.Open(sc, l.visit); err != nil {
		return nil, false, err
	}
	l.end = l.seg.End()
	l.vote.Commit = max(l.vote.Commit, l.saved.Index)
	if last, _ := l.LastIndex(); l.vote.Commit > last {
		err := fmt.Errorf("%w: entry %d was committed, and the log ends with %d", seglog.ErrDamaged, l.vote.Commit, last)
		return nil, false, errors.Join(err, l.seg.Close())
	}
	l.tidy()
	return l, l.number == 0, nil
}

// load reads the saved state that the log names.
func (l *Log) load(m seglog.Checkpoint) error {
	number, err := strconv.Atoi(strings.TrimPrefix(m.Name, statePrefix))
	if err != nil || number <= 0 {
		return fmt.Errorf("%w: the log names %q, which is no saved state", seglog.ErrDamaged, m.Name)
	}
	s, err := readState(l.cfg.FS, filepath.Join(l.cfg.Dir, m.Name))
	if err != nil {
		return err
	}
	l.number, l.saved, l.vote = number, s, s.Vote
	l.baseIndex, l.baseTerm = s.BaseIndex, s.BaseTerm
	return nil
}

func readState(fsys vfs.FS, path string) (s State, err error) {
	text, err := vfs.ReadFile(fsys, path)
	if err != nil {
		return s, err
	}
	if s, err = decodeState(text); err != nil {
		err = fmt.Errorf("%s: %w", path, err)
	}
	return s, err
}

// ReadState returns the newest saved state of a log that nobody uses, and changes nothing.
func ReadState(fsys vfs.FS, dir string) (s State, err error) {
	log, err := seglog.OpenChecker(fsys, dir)
	if err != nil {
		return s, err
	}
	defer log.Close()
	return readState(fsys, filepath.Join(dir, log.Checkpoint().Name))
}

// visit receives the records behind the newest saved state, at a start.
func (l *Log) visit(e seglog.Entry) error {
	b, le := e.Payload, binary.LittleEndian
	switch {
	case e.Version == 0 && e.Type == recVote && len(b) == voteBytes:
		v := Vote{le.Uint64(b), le.Uint64(b[8:]), le.Uint64(b[16:])}
		if v.Term >= l.vote.Term { // older ones are from before the state was saved
			v.Commit = max(v.Commit, l.vote.Commit)
			if v.Term == l.vote.Term && v.For == 0 {
				v.For = l.vote.For
			}
			l.vote = v
		}
		return nil
	case e.Version == 0 && e.Type == recEntry && len(b) >= entryHeadBytes:
		return l.put(le.Uint64(b[8:]), entry{term: le.Uint64(b), at: e.Place, lsn: e.LSN, bytes: int64(len(b))})
	}
	return fmt.Errorf("raftlog: a record of type %d, version %d, that this version does not understand", e.Type, e.Version)
}

// put adds an entry, in place of those from its index on.
func (l *Log) put(index uint64, e entry) error {
	at := int64(index) - int64(l.baseIndex) - 1
	if at < 0 || at > int64(len(l.entries)) {
		return fmt.Errorf("%w: entry %d does not follow entry %d", seglog.ErrDamaged, index, l.baseIndex+uint64(len(l.entries)))
	}
	for _, old := range l.entries[at:] {
		l.bytes -= old.bytes
	}
	l.entries = append(l.entries[:at], e)
	l.bytes += e.bytes
	return nil
}

// Append writes entries and a vote. Either may be missing. They are durable after Sync.
func (l *Log) Append(entries []*raftpb.Entry, vote *raftpb.HardState) error {
	records, bytes := len(entries), 0
	for _, e := range entries {
		bytes += seglog.RecordOverhead + entryHeadBytes + len(e.GetData())
	}
	if !raft.IsEmptyHardState(vote) {
		records, bytes = records+1, bytes+seglog.RecordOverhead+voteBytes
	}
	if records == 0 {
		return nil
	}
	le := binary.LittleEndian
	r := l.seg.Reserve(records, bytes, true)
	var err error
	for _, e := range entries {
		b, at, lsn := r.Add(recEntry, entryHeadBytes+len(e.GetData()))
		le.PutUint64(b, e.GetTerm())
		le.PutUint64(b[8:], e.GetIndex())
		b[16] = byte(e.GetType())
		copy(b[entryHeadBytes:], e.GetData())
		err = errors.Join(err, l.put(e.GetIndex(), entry{e.GetTerm(), at, lsn, int64(len(b))}))
	}
	if !raft.IsEmptyHardState(vote) {
		l.vote = Vote{vote.GetTerm(), vote.GetVote(), vote.GetCommit()}
		b, _, _ := r.Add(recVote, voteBytes)
		le.PutUint64(b, l.vote.Term)
		le.PutUint64(b[8:], l.vote.For)
		le.PutUint64(b[16:], l.vote.Commit)
	}
	l.end = r.Done()
	return errors.Join(err, l.seg.Err())
}

// Sync makes everything durable that Append was given.
func (l *Log) Sync() error { return l.seg.WaitDurable(l.end) }

// Saved returns the newest saved state.
func (l *Log) Saved() State { return l.saved }

// Bytes returns the size of the entries in the log.
func (l *Log) Bytes() int64 { return l.bytes }

// Close closes the log. Abandon ends it as a crash would.
func (l *Log) Close() error { return l.seg.Close() }

// Abandon ends the log as a crash would.
func (l *Log) Abandon() { l.seg.Abandon() }

// InitialState implements raft.Storage.
func (l *Log) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	v := l.vote
	members := raftpb.EnsureConfState(&raftpb.ConfState{Voters: l.saved.Voters, Learners: l.saved.Learners})
	return &raftpb.HardState{Term: &v.Term, Vote: &v.For, Commit: &v.Commit}, members, nil
}

// Entries implements raft.Storage.
func (l *Log) Entries(low, high, maxBytes uint64) (all []*raftpb.Entry, err error) {
	if low <= l.baseIndex {
		return nil, raft.ErrCompacted
	}
	if high > l.baseIndex+uint64(len(l.entries))+1 {
		return nil, raft.ErrUnavailable
	}
	total := uint64(0)
	for index := low; index < high; index++ {
		e := l.entries[index-l.baseIndex-1]
		if total += uint64(e.bytes); len(all) > 0 && total > maxBytes {
			break
		}
		data, kind, err := l.read(e)
		if err != nil {
			return nil, err
		}
		all = append(all, &raftpb.Entry{Term: &e.term, Index: new(index), Type: raftpb.EntryType(kind).Enum(), Data: data})
	}
	return all, nil
}

// readTries is how often read loads a block that other loads push out of memory again.
const readTries = 10

func (l *Log) read(e entry) (data []byte, kind byte, err error) {
	for range readTries {
		if r, ok := l.seg.Resident(e.at); ok {
			return r.Payload[entryHeadBytes:], r.Payload[16], nil
		}
		if err = l.seg.Load(e.at); err != nil {
			return nil, 0, err
		}
	}
	return nil, 0, errors.New("raftlog: an entry does not stay in memory")
}

// Term implements raft.Storage.
func (l *Log) Term(index uint64) (uint64, error) {
	switch {
	case index < l.baseIndex:
		return 0, raft.ErrCompacted
	case index == l.baseIndex:
		return l.baseTerm, nil
	case index > l.baseIndex+uint64(len(l.entries)):
		return 0, raft.ErrUnavailable
	}
	return l.entries[index-l.baseIndex-1].term, nil
}

// LastIndex implements raft.Storage.
func (l *Log) LastIndex() (uint64, error) { return l.baseIndex + uint64(len(l.entries)), nil }

// FirstIndex implements raft.Storage.
func (l *Log) FirstIndex() (uint64, error) { return l.baseIndex + 1, nil }

// Snapshot implements raft.Storage.
func (l *Log) Snapshot() (*raftpb.Snapshot, error) { return l.Snapshotter() }

// decodeState reads a state: JSON, a line with its checksum, and nothing else.
func decodeState(text []byte) (s State, err error) {
	body, sum := text, ""
	if i := strings.LastIndex(string(text), "\n"+sumPrefix); i >= 0 {
		body, sum = text[:i], string(text[i+1:])
	}
	if sum != sumLine(body) {
		return s, fmt.Errorf("%w: wrong checksum", seglog.ErrDamaged)
	}
	if err = json.Unmarshal(body, &s); err == nil && (s.Format < 1 || s.Format > stateFormat) {
		err = fmt.Errorf("the format is %d, and this program reads only formats up to %d: use the version of the program that wrote it", s.Format, stateFormat)
	}
	return s, err
}

func encodeState(s State) ([]byte, error) {
	s.Format = stateFormat
	body, err := json.Marshal(s)
	return append(append(body, '\n'), sumLine(body)...), err
}

const sumPrefix = "crc "

func sumLine(body []byte) string {
	return fmt.Sprintf("%s%08x\n", sumPrefix, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
}
