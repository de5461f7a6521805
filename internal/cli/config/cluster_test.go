package config

import "testing"

func TestCluster(t *testing.T) {
	type flags = map[string][]string
	three := []string{"a=127.0.0.1:1,b=localhost:2", "c=[::1]:3"}
	c := mustLoad(t, "", nil, flags{"cluster": three, "cluster-node": {"b"}})
	if k := c.Cluster; !k.On() || k.Nodes["b"] != "localhost:2" || k.Nodes["c"] != "[::1]:3" || k.Node != "b" {
		t.Errorf("%+v", k)
	}
	away := []string{"a=10.0.0.1:1,b=10.0.0.2:1,c=10.0.0.3:1"}
	mustLoad(t, "", nil, flags{"cluster": away, "cluster-node": {"b"}, "cluster-cert": {"x"}, "cluster-key": {"x"}, "cluster-ca": {"x"}})
	for _, x := range []struct {
		flags flags
		want  string
	}{
		{flags{"cluster": {"a"}}, `--cluster: "a" is not a node, such as a=10.0.0.1:5679`},
		{flags{"cluster": {"a=x:1,a=y:1"}}, "--cluster: node a is listed twice"},
		{flags{"cluster": {"a=x:1"}}, "a cluster has 3 to 9 nodes, not 1"},
		{flags{"cluster": three}, "cluster.node has to say which node this is: a, b and c"},
		{flags{"cluster": three, "cluster-node": {"a"}, "memory": {"true"}}, "a cluster keeps its messages on disk, so it does not work with memory"},
		{flags{"cluster": three, "cluster-node": {"a"}, "cluster-cert": {"x"}}, "set either all of cluster.cert, cluster.key and cluster.ca, or none"},
		{flags{"cluster": away, "cluster-node": {"a"}}, "the nodes are on other machines, so they need certificates: cluster.cert, cluster.key and cluster.ca"},
		{flags{"cluster-node": {"a"}}, "cluster.node names a node, but there is no list of nodes: cluster.nodes"},
	} {
		if _, err := load("", nil, x.flags); err == nil || err.Error() != x.want {
			t.Errorf("%v: %v\nwant %s", x.flags, err, x.want)
		}
	}
}
