package replica

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"testing/cryptotest"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/warrenmq/warren/internal/cluster/tree"
	"github.com/warrenmq/warren/internal/storage/vfs"
	"github.com/warrenmq/warren/internal/testkit/effort"
)

// world is a cluster whose parts take turns. Its network loses, doubles and reorders messages, its nodes
// crash at any operation on their disks, and its random numbers follow from a seed. Leaders run the real
// engine, see broker.
type world struct {
	rng     *rand.Rand
	nodes   []*node
	flights []flight
	copies  []*transfer
	cut     map[[2]string]bool // links that are down, in one direction
	calm    bool               // nothing fails any more
	list    map[string]string  // the nodes of the cluster, as operators know them
	// seen has all entries that any node has applied. What a writer was told is among them.
	seen              map[uint64][]byte
	newest, confirmed uint64
	ledger            ledger // what clients of the brokers know
	counts            struct {
		crashes, snapshots, entries, leads, removed int
		brokers, published, acked, committed, looks int
	}
}

type node struct {
	w      *world
	name   string
	data   string // see Config
	format int    // see Config
	disk   *vfs.MemFS
	fault  *vfs.Fault
	struck func() int // how often fault has struck
	r      *Replica   // nil while it is down
	save   *Save
	writer uint64
	broker *broker // while it leads
	index  uint64  // of the entry that is being applied
	// whole is the entry from which on its files are complete. After a crash, and after a copy from a node that
	// went on, they have parts of what entries up to there do.
	whole uint64
}

type flight struct {
	from, to string
	data     []byte
	files    *tree.Export
	sender   *Replica
	of       *Membership // of the sender
}

// transfer is a copy of files that is under way.
type transfer struct {
	flight
	receiver *Replica
	dir      string
	in       *tree.Import
}

// names are those of all nodes. The first three found the cluster.
var names = []string{"a", "b", "c", "d", "e"}

const founders = 3

// address is where a node is, which does not matter here.
func address(name string) string { return name + ":1" }

// addresses are in the configuration of a node: those of the cluster's nodes, and its own one.
func (w *world) addresses(name string) map[string]string {
	all := maps.Clone(w.list)
	all[name] = address(name)
	return all
}

func newWorld(seed uint64) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 1)), cut: map[[2]string]bool{}, seen: map[uint64][]byte{}, list: map[string]string{}}
	for _, name := range names[:founders] {
		w.list[name] = address(name)
	}
	for _, name := range names {
		w.nodes = append(w.nodes, &node{w: w, name: name, disk: vfs.NewMem()})
	}
	return w
}

func (w *world) node(name string) *node { return w.nodes[slices.Index(names, name)] }

// start opens a node's replica from what is on its disk.
func (n *node) start() error {
	n.fault, n.struck = vfs.NewFault(n.disk), func() int { return 0 }
	n.arm()
	r, err := Open(Config{
		FS: n.fault, Dir: "/node/cluster", Data: n.data, Name: n.name, Nodes: n.w.addresses(n.name), Format: n.format, Random: n.w.rng.Uint64, Inline: true,
		FileBytes: 1 << 20, SaveBytes: 32 << 10, KeepBytes: 16 << 10,
		Saw: n.saw, Applied: n.applied,
	})
	if err != nil {
		return n.failed(err)
	}
	n.r, n.save, n.whole = r, nil, n.w.newest
	return nil
}

// arm lets the node crash at one of its next operations.
func (n *node) arm() {
	if n.w.calm || n.w.rng.IntN(3) > 0 {
		return
	}
	n.struck = n.fault.Add(vfs.Rule{Nth: 1 + n.w.rng.IntN(300), Sticky: true, Err: syscall.EIO, ShortBytes: int64(n.w.rng.IntN(9000))})
}

// failed lets a node crash after its disk has failed. Any other error is one of ours.
func (n *node) failed(err error) error {
	if !errors.Is(err, syscall.EIO) {
		return fmt.Errorf("node %s: %w", n.name, err)
	}
	n.crash()
	return nil
}

// crash ends a node as a power loss or a kill would.
func (n *node) crash() {
	n.w.counts.crashes++
	n.w.ledger.err = errors.Join(n.w.ledger.err, n.endBroker())
	if n.r != nil {
		n.r.Abandon()
	}
	n.r, n.save = nil, nil
	if n.w.rng.IntN(3) == 0 {
		n.disk = n.disk.Clone()
	} else {
		n.disk = n.disk.CrashClone(vfs.CrashModes()[n.w.rng.IntN(5)], n.w.rng)
	}
}

