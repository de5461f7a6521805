package e2e

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/warrenmq/warren/internal/testkit/port"
)

// cluster runs "warren cluster" with the original list of nodes.
func (c *trio) cluster(args ...string) outcome {
	c.t.Helper()
	return run(c.t, append([]string{"cluster"}, append(append(args, "--cluster", c.nodes), c.certificates...)...)...)
}

// join starts a node that is not in the original list, with a new address.
func (c *trio) join(name string) (address string) {
	c.t.Helper()
	address = port.Reserve(c.t)
	c.dirs[name], c.lists[name] = evidence(c.t), c.nodes+","+name+"="+address
	c.start(name)
	return address
}

// whole waits until these nodes are the cluster, and all have a vote.
func (c *trio) whole(names ...string) {
	c.t.Helper()
	leisurely(c.t, "the nodes are "+strings.Join(names, ", "), func() bool { return c.isWhole(names...) })
}

func (c *trio) isWhole(names ...string) bool {
	got := c.cluster("status")
	return got.code == 0 && strings.Count(got.stdout, "follower") == len(names)-1 &&
		!slices.ContainsFunc(names, func(name string) bool { return !strings.Contains(got.stdout, "\n"+name+" ") })
}

func (c *trio) refuses(why string, args ...string) {
	c.t.Helper()
	if got := c.cluster(args...); got.code == 0 || !strings.Contains(got.stderr, why) {
		c.t.Errorf("warren cluster %v: status %d, %s, want %q", args, got.code, got.stderr, why)
	}
}

func (c *trio) does(args ...string) {
	c.t.Helper()
	if got := c.cluster(args...); got.code != 0 {
		c.t.Fatalf("warren cluster %v: %s", args, got.stderr)
	}
}

// TestClusterNodes changes the nodes of a running cluster, starts all of them with the list of nodes that they had at
// first, and begins the cluster anew with one of them.
func TestClusterNodes(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes seconds")
	}
	c := startTrio(t, steady, func(string) string { return evidence(t) })
	c.whole("a", "b", "c")
	address := c.join("d")
	c.refuses("is node d, not e", "add", "e="+address)
	c.refuses("at least 3 nodes", "remove", "a")
	api := "http://guest:guest@" + managementLine.FindStringSubmatch(c.up["a"].line)[1]
	if got := run(t, "ctl", "forget_cluster_node", "e", "--api", api); got.code == 0 || !strings.Contains(got.stderr, "its nodes are a, b, c") {
		t.Errorf("the API removes a node that does not exist: status %d, %s", got.code, got.stderr)
	}
	c.does("add", "d="+address)
	c.whole("a", "b", "c", "d")
	gone := c.leader()
	c.mu.Lock()
	removed := c.up[gone]
	c.mu.Unlock()
	c.does("remove", gone)
	<-removed.ended
	if code := removed.cmd.ProcessState.ExitCode(); code != 1 {
		t.Errorf("the removed node exits with %d", code)
	}
	c.mu.Lock()
	delete(c.up, gone)
	c.mu.Unlock()
	left := slices.DeleteFunc([]string{"a", "b", "c", "d"}, func(name string) bool { return name == gone })
	c.whole(left...)

	for _, name := range left {
		c.kill(name)
	}
	for _, name := range left {
		c.start(name)
	}
	c.whole(left...)
	leisurely(t, "a message is published", func() bool { // the leader may change once more
		return run(t, "publish", "-q", "before", "--body", "later", "--url", "amqp://guest:guest@"+c.addresses()[0]).code == 0
	})

	// Only one node has its data, and one of the others comes back with data that were believed lost.
	old, new, last := left[0], left[1], left[2]
	for _, name := range left {
		c.kill(name)
	}
	c.nodes = strings.Join(slices.DeleteFunc(strings.Split(c.lists["d"], ","), func(node string) bool { return strings.HasPrefix(node, gone+"=") }), ",")
	clear(c.lists)
	itself := []string{"recover", "--data", c.dirs[last], "--cluster-node", last}
	c.refuses("--accept-loss", itself...)
	c.does(append(itself, "--accept-loss")...)
	c.start(last)
	c.start(old)
	<-c.up[old].ended
	if said := c.up[old].stderr.String(); !strings.Contains(said, "begun anew") {
		t.Errorf("the old node says %s", said)
	}
	for _, name := range []string{old, new} {
		c.dirs[name] = evidence(t)
		c.start(name)
	}
	c.whole(old, new, last)
	for _, want := range []string{"kept", "later"} {
		if got := run(t, "get", "before", "--url", "amqp://guest:guest@"+c.addresses()[0]); got.code != 0 || !strings.Contains(got.stdout, want) {
			t.Errorf("%s%s, want %s", got.stdout, got.stderr, want)
		}
	}
}

// TestClusterOfFive: a cluster of five nodes goes on after the loss of two at once, of which one leads, and keeps what was confirmed.
func TestClusterOfFive(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes seconds")
	}
	c := startTrio(t, steady, func(string) string { return evidence(t) })
	names := []string{"a", "b", "c"}
	c.whole(names...)
	for _, name := range []string{"d", "e"} {
		names = append(names, name)
		node := name + "=" + c.join(name)
		leisurely(t, "node "+name+" has a vote", func() bool { // a busy machine may change the leader meanwhile
			c.cluster("add", node)
			return c.isWhole(names...)
		})
	}
	l := &load{c: c, confirmed: map[uint64]bool{}}
	var running sync.WaitGroup
	for range 2 {
		running.Go(l.run)
	}
	defer running.Wait()
	defer l.stop.Store(true)
	eventually(t, "confirms of five nodes", func() bool { return l.count.Load() > 5*loadWindow })
	leader := c.leader()
	c.kill(leader)
	c.kill(names[(slices.Index(names, leader)+1)%len(names)])
	before := l.count.Load()
	eventually(t, "confirms of the three that are left", func() bool { return l.count.Load() > before+5*loadWindow }) // more than were on their way
	l.stop.Store(true)
	running.Wait()
	c.check(l)
}
