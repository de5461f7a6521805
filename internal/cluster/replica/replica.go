package replica

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"google.golang.org/protobuf/proto"

	"github.com/warrenmq/warren/internal/cluster/raftlog"
	"github.com/warrenmq/warren/internal/cluster/tree"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

const (
	// ElectionTicks is how many ticks without a leader pass before an election, up to twice as many.
	ElectionTicks = 10
	// replaceTicks is how long a member has to be silent before another one with its name takes its
	// place.
	replaceTicks = 5 * ElectionTicks

	// remindTicks is how many ticks pass between two reminders that a cluster has not taken this node in.
	remindTicks = 30 * ElectionTicks

	// mostKept is how many times Config.KeepBytes of the log may stay for members that are catching up.
	mostKept = 64
	// mostKeptAway is the same for members that are away. It is less, because a start reads the whole log.
	mostKeptAway = 8

	maxMessageBytes  = 1 << 20
	maxInflightBytes = 64 << 20
	maxInflight      = 256
	maxApplyBytes    = 16 << 20
)

// Config configures a Replica. FS, Dir, Name, Nodes and Random are required.
type Config struct {
	FS   vfs.FS
	Dir  string
	Name string
	// Nodes are the addresses of the nodes that found a cluster, by name. Later, the cluster itself knows
	// its nodes.
	Nodes map[string]string
	// Data is where the files of a broker without a cluster may be. The node that founds the cluster brings
	// them into it. Empty: there are none.
	Data string
	// Format is the newest format of entries that the replica reads, see NewestFormat.
	Format int
	// Random makes ids.
	Random func() uint64
	// FileBytes is the size of a log file. 0 means seglog's default.
	FileBytes int64
	// SaveBytes is how much is applied between two saved states. 0 means 256 MiB.
	SaveBytes int64
	// KeepBytes is how much of the log stays for members that are behind. 0 means 256 MiB.
	KeepBytes int64
	// Inline makes a replica without goroutines, see seglog.
	Inline bool
	Logger *slog.Logger // nil: discarded
	// Applied receives the results of a batch that this replica has proposed as this writer.
	Applied func(writer uint64, results []tree.Result)
	// Saw receives every entry that changes files, before it is applied. It is for tests and may be nil.
	Saw func(index uint64, ops []byte)
}

// Send is a message for another member. With Files, the files have to be there before the message is
// passed to Install.
type Send struct {
	*raftpb.Message
	Files *tree.Export
	Bytes int64 // of the files
}

// Replica is one member. Open returns one.
type Replica struct {
	cfg     Config
	log     *raftlog.Log
	files   *tree.Tree
	raft    *raft.RawNode
	machine machine
	conf    *raftpb.ConfState

	applied, appliedTerm uint64
	unsaved              int64
	save                 *Save
	changing             bool // raft is applying a change of the members, and may call snapshot
	lastDir              int  // number of the newest directory with files
	results              []tree.Result

	peers     map[string]peer
	ticks     int
	heard     map[uint64]int // tick of the last message, by id
	committed uint64         // at the last tick
	wasLeader bool
	ledSince  int // tick

	membership *Membership // the published copy

	// Sends are the messages that have to be sent. The owner takes them after each Work.
	Sends []Send
}

// machine is what a saved state and a snapshot contain besides raft's part.
type machine struct {
	ID uint64 `json:"id"`
	Membership
	Dir   string     `json:"dir"`
	Files tree.State `json:"files"`
	// Whole is the entry from which on the files are whole. Until then they contain parts of later entries, because
	// the leader that sent them went on writing.
	Whole uint64 `json:"whole,omitempty"`
}

// received are the files of a snapshot.
type received struct {
	dir   string
	whole uint64 // see machine.Whole
}

// peer is what another member has said about itself.
type peer struct {
	id    uint64
	fresh bool
	data  bool // it has files of a broker without a cluster
	// format is the newest format of entries that it reads.
	format int
}

const filesPrefix = "files-"

