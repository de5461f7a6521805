package e2e

import (
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
)

// TestClusterUpgrade restarts the nodes of a cluster one at a time, the leader last, while clients publish. With
// WARREN_PREVIOUS_CLUSTER, the nodes go back to that version first, and then to this one again.
func TestClusterUpgrade(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes seconds")
	}
	c := startTrio(t, steady, func(string) string { return evidence(t) })
	c.whole("a", "b", "c")
	l := &load{c: c, confirmed: map[uint64]bool{}}
	var running sync.WaitGroup
	running.Go(l.run)
	defer running.Wait()
	defer l.stop.Store(true)
	programs := []string{binary()}
	if previous := os.Getenv("WARREN_PREVIOUS_CLUSTER"); previous != "" {
		programs = []string{previous, binary()}
	}
	for _, program := range programs {
		last := c.leader()
		names := append(slices.DeleteFunc([]string{"a", "b", "c"}, func(name string) bool { return name == last }), last)
		for _, name := range names {
			if name == last {
				leisurely(t, "another node leads", func() bool { // a busy machine may change the leader, too
					c.cluster("transfer", names[0])
					return c.leader() != last
				})
			}
			c.mu.Lock()
			s := c.up[name]
			delete(c.up, name)
			c.mu.Unlock()
			if code := s.terminate(); code != 0 {
				t.Errorf("node %s ends with status %d", name, code)
			}
			c.command = map[string][]string{name: {program}}
			c.start(name)
			c.whole("a", "b", "c")
			before := l.count.Load()
			eventually(t, "more confirms", func() bool { return l.count.Load() > before+loadWindow })
		}
	}
	l.stop.Store(true)
	running.Wait()
	api := "http://guest:guest@" + managementLine.FindStringSubmatch(c.up["a"].line)[1]
	leisurely(t, "warren ctl drain lets another node lead", func() bool { // the leader may just change
		return strings.Contains(run(t, "ctl", "drain", "--api", api).stdout, "another node of the cluster takes over")
	})
	c.check(l)
}
