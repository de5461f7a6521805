package replica

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/cryptotest"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/warrenmq/warren/internal/cluster/tree"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// A cluster that begins anew with one node has its data, and the others can only come back with empty disks.
func TestRecover(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1) // raft's election timeouts
	w := newWorld(1)
	w.calm = true
	w.settle(t)
	w.confirm(t, tree.Ops(make([]byte, HeadBytes)).Create("/x").Write(1, 0, []byte("kept")))
	for _, n := range w.nodes {
		n.r.Abandon()
		n.r = nil
	}
	a, b, c := w.node("a"), w.node("b"), w.node("c")
	done, err := Recover(a.disk, "/node/cluster", w.list, w.rng.Uint64)
	if err != nil || done.Name != "a" || done.Generation != 2 || done.Last < w.confirmed {
		t.Fatalf("%+v, %v", done, err)
	}
	for _, n := range []*node{a, b} {
		if err := n.start(); err != nil {
			t.Fatal(err)
		}
	}
	if !Strangers(a.r.Membership(), b.r.Membership()) || !b.r.Membership().Identity.Before(a.r.Membership().Identity) {
		t.Errorf("the old node takes part in the cluster: %+v, %+v", a.r.Membership(), b.r.Membership())
	}
	if err := b.r.Fence(a.r.Membership().Identity); err == nil {
		t.Error("the old node goes on")
	}
	b.r.Abandon()
	if err := b.start(); err == nil || !strings.Contains(err.Error(), "start this node with an empty one") {
		t.Errorf("the old node starts again: %v", err)
	}
	b.r, b.disk, c.disk = nil, vfs.NewMem(), vfs.NewMem()
	w.settle(t)
	if got := read(t, c.disk, c.r.Files().Path(1)); got != "kept" {
		t.Errorf("a new node has %q", got)
	}
}

// Everything that can be next to each other in a data directory has another name also where case makes no difference.
func TestNamesWithoutCase(t *testing.T) {
	seen := map[string]bool{}
	for _, name := range []string{manifest, lockFile, originFile, KeptDir, "cluster", "scratch"} {
		if name = strings.ToLower(name); seen[name] {
			t.Errorf("two things are called %s", name)
		}
		seen[name] = true
	}
}

// TestFormat1: the directory of a node whose format had neither addresses nor an identity still works.
func TestFormat1(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(filepath.Join("testdata", "format1"))); err != nil {
		t.Fatal(err)
	}
	nodes := map[string]string{"a": "a:1"}
	open := func() *Replica {
		r, err := Open(Config{FS: vfs.OS{}, Dir: dir, Name: "a", Nodes: nodes, Random: func() uint64 { return 9 }, Inline: true, FileBytes: 64 << 10})
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	r := open()
	if err := r.Work(); err != nil {
		t.Fatal(err)
	}
	for leads := false; !leads; _, leads = r.Leads() {
		if err := r.Tick(); err != nil {
			t.Fatal(err)
		}
		if err := r.Work(); err != nil {
			t.Fatal(err)
		}
	}
	f, err := r.Files().OpenRead(1)
	if err != nil {
		t.Fatal(err)
	}
	text := make([]byte, 12)
	if _, err := f.ReadAt(text, 0); err != nil || string(text) != "first second" {
		t.Errorf("%q, %v", text, err)
	}
	f.Close()
	s, err := r.BeginSave()
	if err != nil || s == nil {
		t.Fatalf("it is not saved in the new format: %v", err)
	}
	if err := r.Close(); err != nil {
		t.Fatal(err)
	}
	nodes = map[string]string{"a": "elsewhere:1"}
	r = open()
	if got := r.Membership().Nodes; !maps.Equal(got, map[string]string{"a": "a:1"}) {
		t.Errorf("the nodes are %v", got)
	}
	r.Abandon()
}

// An entry that only one node has, and that no majority can have any more, changes the files of that node only if the cluster
// begins anew with it.
func TestRecoverFails(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1) // raft's election timeouts
	w := newWorld(1)
	w.calm = true
	w.settle(t)
	w.confirm(t, tree.Ops(make([]byte, HeadBytes)).Create("/x").Write(1, 0, bytes.Repeat([]byte("kept"), 10<<10)))
	alone := w.leader()
	for alone.r.log.Saved().Index < w.confirmed { // so that a start does not write it once more
		if err := w.step(); err != nil {
			t.Fatal(err)
		}
	}
	term, _ := alone.r.Leads()
	if err := alone.r.Propose(term, 7, tree.Ops(make([]byte, HeadBytes)).Write(1, 4, []byte("lost"))); err != nil {
		t.Fatal(err)
	}
	if err := alone.r.Work(); err != nil {
		t.Fatal(err)
	}
	alone.r.Abandon() // before it has sent anything
	alone.r = nil

	try := func(nodes map[string]string) error {
		_, err := Recover(alone.fault, "/node/cluster", nodes, w.rng.Uint64)
		return err
	}
	if err := try(map[string]string{"z": "z:1"}); err == nil || !strings.Contains(err.Error(), "not in the list") {
		t.Errorf("recovered with the wrong nodes: %v", err)
	}
	if err := alone.start(); err != nil { // as if nothing had happened
		t.Fatal(err)
	}
	if got := read(t, alone.disk, alone.r.Files().Path(1)); !strings.HasPrefix(got, "keptkept") {
		t.Errorf("a node whose recovery was refused has %.10q", got)
	}
	alone.r.Abandon()
	alone.r = nil

	alone.fault.Add(vfs.Rule{Kinds: vfs.OpCreate, Name: "state-*", Err: syscall.ENOSPC})
	if err := try(w.list); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("recovered on a full disk: %v", err)
	}
	if err := alone.start(); err == nil || !strings.Contains(err.Error(), "run it again") {
		t.Fatalf("a node starts although its recovery did not finish: %v", err)
	}
	alone.fault.Clear()
	if err := try(w.list); err != nil {
		t.Fatal(err)
	}
	if err := alone.start(); err != nil {
		t.Fatal(err)
	}
	if got := read(t, alone.disk, alone.r.Files().Path(1)); !strings.HasPrefix(got, "keptlost") {
		t.Errorf("the recovered node has %.10q", got)
	}
	alone.r.Abandon()
}

