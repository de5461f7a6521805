package ctl

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// How long to wait for a broker that is starting, and how often to ask it.
const (
	startupTimeout = 5 * time.Minute
	awaitInterval  = 250 * time.Millisecond
	askTimeout     = 5 * time.Second
)

func brokerVerbs() []Verb {
	flags := &list{initial: "name state", columns: "name state stability provided_by desc doc_url"}
	deprecated := &list{flags: []flag{{name: "used", isSwitch: true, usage: "only those in use"}}, initial: "name deprecation_phase state", columns: "name deprecation_phase state provided_by desc doc_url"}
	all := []Verb{
		{Name: "status", Short: "Show version, alarms, memory, disk, totals and listeners", Differs: "it leaves out what is about Erlang", run: showStatus, flags: []flag{
			{name: "unit", usage: "without effect: each size has the unit that fits it"},
		}},
		{Name: "cluster_status", Short: "Show the nodes with their versions, alarms and listeners", run: showCluster},
		{Name: "server_version", Short: "Print the version of RabbitMQ, or the one that WarrenMQ behaves like", run: func(c *call) error {
			o, err := c.api.Overview(c.ctx())
			if err != nil {
				return err
			}
			return c.line(o.RabbitMQ)
		}},
		{Name: "alarms", Short: "List alarms that are in effect", run: func(c *call) error {
			nodes, err := c.api.Objects(c.ctx(), path("nodes"))
			if err != nil {
				return err
			}
			all := alarmsOf(nodes)
			if len(all) == 0 {
				return c.say("no alarm is in effect")
			}
			return c.line(strings.Join(all, "\n"))
		}},
		{Name: "listeners", Short: "List the ports on which the broker listens", run: func(c *call) error {
			all, err := c.listeners()
			if err != nil {
				return err
			}
			return c.printAll(&list{columns: "interface=ip_address port protocol tls"}, all)
		}},
		{Name: "drain", Short: "Start maintenance mode: close the connections of clients, and refuse new ones", Differs: needsWarren,
			run: maintenance("drain", "the node is in maintenance mode; warren ctl revive ends it")},
		{Name: "revive", Short: "End maintenance mode", Differs: needsWarren, run: maintenance("undrain", "the node accepts clients")},
		{Name: "undrain", Short: "End maintenance mode, as revive does", Own: true, run: maintenance("undrain", "the node accepts clients")},
		{Name: "memory_breakdown", Short: "Show how the broker uses its memory, in bytes", Differs: "it prints bytes, and no percentages", run: memoryBreakdown, flags: []flag{
			{name: "unit", usage: "without effect"},
		}},
		{Name: "environment", Short: "Print the configuration that is in effect", run: func(c *call) error {
			var text []byte
			if err := c.api.Send(c.ctx(), mgmtclient.Request{Method: http.MethodGet, Path: path("config", "effective")}, &text); err != nil {
				return missing(err, "%s does not show its configuration: RabbitMQ only does this from version 4.3 on", c.api.Address())
			}
			return c.line(strings.TrimSuffix(string(text), "\n"))
		}},
		flags.verb("list_feature_flags", "List feature flags", "", everywhereOf("feature-flags"), nil),
		{Name: "enable_feature_flag", Args: "NAME", Short: "Enable a feature flag, or all stable ones if NAME is all", run: enableFlag, flags: []flag{
			{name: "opt-in", short: "o", isSwitch: true, usage: "without effect: the API enables experimental flags, too"},
			{name: "experimental", short: "e", isSwitch: true, usage: "without effect"},
		}},
		deprecated.verb("list_deprecated_features", "List features that later versions of RabbitMQ remove", "", func(c *call) string {
			if c.is("used") {
				return path("deprecated-features", "used")
			}
			return path("deprecated-features")
		}, nil),
		{Name: "forget_cluster_node", Args: "NODE", Short: "Remove a node from the cluster", Differs: "NODE is a name in the list of nodes, such as `a`, and the node can be running", flags: []flag{{name: "offline", isSwitch: true, usage: "without effect"}}, run: func(c *call) error {
			return c.done(c.delete(path("cluster", c.arg(0)), nil), "node %s does not belong to the cluster any more", c.arg(0))
		}},
		{Name: "set_cluster_name", Args: "NAME", Short: "Set the name of the cluster, which clients can see", run: func(c *call) error {
			return c.done(c.put(path("cluster-name"), object{"name": c.arg(0)}), "the name of the cluster is now %s", c.arg(0))
		}},
	}
	return append(slices.Concat(all, appVerbs(), runtimeVerbs(), countVerbs()), eventsVerb())
}

