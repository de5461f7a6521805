package replica

import (
	"io"
	"path/filepath"
	"slices"
	"testing"
	"testing/cryptotest"

	"github.com/warrenmq/warren/internal/cluster/tree"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// A cluster begins with the files of a broker, and a stopped node gives them back with what was written
// since.
func TestFromBrokerAndBack(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1) // raft's election timeouts
	w := newWorld(1)
	w.calm = true
	plain := map[string]string{"MANIFEST": "m", "log-1": "one", "stream/log-2": "two", "RESERVE": string(make([]byte, 3<<20))}
	b := w.node("b")
	b.data = "/node"
	for name, text := range plain {
		write(t, b.disk, filepath.Join("/node", name), text)
	}
	w.settle(t)
	if _, err := b.disk.Stat("/node/MANIFEST"); err == nil || read(t, b.disk, "/node/"+KeptDir+"/stream/log-2") != "two" {
		t.Error("the founder has not set the plain files aside")
	}

	at, err := w.leader().r.Files().Stat(tree.BrokerDir + "/log-1")
	if err != nil {
		t.Fatal(err)
	}
	w.confirm(t, tree.Ops(make([]byte, HeadBytes)).Write(at.File, 3, []byte("+more")).Create(tree.BrokerDir+"/new"))
	plain["log-1"], plain["new"] = "one+more", ""
	for _, n := range w.nodes[:founders] {
		if err := n.r.Close(); err != nil {
			t.Fatal(err)
		}
		done, err := Extract(n.disk, "/node/cluster", "/out")
		if err != nil || done.Files != len(plain) || done.Last < done.Committed {
			t.Fatalf("node %s: %+v, %v", n.name, done, err)
		}
		for name, want := range plain {
			if got := read(t, n.disk, filepath.Join("/out", name)); got != want {
				t.Errorf("node %s: %s has %d bytes, want %d", n.name, name, len(got), len(want))
			}
		}
		if from, err := origin(n.disk, "/out"); err != nil || from.next(w.rng.Uint64).Generation != 2 {
			t.Errorf("node %s: a cluster of its data comes from %+v, %v", n.name, from, err)
		}
		if _, err := Extract(n.disk, "/node/cluster", "/out"); err == nil {
			t.Errorf("node %s: its data replace others", n.name)
		}
		if err := n.start(); err != nil || n.r.Fresh() {
			t.Errorf("node %s does not start again: %v", n.name, err)
		}
		n.r.Abandon()
	}
	if _, err := Extract(vfs.NewMem(), "/node/cluster", "/out"); err == nil {
		t.Error("there is data in an empty directory")
	}
}

// settle runs a world in which nothing fails until all nodes have the same.
func (w *world) settle(t *testing.T) {
	t.Helper()
	for steps := 0; !w.settled(); steps++ {
		if steps > 200_000 {
			t.Fatal("the nodes do not agree: " + w.describe())
		}
		if err := w.step(); err != nil {
			t.Fatal(err)
		}
	}
}

func (w *world) leader() *node {
	return w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { _, leads := n.r.Leads(); return leads })]
}

// confirm brings operations to all nodes.
func (w *world) confirm(t *testing.T, ops tree.Ops) {
	t.Helper()
	leader, before := w.leader(), w.confirmed
	term, _ := leader.r.Leads()
	leader.writer = 7
	if err := leader.work(leader.r.Propose(term, 7, ops)); err != nil {
		t.Fatal(err)
	}
	for w.confirmed == before {
		if err := w.step(); err != nil {
			t.Fatal(err)
		}
	}
	w.settle(t)
}

func write(t *testing.T, fsys vfs.FS, name, text string) {
	t.Helper()
	err := fsys.MkdirAll(filepath.Dir(name))
	if err != nil {
		t.Fatal(err)
	}
	f, err := fsys.Create(name)
	if err == nil {
		_, err = f.WriteAt([]byte(text), 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
}

func read(t *testing.T, fsys vfs.FS, name string) string {
	t.Helper()
	text, err := vfs.ReadFile(fsys, name)
	if err != nil && err != io.EOF {
		t.Error(err)
	}
	return string(text)
}