// Open opens a replica's directory, or makes a new member.
func Open(c Config) (*Replica, error) {
	def := func(v *int64) {
		if *v == 0 {
			*v = 256 << 20
		}
	}
	def(&c.SaveBytes)
	def(&c.KeepBytes)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if err := fenced(c.FS, c.Dir); err != nil {
		return nil, err
	}
	r := &Replica{cfg: c, peers: map[string]peer{}, heard: map[uint64]int{}}
	log, fresh, err := raftlog.Open(raftlog.Config{FS: c.FS, Dir: c.Dir, FileBytes: c.FileBytes, KeepBytes: c.KeepBytes, Inline: c.Inline, Random: c.Random, Logger: c.Logger})
	if err != nil {
		return nil, err
	}
	r.log, log.Snapshotter = log, r.snapshot
	if fresh {
		err = r.reset(raftlog.State{}, machine{ID: newID(c.Random), Dir: filesPrefix + "1"})
	} else {
		err = json.Unmarshal(log.Saved().Data, &r.machine)
	}
	if err == nil {
		err = r.machine.ReadableBy(c.Format)
	}
	if err == nil {
		err = r.load()
	}
	if err == nil {
		err = recovered(c.FS, c.Dir, r.machine.Identity)
	}
	if err == nil && !r.Fresh() && c.hasData() {
		err = r.setAside() // a crash has interrupted it
	}
	if err != nil {
		log.Abandon()
		return nil, fmt.Errorf("cluster directory %s: %w", c.Dir, err)
	}
	return r, nil
}

// reset begins the log behind a state that does not come from it.
func (r *Replica) reset(s raftlog.State, m machine) (err error) {
	if s.Data, err = json.Marshal(m); err != nil {
		return err
	}
	r.machine = m
	return r.log.Reset(s)
}

// load restores the files and raft from the saved state.
func (r *Replica) load() (err error) {
	s := r.log.Saved()
	r.conf = raftpb.EnsureConfState(&raftpb.ConfState{Voters: s.Voters, Learners: s.Learners})
	r.applied, r.appliedTerm = s.Index, s.Term
	if r.files, err = tree.Load(r.cfg.FS, filepath.Join(r.cfg.Dir, r.machine.Dir), r.machine.Files); err != nil {
		return err
	}
	r.machine.Files = tree.State{}            // the tree has it now
	if !r.Fresh() && r.machine.Nodes == nil { // format 1 relied on the configuration
		r.machine.Nodes = maps.Clone(r.cfg.Nodes)
		r.unsaved = r.cfg.SaveBytes // so that it does not any more
	}
	r.publish()
	r.removeOtherFiles()
	return r.start()
}

// removeOtherFiles removes files that an interrupted snapshot has left.
func (r *Replica) removeOtherFiles() {
	names, err := r.cfg.FS.List(r.cfg.Dir)
	if err != nil {
		return // the next start tries again
	}
	for _, name := range names {
		number, isFiles := strings.CutPrefix(name, filesPrefix)
		if !isFiles {
			continue
		}
		if n, err := strconv.Atoi(number); err == nil {
			r.lastDir = max(r.lastDir, n)
		}
		if name != r.machine.Dir {
			tree.RemoveAll(r.cfg.FS, filepath.Join(r.cfg.Dir, name))
		}
	}
}

// start starts raft with what the log has.
func (r *Replica) start() (err error) {
	defer catch(&err)
	r.raft, err = raft.NewRawNode(&raft.Config{
		ID: r.machine.ID, ElectionTick: ElectionTicks, HeartbeatTick: 1, Storage: r.log, Applied: r.applied,
		AsyncStorageWrites: true, MaxSizePerMsg: maxMessageBytes, MaxCommittedSizePerReady: maxApplyBytes,
		MaxInflightMsgs: maxInflight, MaxInflightBytes: maxInflightBytes,
		CheckQuorum: true, PreVote: true, DisableProposalForwarding: true, StepDownOnRemoval: true, Logger: logger{r.cfg.Logger},
	})
	return err
}

func newID(random func() uint64) uint64 { return random()>>2 + 1 }

// ID returns the random id of this member.
func (r *Replica) ID() uint64 { return r.machine.ID }

// Fresh reports whether the replica has never belonged to a cluster.
func (r *Replica) Fresh() bool { return len(r.machine.Members) == 0 }

// Files returns the replicated files.
func (r *Replica) Files() *tree.Tree { return r.files }

// Applied returns the index of the last entry that has been applied.
func (r *Replica) Applied() uint64 { return r.applied }

// HeadBytes is how many bytes at the beginning of a batch belong to Propose.
const HeadBytes = 8

// ErrNotLeader says that a batch was not proposed, because this replica does not lead.
var ErrNotLeader = errors.New("this node does not lead the cluster any more")

