package e2e

import (
	"strings"
	"testing"
)

// TestClusterSocket: beside every node, warren ctl needs no password, and a node comes back after stop_app and start_app.
func TestClusterSocket(t *testing.T) {
	t.Parallel()
	c := startTrio(t, "300ms", func(string) string { return t.TempDir() })
	c.whole("a", "b", "c")
	ctl := func(node string, args ...string) outcome {
		return run(t, append([]string{"ctl", "--script-name=rabbitmqctl", "-s", "--api", "http://" + managementLine.FindStringSubmatch(c.up[node].line)[1]}, args...)...)
	}
	leisurely(t, "guest is gone", func() bool {
		ctl("a", "delete_user", "guest")
		return ctl("a", "list_users") == outcome{}
	})
	lists := func(node string) {
		leisurely(t, node+" lists the queue", func() bool {
			return strings.HasPrefix(ctl(node, "list_queues", "name", "messages").stdout, "before\t1")
		})
	}
	for node := range c.up {
		lists(node)
	}
	leader := c.leader()
	for _, verb := range []string{"stop_app", "ping", "start_app"} {
		if got := ctl(leader, verb); got.code != 0 {
			t.Fatalf("%s: %s", verb, got.stderr)
		}
	}
	lists(leader)
	leisurely(t, "the node answers a ping", func() bool { return ctl(leader, "ping").code == 0 })
}
