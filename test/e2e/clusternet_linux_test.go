package e2e

import (
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
	"github.com/warrenmq/warren/internal/testkit/effort"
)

// network has a namespace for each of some nodes, and a bridge between them, over which this process reaches all nodes.
type network struct {
	t      *testing.T
	id     string
	subnet string
	nodes  map[string]string // IP addresses by name
	cuts   [][2]string
}

// newNetwork makes a network, or skips the test.
func newNetwork(t *testing.T, names ...string) *network {
	t.Helper()
	// 198.18.0.0/15 is for tests of networks. Tests that run at the same time have different process ids.
	pid := os.Getpid()
	n := &network{t: t, id: fmt.Sprintf("w%x", pid&0xffffff), subnet: fmt.Sprintf("198.%d.%d.", 18+pid>>8&1, pid&255), nodes: map[string]string{}}
	bridge := n.id + "-br"
	t.Cleanup(func() {
		_ = n.ip("link", "del", bridge) // what was not made cannot be deleted
		for _, name := range names {
			_ = n.ip("netns", "del", n.space(name))
		}
	})
	err := n.ip("link", "add", bridge, "type", "bridge")
	all := [][]string{{"addr", "add", n.subnet + "254/24", "dev", bridge}, {"link", "set", bridge, "up"}}
	for i, name := range names {
		n.nodes[name] = n.subnet + fmt.Sprint(i+1)
		space, port := n.space(name), n.id+"-"+name
		all = append(all, []string{"netns", "add", space}, []string{"link", "add", port, "type", "veth", "peer", "name", "eth0", "address", nodeAddress(byte(i + 1)).String(), "netns", space},
			[]string{"link", "set", port, "master", bridge, "up"}, []string{"-n", space, "addr", "add", n.nodes[name] + "/24", "dev", "eth0"},
			[]string{"-n", space, "link", "set", "eth0", "up"}, []string{"-n", space, "link", "set", "lo", "up"})
	}
	for _, args := range all {
		if err == nil {
			err = n.ip(args...)
		}
	}
	if err != nil {
		t.Skipf("CUT NETWORKS ARE NOT TESTED: %v (it takes root, iproute2, and a kernel with network namespaces and bridges)", err)
	}
	return n
}

func (n *network) space(name string) string { return n.id + "-" + name }

func (n *network) ip(args ...string) error {
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// cut loses everything that one node sends to another: it goes to a device that does not exist.
func (n *network) cut(from, to string) {
	n.t.Helper()
	n.lead(from, to, "02:00:00:00:02:00")
}

// lead sends everything from one node to another to the device with a hardware address.
func (n *network) lead(from, to, address string) {
	n.t.Helper()
	if err := n.ip("-n", n.space(from), "neigh", "replace", n.nodes[to], "lladdr", address, "dev", "eth0", "nud", "permanent"); err != nil {
		n.t.Fatal(err)
	}
	n.cuts = append(n.cuts, [2]string{from, to})
}

// heal ends everything that cut and lead have done.
func (n *network) heal() {
	n.t.Helper()
	for _, c := range n.cuts {
		if err := n.ip("-n", n.space(c[0]), "neigh", "del", n.nodes[c[1]], "dev", "eth0"); err != nil {
			n.t.Fatal(err)
		}
	}
	n.cuts = nil
}

// startSpread starts a cluster whose nodes have a network between them. dir returns the data directory of a node.
func startSpread(t *testing.T, heartbeat string, dir func() string, names ...string) (*trio, *network) {
	n := newNetwork(t, names...)
	c := &trio{t: t, heartbeat: heartbeat, dirs: map[string]string{}, lists: map[string]string{}, up: map[string]*server{}, command: map[string][]string{}, listen: map[string]string{}}
	authority := certtest.NewAuthority(t, "nodes")
	files := t.TempDir()
	cert, key := authority.Issue(t, func(c *x509.Certificate) {
		for _, ip := range n.nodes {
			c.IPAddresses = append(c.IPAddresses, net.ParseIP(ip))
		}
	}).Write(t, files, "node")
	ca := files + "/ca.pem"
	certtest.WriteFile(t, ca, authority.PEM)
	c.certificates = []string{"--cluster-cert", cert, "--cluster-key", key, "--cluster-ca", ca}
	var nodes []string
	for _, name := range names {
		c.dirs[name], c.listen[name] = dir(), n.nodes[name]
		c.command[name] = []string{"ip", "netns", "exec", n.space(name), binary()}
		nodes = append(nodes, name+"="+n.nodes[name]+":5679")
	}
	c.nodes = strings.Join(nodes, ",")
	for _, name := range names {
		c.start(name)
	}
	return c, n
}

// TestClusterPartitions cuts the network between the leader and the other nodes in several ways, while clients publish
// over all nodes. Nothing that was confirmed may be lost, whoever has confirmed it.
func TestClusterPartitions(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes seconds")
	}
	c, n := startSpread(t, quick, func() string { return evidence(t) }, "a", "b", "c")
	c.whole("a", "b", "c")
	l := &load{c: c, confirmed: map[uint64]bool{}}
	var running sync.WaitGroup
	for range 3 {
		running.Go(l.run)
	}
	defer running.Wait()
	defer l.stop.Store(true)
	for round := range effort.Of(t, 1, 4) {
		leader := c.leader()
		var others []string
		for name := range n.nodes {
			if name != leader {
				others = append(others, name)
			}
		}
		what := "nobody reaches the leader"
		switch round % 4 {
		case 0:
			what = "the leader is alone"
			for _, other := range others {
				n.cut(leader, other)
				n.cut(other, leader)
			}
		case 1:
			for _, other := range others {
				n.cut(other, leader)
			}
		case 2:
			what = "the leader reaches nobody"
			for _, other := range others {
				n.cut(leader, other)
			}
		case 3:
			what = "the leader and one other node do not reach each other"
			n.cut(leader, others[0])
			n.cut(others[0], leader)
		}
		began, before := time.Now(), l.count.Load()
		eventually(t, "confirms although "+what, func() bool { return l.count.Load() > before+5*loadWindow }) // more than were on their way
		t.Logf("%s: confirms go on after %v, node %s leads", what, time.Since(began).Round(time.Millisecond), c.leader())
		n.heal()
		c.whole("a", "b", "c")
	}
	l.stop.Store(true)
	running.Wait()
	c.check(l)
}
