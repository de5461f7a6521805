package metrics

import "github.com/warrenmq/warren/internal/core/status"

const unreachable = "Nodes of the cluster that have not answered lately"

// cluster writes metrics of the nodes of a cluster. Any node answers with those of all nodes, because the leader answers.
func cluster(t *text, c *status.Cluster) {
	if c == nil {
		t.gauge("unreachable_cluster_peers_count", unreachable, 0)
		return
	}
	away := 0
	for _, n := range c.Nodes {
		if !n.Connected {
			away++
		}
	}
	t.gauge("unreachable_cluster_peers_count", unreachable, float64(away))
	t.gauge("warren_cluster_term", "Term of the leader, which increases with each election", float64(c.Term))
	role := t.family("gauge", "warren_cluster_node_role", "1 for the role that a node has: leader, follower or joining")
	for _, n := range c.Nodes {
		t.sample(role, label("node", n.Name, "role", n.Role), 1)
	}
	for _, m := range []struct {
		kind, name, help string
		of               func(*status.ClusterNode) float64
	}{
		{"gauge", "warren_cluster_node_connected", "1 if the node has answered the leader lately", func(n *status.ClusterNode) float64 { return bit(n.Connected) }},
		{"gauge", "warren_cluster_node_behind_entries", "How many committed entries of the log the node lacks", func(n *status.ClusterNode) float64 { return float64(n.Behind) }},
		{"gauge", "warren_cluster_node_disk_free_bytes", "Free space on the disk of the node, 0 if it is not known", func(n *status.ClusterNode) float64 { return float64(n.DiskFree) }},
		{"gauge", "warren_cluster_node_snapshot_sent_bytes", "How much of a copy of all data the leader has sent to the node, 0 if it needs none", func(n *status.ClusterNode) float64 { return float64(n.SnapshotSent) }},
		{"gauge", "warren_cluster_node_snapshot_bytes", "Size of that copy", func(n *status.ClusterNode) float64 { return float64(n.SnapshotBytes) }},
		{"counter", "warren_cluster_elections_total", "How often the node was elected since its start", func(n *status.ClusterNode) float64 { return float64(n.Elected) }},
		{"counter", "warren_cluster_snapshots_sent_total", "How often the node has sent all data to another node since its start", func(n *status.ClusterNode) float64 { return float64(n.SnapshotsSent) }},
		{"counter", "warren_cluster_unknown_connections_total", "How many connections to the port for other nodes did not come from a node", func(n *status.ClusterNode) float64 { return float64(n.UnknownConnections) }},
	} {
		name := t.family(m.kind, m.name, m.help)
		for i := range c.Nodes {
			t.sample(name, label("node", c.Nodes[i].Name), m.of(&c.Nodes[i]))
		}
	}
}