// Propose proposes a batch, which consists of HeadBytes free bytes and the operations. Each writer
// has its own number, which is not 0. The replica keeps the batch.
func (r *Replica) Propose(term, writer uint64, batch []byte) (err error) {
	defer catch(&err)
	if now, leads := r.Leads(); !leads || now != term {
		return ErrNotLeader
	}
	binary.LittleEndian.PutUint64(batch, writer)
	if r.raft.Propose(batch) != nil {
		return ErrNotLeader // it is giving its office to another member
	}
	return nil
}

// Leads reports whether this replica leads and has applied everything that was confirmed before, so
// that a broker may work with its files. It does so until the term ends.
func (r *Replica) Leads() (term uint64, leads bool) {
	s := r.raft.BasicStatus()
	term = s.GetTerm()
	return term, s.RaftState == raft.StateLeader && r.appliedTerm == term && 2*len(r.conf.Voters) > len(r.machine.Nodes)
}

// Step takes a message from another member.
func (r *Replica) Step(m *raftpb.Message) (err error) {
	defer catch(&err)
	if m.GetTo() != r.machine.ID || m.GetType() == raftpb.MsgSnap || m.GetType() == raftpb.MsgProp {
		return nil // for an earlier member, or not sent by one
	}
	r.heard[m.GetFrom()] = r.ticks
	_ = r.raft.Step(m) // raft ignores what it has no use for
	return nil
}

// Unreachable says that a message to a member was lost. SnapshotSent says what became of files.
func (r *Replica) Unreachable(id uint64) { r.raft.ReportUnreachable(id) }

// SnapshotSent says whether a member has received a message with files.
func (r *Replica) SnapshotSent(id uint64, ok bool) {
	status := raft.SnapshotFinish
	if !ok {
		status = raft.SnapshotFailure
	}
	r.raft.ReportSnapshot(id, status)
}

// Awaits reports whether a member still needs a message with files from this replica.
func (r *Replica) Awaits(m *raftpb.Message) (awaits bool) {
	s := r.raft.BasicStatus()
	r.raft.WithProgress(func(id uint64, _ raft.ProgressType, p tracker.Progress) {
		awaits = awaits || id == m.GetTo() && p.State == tracker.StateSnapshot
	})
	return awaits && s.RaftState == raft.StateLeader && s.GetTerm() == m.GetTerm()
}

// Work does everything that ticks, messages and proposals have made necessary. After an error the
// replica must not be used any more.
func (r *Replica) Work() (err error) {
	defer catch(&err)
	return r.work(received{})
}