func (n *node) saw(index uint64, ops []byte) {
	n.index = index
	if old, ok := n.w.seen[index]; ok && !bytes.Equal(old, ops) {
		panic(fmt.Sprintf("node %s applies another entry %d than an earlier one", n.name, index))
	}
	n.w.seen[index], n.w.newest = bytes.Clone(ops), max(n.w.newest, index)
	n.w.counts.entries++
}

func (n *node) applied(writer uint64, results []tree.Result) {
	if n.broker != nil && writer == n.broker.writer {
		n.broker.files.Applied(results)
	} else if writer != n.writer {
		return
	}
	n.w.confirmed = max(n.w.confirmed, n.index)
}

// work lets a node do what it has to, and takes its messages.
func (n *node) work(err error) error {
	if err == nil {
		err = n.r.Work()
	}
	if err == nil && n.save == nil {
		n.save, err = n.r.BeginSave()
	}
	if err != nil {
		return n.failed(err)
	}
	for _, s := range n.r.Sends {
		data, err := proto.Marshal(s.Message)
		if err != nil {
			return err
		}
		if to := n.r.NameOf(s.GetTo()); to != "" {
			n.w.flights = append(n.w.flights, flight{n.name, to, data, s.Files, n.r, n.r.Membership()})
		}
	}
	n.r.Sends = nil
	return nil
}

// step does one thing.
func (w *world) step() error {
	n := w.nodes[w.rng.IntN(len(w.nodes))]
	if n.r == nil {
		if w.calm || w.rng.IntN(20) == 0 {
			return n.start()
		}
		return nil
	}
	switch x := w.rng.IntN(100); {
	case x < 12:
		if w.meet(n); n.r == nil {
			return nil
		}
		return n.work(n.r.Tick())
	case x < 80 && len(w.flights) > 0:
		return w.deliver()
	case x < 85 && len(w.copies) > 0:
		return w.copy()
	case x < 88 && n.save != nil:
		err := n.save.Run()
		if err == nil {
			err = n.r.EndSave(n.save)
		}
		n.save = nil
		return n.work(err)
	case w.calm:
		return nil
	case x == 99 && w.rng.IntN(20) == 0:
		n.crash()
	case x == 98 && w.rng.IntN(10) == 0:
		w.cut[[2]string{names[w.rng.IntN(len(names))], names[w.rng.IntN(len(names))]}] = true
	case x == 97 && w.rng.IntN(3) == 0:
		clear(w.cut)
	case x == 96 && w.rng.IntN(10) == 0:
		return n.replay()
	case x >= 95 && w.rng.IntN(3) == 0:
		return n.change()
	case w.rng.IntN(4) == 0:
		return n.write()
	default:
		return n.serve()
	}
	return nil
}

// meet introduces a node to those that it can reach. If it was removed, it learns so from the leader, and gets a new
// disk.
func (w *world) meet(n *node) {
	for _, other := range w.nodes {
		if other == n {
			continue
		}
		if other.r == nil || w.cut[[2]string{other.name, n.name}] || Strangers(other.r.Membership(), n.r.Membership()) ||
			other.r.Membership().ReadableBy(n.format) != nil || n.r.Membership().ReadableBy(other.format) != nil {
			n.r.Lose(other.name)
			continue
		}
		n.r.Meet(other.name, other.r.ID(), other.r.Fresh(), other.r.HasData(), other.format)
		term, leads := other.r.Leads()
		if leads {
			w.list = other.r.Membership().Nodes
		}
		if leads && other.r.Membership().Members[n.r.ID()] == "" && n.r.Removed(term) != nil {
			w.counts.removed++
			w.wipe(n)
			return
		}
	}
}

// change changes the nodes of the cluster, if this one leads.
func (n *node) change() error {
	name := names[n.w.rng.IntN(len(names))]
	c := Change{[]Verb{Add, Replace, Remove}[n.w.rng.IntN(3)], name, address(name)}
	if c.Verb == Remove && n.w.rng.IntN(3) == 0 {
		n.w.node(name).crash() // the usual reason
		if n.r == nil {
			return nil
		}
	}
	err := n.r.Change(c)
	var refused *Refused
	switch {
	case errors.Is(err, ErrLeads):
		n.r.Retire("")
	case err != nil && !errors.As(err, &refused) && !errors.Is(err, ErrNotLeader) && !errors.Is(err, ErrWait):
		return err
	}
	return n.work(nil)
}

