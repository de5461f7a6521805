package replica

import (
	"errors"
	"slices"
	"testing"
	"testing/cryptotest"

	"go.etcd.io/raft/v3/raftpb"
)

// A node leaves the list first, and the members afterwards. Whoever repeats the change in between, as Change asks,
// must not be told that there is no such node.
func TestRemovalUnderWayIsNotRefused(t *testing.T) {
	cryptotest.SetGlobalRandom(t, 1) // raft's election timeouts
	w := newWorld(1)
	w.calm = true
	w.settle(t)
	leader := w.leader()
	leader.r.ticks += ElectionTicks + 1 // a new leader answers ErrWait to everything
	if _, refused := errors.AsType[*Refused](leader.r.Change(Change{Verb: Remove, Name: "nobody"})); !refused {
		t.Fatal("the removal of an unknown node is not refused")
	}
	c := Change{Verb: Remove, Name: w.nodes[slices.IndexFunc(w.nodes[:founders], func(n *node) bool { return n != leader })].name}
	leader.r.propose(raftpb.ConfChangeUpdateNode, 0, entry{Name: c.Name, Leaves: true})
	for err := leader.work(nil); leader.r.machine.Nodes[c.Name] != ""; err = w.deliver() {
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := leader.r.Change(c); leader.r.Has(c) || !errors.Is(err, ErrWait) {
		t.Errorf("done: %v; asked again: %v", leader.r.Has(c), err)
	}
	for _, n := range w.nodes {
		n.crash()
	}
}