// A node that gets all files while the leader goes on writing has parts of later entries in them. It must not begin a cluster
// anew before it has these entries.
func TestRecoverHalfACopy(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1) // raft's election timeouts
	w := newWorld(1)
	w.calm = true
	w.settle(t)
	leader := w.leader()
	c := w.nodes[slices.IndexFunc(w.nodes[:founders], func(n *node) bool { return n != leader })]
	w.confirm(t, tree.Ops(make([]byte, HeadBytes)).Create("/x").Write(1, 0, bytes.Repeat([]byte("a"), 3<<20)))
	w.wipe(c)
	for len(w.copies) == 0 {
		if err := w.step(); err != nil {
			t.Fatal(err)
		}
	}
	before := w.confirmed
	for c.r.Fresh() {
		if w.confirmed == before {
			term, _ := leader.r.Leads()
			if err := leader.work(leader.r.Propose(term, 7, tree.Ops(make([]byte, HeadBytes)).Write(1, 0, []byte("later")))); err != nil {
				t.Fatal(err)
			}
		}
		if err := w.step(); err != nil {
			t.Fatal(err)
		}
	}
	c.r.Abandon()
	c.r = nil
	if _, err := Recover(c.disk, "/node/cluster", w.list, w.rng.Uint64); err == nil || !strings.Contains(err.Error(), "had not received all data") {
		t.Errorf("a cluster begins anew with half a copy: %v", err)
	}
	if done, err := Extract(c.disk, "/node/cluster", "/out"); err != nil || !done.Torn {
		t.Errorf("extracted half a copy: %+v, %v", done, err)
	}
	w.settle(t)
	if err := c.r.Close(); err != nil {
		t.Fatal(err)
	}
	c.r = nil
	if done, err := Recover(c.disk, "/node/cluster", w.list, w.rng.Uint64); err != nil || done.Torn {
		t.Errorf("cannot begin anew with a whole copy: %+v, %v", done, err)
	}
}

// A cluster can begin anew with the data of a node that has received, as its last entry, that it is removed.
func TestRecoverRemoved(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1) // raft's election timeouts
	w := newWorld(1)
	w.calm = true
	w.settle(t)
	leader := w.leader()
	c := w.nodes[slices.IndexFunc(w.nodes[:founders], func(n *node) bool { return n != leader })]
	leader.r.propose(raftpb.ConfChangeRemoveNode, c.r.ID(), entry{Name: c.name})
	if err := leader.work(nil); err != nil {
		t.Fatal(err)
	}
	last, _ := leader.r.log.LastIndex()
	for got := uint64(0); got < last; got, _ = c.r.log.LastIndex() {
		if err := w.deliver(); err != nil {
			t.Fatal(err)
		}
	}
	c.r.Abandon()
	c.r = nil
	if done, err := Recover(c.disk, "/node/cluster", w.list, w.rng.Uint64); err != nil || done.Name != c.name {
		t.Fatalf("%+v, %v", done, err)
	}
	if err := c.start(); err != nil {
		t.Fatal(err)
	}
	if got := c.r.Status().Members; !slices.ContainsFunc(got, func(m Member) bool { return m.Name == c.name && m.Votes }) {
		t.Errorf("the members are %+v", got)
	}
	c.r.Abandon()
}

// A node whose place another one takes does not keep that one out when it comes back.
func TestReplacedNodeComesBack(t *testing.T) {
	r := &Replica{peers: map[string]peer{}}
	r.machine.Members = map[uint64]string{1: "a"}
	r.Meet("c", 3, true, false, 0)
	r.Meet("c", 2, false, false, 0) // it still has the data that it had as a member
	if got := r.peers["c"]; got.id != 3 {
		t.Errorf("node c is %+v", got)
	}
	r.Meet("c", 3, false, false, 0) // it has joined
	if got := r.peers["c"]; got.fresh {
		t.Errorf("node c is %+v", got)
	}
}