func (w *world) deliver() error {
	i := 0
	if w.rng.IntN(4) == 0 {
		i = w.rng.IntN(len(w.flights))
	}
	f := w.flights[i]
	if w.calm || f.files != nil || w.rng.IntN(50) > 0 { // otherwise it will come once more
		w.flights = slices.Delete(w.flights, i, i+1)
	}
	to := w.node(f.to)
	if to.r == nil || Strangers(f.of, to.r.Membership()) || w.cut[[2]string{f.from, f.to}] || !w.calm && w.rng.IntN(50) == 0 {
		return w.lost(f)
	}
	m := &raftpb.Message{}
	if err := proto.Unmarshal(f.data, m); err != nil {
		return err
	}
	if f.files == nil {
		return to.work(to.r.Step(m))
	}
	dir := to.r.NewFiles()
	in, err := tree.NewImport(to.fault, dir)
	if err != nil {
		return errors.Join(to.failed(err), w.lost(f))
	}
	w.copies = append(w.copies, &transfer{f, to.r, dir, in})
	return nil
}

// lost tells the sender that a message was lost, if it is still there.
func (w *world) lost(f flight) error {
	from := w.node(f.from)
	if f.files == nil || from.r != f.sender || from.r == nil {
		return nil
	}
	m := &raftpb.Message{}
	if err := proto.Unmarshal(f.data, m); err != nil {
		return err
	}
	from.r.SnapshotSent(m.GetTo(), false)
	return from.work(nil)
}

// copy copies one part of a file.
func (w *world) copy() error {
	i := w.rng.IntN(len(w.copies))
	c := w.copies[i]
	from, to := w.node(c.from), w.node(c.to)
	if from.r != c.sender || to.r != c.receiver {
		w.copies = slices.Delete(w.copies, i, i+1)
		return w.lost(c.flight)
	}
	part, err := c.files.Next()
	if err == nil {
		if err = c.in.Write(part); err != nil {
			return to.failed(err)
		}
		return nil
	}
	w.copies = slices.Delete(w.copies, i, i+1)
	if err != io.EOF {
		c.in.Abandon()
		if errors.Is(err, syscall.EIO) {
			return from.failed(err)
		}
		return w.lost(c.flight)
	}
	w.counts.snapshots++
	to.whole = w.newest
	if err := c.in.Finish(); err != nil {
		return errors.Join(to.failed(err), w.lost(c.flight))
	}
	m := &raftpb.Message{}
	if err := proto.Unmarshal(c.data, m); err != nil {
		return err
	}
	if err := to.work(to.r.Install(m, c.dir, from.r.Applied())); err != nil {
		return err
	}
	from.r.SnapshotSent(m.GetTo(), true)
	return from.work(nil)
}

var paths = []string{"/x/1", "/x/2", "/x/3", "/y/1", "/y/2", "/y/3", "/y"}

// write proposes some changes of files, if the node leads.
func (n *node) write() error {
	term, leads := n.r.Leads()
	if !leads {
		n.writer = 0
		return nil
	}
	rng := n.w.rng
	if n.writer == 0 {
		n.writer = rng.Uint64() | 1
		n.w.counts.leads++
	}
	ops := tree.Ops(make([]byte, HeadBytes))
	path := func() string { return paths[rng.IntN(len(paths))] }
	for range 1 + rng.IntN(4) {
		at, _ := n.r.Files().Stat(path()) // what is not there has the number 0
		switch rng.IntN(12) {
		case 0:
			ops = ops.Mkdir(path()[:2])
		case 1, 2:
			ops = ops.Create(path())
		case 3:
			ops = ops.Rename(path(), path())
		case 4:
			ops = ops.Remove(path())
		case 5:
			ops = ops.Truncate(at.File, int64(rng.IntN(20000)))
		case 6:
			ops = ops.Grow(at.File, int64(rng.IntN(40000)))
		default:
			data := bytes.Repeat([]byte{byte(1 + rng.IntN(255))}, rng.IntN(8000))
			ops = ops.Write(at.File, int64(rng.IntN(20000)), data)
		}
	}
	err := n.r.Propose(term, n.writer, ops)
	if errors.Is(err, ErrNotLeader) {
		err = nil
	}
	return n.work(err)
}

// members returns the running nodes that belong to the cluster, as the leader says, nil without a leader.
func (w *world) members() (all []*node) {
	for _, leader := range w.nodes {
		if leader.r == nil {
			continue
		}
		if _, leads := leader.r.Leads(); leads {
			for _, n := range w.nodes {
				if n.r != nil && leader.r.Membership().Nodes[n.name] != "" {
					all = append(all, n)
				}
			}
			if len(all) == len(leader.r.Membership().Nodes) && len(leader.r.conf.Voters) == len(all) && len(leader.r.machine.Members) == len(all) {
				return all
			}
			all = nil
		}
	}
	return nil
}

