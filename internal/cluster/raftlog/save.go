package raftlog

import (
	"encoding/json"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// statePrefix begins the names of the files with saved states. A number follows.
const statePrefix = "state-"

// Save is a state that is being saved.
type Save struct {
	l      *Log
	number int
	state  State
	end    seglog.LSN // everything before it has to be durable first
	from   seglog.LSN
}

// BeginSave begins to save the state after an entry that has been applied. The entry is durable, and
// so is everything that data refers to when Write is called. Only one Save may run at a time.
//
// Entries behind needed stay in the log, up to mostBytes, because another replica lacks them.
func (l *Log) BeginSave(index uint64, members *raftpb.ConfState, data json.RawMessage, needed uint64, mostBytes int64) (*Save, error) {
	term, err := l.Term(index)
	if err != nil {
		return nil, err
	}
	// Keep the newest entries up to KeepBytes, those that are needed, and all behind index.
	keep, bytes := index-l.baseIndex, int64(0)
	for _, e := range l.entries[keep:] {
		bytes += e.bytes
	}
	for keep > 0 {
		most := l.cfg.KeepBytes
		if l.baseIndex+keep > needed {
			most = max(most, mostBytes)
		}
		if bytes+l.entries[keep-1].bytes > most {
			break
		}
		keep--
		bytes += l.entries[keep].bytes
	}
	s := &Save{l: l, number: l.number + 1, end: l.end, from: l.end}
	if int(keep) < len(l.entries) {
		s.from = l.entries[keep].lsn
	}
	s.state = State{Index: index, Term: term, BaseIndex: l.baseIndex + keep, Vote: l.vote, Voters: members.GetVoters(), Learners: members.GetLearners(), Data: data}
	s.state.BaseTerm, err = l.Term(s.state.BaseIndex)
	return s, err
}

// BytesBehind returns how many bytes the entries behind one have, or a very large number if some of them are not there any more.
func (l *Log) BytesBehind(index uint64) (bytes int64) {
	if index < l.baseIndex {
		return math.MaxInt64
	}
	for _, e := range l.entries[min(index-l.baseIndex, uint64(len(l.entries))):] {
		bytes += e.bytes
	}
	return bytes
}

// Write writes the state to the disk. Any goroutine may call it, while the log goes on.
func (s *Save) Write() error {
	if err := s.l.seg.WaitDurable(s.end); err != nil {
		return err
	}
	text, err := encodeState(s.state)
	if err != nil {
		return err
	}
	name := statePrefix + strconv.Itoa(s.number)
	fsys := s.l.cfg.FS
	if err = vfs.WriteFile(fsys, filepath.Join(s.l.cfg.Dir, name), text); err == nil {
		err = fsys.SyncDir(s.l.cfg.Dir)
	}
	if err != nil {
		return err
	}
	return s.l.seg.SetCheckpoint(seglog.Checkpoint{Name: name, From: s.from})
}

// EndSave drops what a state has made superfluous. Call it after Write has returned nil.
func (l *Log) EndSave(s *Save) {
	drop := s.state.BaseIndex - l.baseIndex
	for _, e := range l.entries[:drop] {
		l.bytes -= e.bytes
	}
	l.entries = slices.Clone(l.entries[drop:])
	l.baseIndex, l.baseTerm = s.state.BaseIndex, s.state.BaseTerm
	l.number, l.saved = s.number, s.state
	l.saved.Data = nil // only a start needs it
	l.tidy()
}

// Reset makes the log begin behind a state that does not come from its entries: the first one, or that
// of another replica. It is durable when Reset returns.
func (l *Log) Reset(s State) error {
	if s.Vote.Term < l.vote.Term || s.Vote.Term == l.vote.Term && s.Vote.For == 0 {
		s.Vote.Term, s.Vote.For = l.vote.Term, l.vote.For
	}
	s.Vote.Commit = max(s.Vote.Commit, s.Index)
	s.BaseIndex, s.BaseTerm = s.Index, s.Term
	save := &Save{l: l, number: l.number + 1, state: s, end: l.end, from: l.end}
	if err := save.Write(); err != nil {
		return err
	}
	l.number, l.saved, l.vote = save.number, s, s.Vote
	l.baseIndex, l.baseTerm, l.entries, l.bytes = s.Index, s.Term, nil, 0
	l.tidy()
	return nil
}

// tidy removes files that are not needed any more. What it cannot remove stays until the next time.
func (l *Log) tidy() {
	ckpt := l.seg.Checkpoint()
	files := l.seg.Files()
	for i, f := range files {
		if i+1 == len(files) || files[i+1].FirstLSN > ckpt.From || l.seg.Drop(f.Number) != nil {
			break
		}
	}
	l.seg.TidySpares()
	names, err := l.cfg.FS.List(l.cfg.Dir)
	if err != nil {
		return
	}
	for _, name := range names {
		if strings.HasPrefix(name, statePrefix) && name != ckpt.Name {
			_ = l.cfg.FS.Remove(filepath.Join(l.cfg.Dir, name))
		}
	}
}