// line writes a line of data.
func (c *call) line(text string) error {
	_, err := fmt.Fprintln(c.cmd.OutOrStdout(), text)
	return err
}

// node returns the node that answers.
func (c *call) node() (mgmtclient.Object, error) {
	overview, err := c.api.Object(c.ctx(), path("overview"))
	if err != nil {
		return nil, err
	}
	return c.api.Object(c.ctx(), path("nodes", overview.Text("node")))
}

// number returns a whole number from an answer, or 0 if the value is not a number.
func number(v any) int64 {
	n, _ := v.(json.Number)
	i, _ := n.Int64()
	return i
}

// size formats a number of bytes for people.
func size(v any) string {
	const units = "KMGTPE"
	n := float64(number(v))
	if _, isNumber := v.(json.Number); !isNumber {
		return "unknown"
	}
	if n < 1024 {
		return fmt.Sprintf("%.0f B", n)
	}
	unit := -1
	for ; n >= 1024 && unit < len(units)-1; unit++ {
		n /= 1024
	}
	return fmt.Sprintf("%.1f %ciB", n, units[unit])
}

func memoryBreakdown(c *call) error {
	node, err := c.node()
	if err != nil {
		return err
	}
	memory, err := c.api.Object(c.ctx(), path("nodes", node.Text("name"), "memory"))
	if err != nil {
		return err
	}
	parts, _ := memory["memory"].(object)
	var rows []mgmtclient.Object
	for name, value := range parts {
		if _, isNumber := value.(json.Number); isNumber {
			rows = append(rows, mgmtclient.Object{"name": name, "bytes": value})
		}
	}
	slices.SortFunc(rows, func(a, b mgmtclient.Object) int {
		return cmp.Or(cmp.Compare(number(b["bytes"]), number(a["bytes"])), cmp.Compare(a.Text("name"), b.Text("name")))
	})
	return c.printAll(&list{columns: "name bytes"}, rows)
}

// awaitStartup waits until the broker serves clients.
func awaitStartup(c *call) error {
	return c.await(c.api.Address()+" serves clients", func(ctx context.Context) error { return healthCheck(ctx, c.api, inServiceCheck) })
}

// enableFlag enables one flag, or with "all" each stable flag that is not enabled yet. The API only knows single flags.
func enableFlag(c *call) error {
	names := []string{c.arg(0)}
	if c.arg(0) == "all" {
		flags, err := c.api.Objects(c.ctx(), path("feature-flags"))
		if err != nil {
			return err
		}
		flags = slices.DeleteFunc(flags, func(f mgmtclient.Object) bool {
			return f.Text("state") == "enabled" || f.Text("stability") == "experimental"
		})
		names = texts(flags, "name")
	}
	for _, name := range names {
		if err := c.put(path("feature-flags", name, "enable"), object{"name": name}); err != nil {
			return missing(err, "there is no feature flag %q: see warren ctl list_feature_flags", name)
		}
	}
	if c.arg(0) == "all" {
		return c.say("all stable feature flags are enabled")
	}
	return c.say("feature flag %s enabled", c.arg(0))
}

const needsWarren = "it only works with WarrenMQ, because RabbitMQ's API has no maintenance mode"

// maintenance begins or ends maintenance. RabbitMQ's API does not support that.
func maintenance(action, done string) func(*call) error {
	return func(c *call) error {
		var answer []byte
		err := c.api.Send(c.ctx(), mgmtclient.Request{Method: http.MethodPost, Path: path("warren", action)}, &answer)
		switch status(err) {
		case 0:
			if err != nil {
				return err
			}
			if len(answer) > 0 {
				return c.say("another node of the cluster takes over; now you can stop the node that was the leader")
			}
			return c.say("%s", done)
		case http.StatusNotFound, http.StatusMethodNotAllowed:
			return fmt.Errorf("%s has no maintenance mode over HTTP: with RabbitMQ, use %s", c.api.Address(),
				map[string]string{"drain": "rabbitmq-upgrade drain", "undrain": "rabbitmq-upgrade revive", "suspend": "rabbitmqctl suspend_listeners"}[action])
		}
		return err
	}
}