// settled reports whether all nodes of the cluster have the same.
func (w *world) settled() bool {
	all := w.members()
	for _, n := range all {
		if n.r.Applied() != all[0].r.Applied() || n.r.Applied() < w.confirmed {
			return false
		}
	}
	return len(all) > 0
}

// heal lets nothing fail any more until all nodes have the same, and compares them with what their
// entries say.
func (w *world) heal() error {
	w.calm = true
	clear(w.cut)
	for _, n := range w.nodes {
		if n.fault != nil {
			n.fault.Clear()
		}
	}
	for steps := 0; !w.settled(); steps++ {
		if steps > 200_000 {
			return errors.New("the nodes do not agree although nothing fails any more: " + w.describe())
		}
		if err := w.step(); err != nil {
			return err
		}
	}
	w.calm = false
	want, err := tree.Load(vfs.NewMem(), "/model", tree.State{})
	if err != nil {
		return err
	}
	members := w.members()
	for index := range members[0].r.Applied() + 1 {
		if ops := w.seen[index]; ops != nil {
			if _, err := want.Apply(ops[HeadBytes:], nil); err != nil {
				return err
			}
		}
	}
	for _, n := range members {
		if err := same(want, n.r.Files()); err != nil {
			return fmt.Errorf("node %s: %w", n.name, err)
		}
	}
	return errors.Join(w.ledger.err, members[w.rng.IntN(len(members))].replay())
}

func (w *world) describe() string {
	text := ""
	for _, n := range w.nodes {
		if n.r == nil {
			text += n.name + " is down; "
		} else {
			text += fmt.Sprintf("%+v; ", n.r.Status())
		}
	}
	return text
}

// same compares two trees with all contents.
func same(want, got *tree.Tree) error {
	a, b := want.State(), got.State()
	if a.LastID != b.LastID || !slices.Equal(a.Names, b.Names) {
		return fmt.Errorf("it has %+v, want %+v", b, a)
	}
	for _, name := range a.Names {
		if name.File == 0 {
			continue
		}
		x, err := contents(want, name)
		if err != nil {
			return err
		}
		y, err := contents(got, name)
		if err != nil {
			return err
		}
		if !bytes.Equal(x, y) {
			return fmt.Errorf("%s differs", name.Path)
		}
	}
	return nil
}

func contents(t *tree.Tree, name tree.Name) ([]byte, error) {
	f, err := t.OpenRead(name.File)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b := make([]byte, name.Bytes+1)
	n, err := f.ReadAt(b, 0)
	if err == io.EOF {
		err = nil
	}
	return b[:n], err
}

// replace gives a node of the cluster a new disk. The others have to have everything.
func (w *world) replace() {
	all := w.members()
	w.wipe(all[w.rng.IntN(len(all))])
}

func (w *world) wipe(n *node) {
	n.crash()
	n.disk = vfs.NewMem()
}

// TestSimulation runs clusters whose nodes, disks and network fail. WARREN_CLUSTER_SEEDS is how many,
// and WARREN_CLUSTER_SEED runs one of them alone.
func TestSimulation(t *testing.T) {
	first, count := uint64(1), effort.Of(t, 3, 12)
	if text := os.Getenv("WARREN_CLUSTER_SEEDS"); text != "" {
		count, _ = strconv.Atoi(text)
	}
	if text := os.Getenv("WARREN_CLUSTER_SEED"); text != "" {
		first, _ = strconv.ParseUint(text, 10, 64)
		count = 1
	}
	for seed := first; seed < first+uint64(count); seed++ {
		t.Run(fmt.Sprintf("seed=%d", seed), func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, seed) // raft's election timeouts
			w := newWorld(seed)
			for range 3 {
				if err := w.heal(); err != nil {
					t.Fatal(err)
				}
				if w.rng.IntN(2) == 0 {
					w.replace()
				}
				for range 6000 {
					if err := w.step(); err != nil {
						t.Fatal(err)
					}
				}
			}
			if err := w.heal(); err != nil {
				t.Fatal(err)
			}
			t.Logf("%+v, %d entries confirmed", w.counts, w.confirmed)
			for _, n := range w.nodes {
				n.crash()
			}
			if w.ledger.err != nil {
				t.Error(w.ledger.err)
			}
		})
	}
}