// work does what Work says. files are those of the snapshot that raft was just given, if any.
func (r *Replica) work(files received) error {
	for r.raft.HasReady() {
		rd := r.raft.Ready()
		var store, apply *raftpb.Message
		for _, m := range rd.Messages {
			switch m.GetTo() {
			case raft.LocalAppendThread:
				store = m
			case raft.LocalApplyThread:
				apply = m
			default:
				r.send(m) // promises nothing that is not durable
			}
		}
		if store != nil {
			if err := r.store(store, files); err != nil {
				return err
			}
		}
		if apply != nil {
			if err := r.apply(apply); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *Replica) send(m *raftpb.Message) {
	s := Send{Message: m}
	if m.GetType() == raftpb.MsgSnap {
		var state machine
		if json.Unmarshal(m.GetSnapshot().GetData(), &state) == nil { // snapshot has made it
			s.Files = r.files.Export(state.Files)
			s.Bytes = state.Files.Bytes()
		}
	}
	r.Sends = append(r.Sends, s)
}

// store writes entries and votes to the log, and then sends what depends on them. files are those of a
// snapshot.
func (r *Replica) store(m *raftpb.Message, files received) error {
	vote := &raftpb.HardState{Term: m.Term, Vote: m.Vote, Commit: m.Commit}
	if !raft.IsEmptySnap(m.GetSnapshot()) {
		if err := r.install(m.GetSnapshot(), vote, files); err != nil {
			return err
		}
	}
	err := r.log.Append(m.GetEntries(), vote)
	if err == nil && len(m.GetResponses()) > 0 {
		err = r.log.Sync()
	}
	if err != nil {
		return err
	}
	r.respond(m)
	return nil
}

func (r *Replica) respond(m *raftpb.Message) {
	for _, answer := range m.GetResponses() {
		if answer.GetTo() == r.machine.ID {
			_ = r.raft.Step(answer) // raft ignores what it has no use for
		} else {
			r.send(answer)
		}
	}
}

func (r *Replica) apply(m *raftpb.Message) error {
	for _, e := range m.GetEntries() {
		var err error
		switch data := e.GetData(); {
		case e.GetType() != raftpb.EntryNormal:
			err = r.changeMembers(e)
		case len(data) > HeadBytes:
			if r.cfg.Saw != nil {
				r.cfg.Saw(e.GetIndex(), data)
			}
			if r.results, err = r.files.Apply(data[HeadBytes:], r.results[:0]); errors.Is(err, tree.ErrFormat) {
				err = errUnknown
			}
			r.unsaved += int64(len(data))
			if err == nil && r.cfg.Applied != nil {
				r.cfg.Applied(binary.LittleEndian.Uint64(data), r.results)
			}
		}
		if err != nil {
			return err
		}
		r.applied, r.appliedTerm = e.GetIndex(), e.GetTerm()
	}
	r.respond(m)
	return nil
}

// snapshot returns the present state for a member that is far behind. Its files follow separately.
func (r *Replica) snapshot() (*raftpb.Snapshot, error) {
	if r.changing || r.Fresh() {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	m := r.machine
	m.Files = r.files.State()
	data, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	return &raftpb.Snapshot{Data: data, Metadata: &raftpb.SnapshotMetadata{
		ConfState: proto.Clone(r.conf).(*raftpb.ConfState), Index: new(r.applied), Term: new(r.appliedTerm)}}, nil
}

// NewFiles returns a new directory for the files of a snapshot.
func (r *Replica) NewFiles() string {
	r.lastDir++
	return filepath.Join(r.cfg.Dir, filesPrefix+strconv.Itoa(r.lastDir))
}

// Install takes a message with files, which are complete and durable in dir. applied is the last entry that the sender had
// applied when it had sent them.
func (r *Replica) Install(m *raftpb.Message, dir string, applied uint64) (err error) {
	defer catch(&err)
	if m.GetTo() == r.machine.ID && m.GetType() == raftpb.MsgSnap {
		r.heard[m.GetFrom()] = r.ticks
		_ = r.raft.Step(m)
		err = r.work(received{dir, applied})
	}
	if r.machine.Dir != filepath.Base(dir) { // it was not needed any more
		tree.RemoveAll(r.cfg.FS, dir)
	}
	return err
}

// install replaces everything by a snapshot.
func (r *Replica) install(s *raftpb.Snapshot, vote *raftpb.HardState, files received) error {
	m := machine{}
	if err := json.Unmarshal(s.GetData(), &m); err != nil {
		return err
	}
	if err := m.ReadableBy(r.cfg.Format); err != nil {
		return err
	}
	if err := r.finishSave(); err != nil {
		return err
	}
	m.ID, m.Dir, m.Whole = r.machine.ID, filepath.Base(files.dir), files.whole
	meta := s.GetMetadata()
	old := r.files
	err := r.reset(raftlog.State{
		Index: meta.GetIndex(), Term: meta.GetTerm(), Vote: raftlog.Vote{Term: vote.GetTerm(), For: vote.GetVote(), Commit: vote.GetCommit()},
		Voters: meta.GetConfState().GetVoters(), Learners: meta.GetConfState().GetLearners(),
	}, m)
	if err != nil {
		return err
	}
	r.unsaved = 0
	r.conf = raftpb.EnsureConfState(proto.Clone(meta.GetConfState()).(*raftpb.ConfState))
	r.applied, r.appliedTerm = meta.GetIndex(), meta.GetTerm()
	if r.files, err = tree.Load(r.cfg.FS, filepath.Join(r.cfg.Dir, m.Dir), m.Files); err != nil {
		return err
	}
	r.machine.Files = tree.State{}
	r.publish()
	old.Remove()
	r.cfg.Logger.Info("cluster: received all files of the leader", "index", r.applied)
	return nil
}

// Close ends the replica. Everything that it has promised is durable already.
func (r *Replica) Close() error {
	err := r.finishSave()
	r.files.Close()
	return errors.Join(err, r.log.Close())
}

// Abandon ends the replica as a crash would.
func (r *Replica) Abandon() {
	r.files.Close()
	r.log.Abandon()
}

// catch turns a panic of raft into an error. Raft panics if its log contradicts what it was told.
func catch(err *error) {
	switch p := recover().(type) {
	case nil:
	case raftPanic:
		*err = errors.Join(*err, errors.New("raft: "+string(p)))
	case runtime.Error:
		panic(p)
	case error:
		*err = errors.Join(*err, fmt.Errorf("raft: %w", p)) // from the log
	default:
		panic(p)
	}
}
