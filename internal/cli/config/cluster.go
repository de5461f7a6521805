package config

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"
)

// Cluster has the settings of a node that belongs to a cluster.
type Cluster struct {
	Nodes         map[string]string // addresses for the other nodes, by name; none: no cluster
	Node          string            // the name of this node
	Listen        string            // "": the node's address in Nodes
	Cert, Key, CA string            // files for the connections between nodes; "": no TLS
	Heartbeat     time.Duration
	SnapshotRate  int64 // bytes per second
}

// On reports whether this node belongs to a cluster.
func (c *Cluster) On() bool { return len(c.Nodes) > 0 }

// A cluster begins with a number of nodes between these.
const (
	fewestNodes = 3
	mostNodes   = 9
)

func clusterSettings() []Setting {
	nodes := setting("cluster.nodes", "NAME=HOST:PORT", "a node of the cluster, and where the other nodes reach it; repeat for all nodes, or separate them with commas")
	nodes.Flag, nodes.List = "cluster", true
	nodes.set = func(c *Config, values []string) (err error) {
		c.Cluster.Nodes, err = ParseNodes(values...)
		return err
	}
	nodes.get = func(c *Config) any {
		all := []string{}
		for _, name := range slices.Sorted(maps.Keys(c.Cluster.Nodes)) {
			all = append(all, name+"="+c.Cluster.Nodes[name])
		}
		return all
	}
	text := func(key, arg, usage string, field func(*Config) *string) Setting {
		return unlessEmpty(textSetting("cluster."+key, arg, usage, field))
	}
	heartbeat := span("cluster.heartbeat_interval", "time between two heartbeats of the leader, 100ms if not set, and the same on all nodes; if 10 to 20 of them are missing, the others elect a new leader",
		10*time.Millisecond, 10*time.Second, func(c *Config) *time.Duration { return &c.Cluster.Heartbeat })
	rate := amount("cluster.snapshot_rate", "how many bytes per second the leader sends to nodes that need a copy of all data, 64MiB if not set", 1<<20, 1<<40,
		func(c *Config) *int64 { return &c.Cluster.SnapshotRate })
	on := func(c *Config) bool { return c.Cluster.On() }
	return []Setting{
		printedIf(on, nodes),
		text("node", "NAME", "which of the cluster's nodes this one is",
			func(c *Config) *string { return &c.Cluster.Node }),
		text("listen", "HOST:PORT", "where this node listens for the others, if not at its address in the list",
			func(c *Config) *string { return &c.Cluster.Listen }),
		printedIf(on, heartbeat),
		printedIf(on, rate),
		text("cert", "FILE", "the certificate (PEM) that this node shows to the others, as a server and as a client",
			func(c *Config) *string { return &c.Cluster.Cert }),
		text("key", "FILE", "the key (PEM, without a password) of that certificate",
			func(c *Config) *string { return &c.Cluster.Key }),
		text("ca", "FILE", "certificates (PEM) of the authority that signs the nodes' certificates, and nothing else",
			func(c *Config) *string { return &c.Cluster.CA }),
	}
}

// ParseNodes returns the addresses of nodes by name. The values have the form NAME=HOST:PORT, with commas between several.
func ParseNodes(values ...string) (map[string]string, error) {
	nodes := map[string]string{}
	for _, v := range strings.Split(strings.Join(values, ","), ",") {
		name, address, ok := strings.Cut(strings.TrimSpace(v), "=")
		host, port, err := net.SplitHostPort(address)
		if !ok || name == "" || err != nil || host == "" || port == "" {
			return nil, fmt.Errorf("%.80q is not a node, such as a=10.0.0.1:5679", v)
		}
		if nodes[name] != "" {
			return nil, fmt.Errorf("node %s is listed twice", name)
		}
		nodes[name] = address
	}
	return nodes, nil
}

func (c *Cluster) check(all *Config) error {
	if !c.On() {
		if c.Node != "" {
			return errors.New("cluster.node names a node, but there is no list of nodes: cluster.nodes")
		}
		return nil
	}
	switch {
	case len(c.Nodes) < fewestNodes || len(c.Nodes) > mostNodes:
		return fmt.Errorf("a cluster has %d to %d nodes, not %d", fewestNodes, mostNodes, len(c.Nodes))
	case c.Nodes[c.Node] == "":
		return fmt.Errorf("cluster.node has to say which node this is: %s", inSentence(slices.Sorted(maps.Keys(c.Nodes))))
	case all.Memory:
		return errors.New("a cluster keeps its messages on disk, so it does not work with memory")
	case c.Cert != "" && c.Key != "" && c.CA != "":
		return nil
	case c.Cert != "" || c.Key != "" || c.CA != "":
		return errors.New("set either all of cluster.cert, cluster.key and cluster.ca, or none")
	}
	for _, address := range c.Nodes {
		host, _, _ := net.SplitHostPort(address)
		if ip := net.ParseIP(host); host != "localhost" && (ip == nil || !ip.IsLoopback()) {
			return errors.New("the nodes are on other machines, so they need certificates: cluster.cert, cluster.key and cluster.ca")
		}
	}
	return nil
}
