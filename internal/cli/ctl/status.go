package ctl

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// Scripts and tools such as Ansible's modules read the output of "status" and
// "cluster_status". So both print the headings, lines and JSON members of rabbitmqctl.

// section is one part of such an output.
type section struct {
	title string
	lines []string
}

func (c *call) sections(all ...section) error {
	var b strings.Builder
	for _, s := range all {
		if len(s.lines) == 0 {
			s.lines = []string{"(none)"}
		}
		fmt.Fprintf(&b, "%s\n\n%s\n\n", s.title, strings.Join(s.lines, "\n"))
	}
	return c.line(strings.TrimSuffix(b.String(), "\n\n"))
}

// alarmsOf describes the alarms of nodes.
func alarmsOf(nodes []mgmtclient.Object) []string {
	all := []string{}
	for _, node := range nodes {
		for _, alarm := range [][2]string{{"mem_alarm", "Memory alarm"}, {"disk_free_alarm", "Free disk space alarm"}} {
			if node[alarm[0]] == true {
				all = append(all, alarm[1]+" on node "+node.Text("name"))
			}
		}
	}
	return all
}

// purpose returns what rabbitmqctl prints for the protocol of a listener.
func purpose(protocol string) string {
	known := map[string]string{
		"amqp": "AMQP 0-9-1", "amqp/ssl": "AMQP 0-9-1 over TLS", "http": "HTTP API", "https": "HTTP API over TLS (HTTPS)",
		"http/prometheus": "Prometheus exporter API over HTTP", "https/prometheus": "Prometheus exporter API over TLS (HTTPS)",
		"stomp": "STOMP", "stomp/ssl": "STOMP over TLS", "http/web-stomp": "STOMP over WebSockets", "https/web-stomp": "STOMP over WebSockets and TLS (HTTPS)",
		"clustering": "inter-node and CLI tool communication",
	}
	if text := known[protocol]; text != "" {
		return text
	}
	return protocol
}

// listenersOf returns the listeners in an overview under the names that rabbitmqctl uses.
func listenersOf(overview mgmtclient.Object) []object {
	all := []object{}
	list, _ := overview["listeners"].([]any)
	for _, item := range list {
		if l, ok := item.(object); ok {
			protocol := cell(l["protocol"])
			all = append(all, object{"node": l["node"], "interface": l["ip_address"], "port": l["port"], "protocol": protocol, "purpose": purpose(protocol)})
		}
	}
	return all
}

func listenerLines(listeners []object, withNode bool) []string {
	var lines []string
	for _, l := range listeners {
		text := fmt.Sprintf("Interface: %s, port: %s, protocol: %s, purpose: %s", cell(l["interface"]), cell(l["port"]), cell(l["protocol"]), cell(l["purpose"]))
		if withNode {
			text = "Node: " + cell(l["node"]) + ", i" + text[1:]
		}
		lines = append(lines, text)
	}
	return lines
}

// overviewAndNodes reads what both verbs show.
func (c *call) overviewAndNodes() (mgmtclient.Object, []mgmtclient.Object, error) {
	overview, err := c.api.Object(c.ctx(), path("overview"))
	if err != nil {
		return nil, nil, err
	}
	nodes, err := c.api.Objects(c.ctx(), path("nodes"))
	return overview, nodes, err
}

func showStatus(c *call) error {
	overview, nodes, err := c.overviewAndNodes()
	if err != nil {
		return err
	}
	own := slices.IndexFunc(nodes, func(n mgmtclient.Object) bool { return n.Text("name") == overview.Text("node") })
	if own < 0 {
		return fmt.Errorf("%s does not describe its node %s", c.api.Address(), overview.Text("node"))
	}
	vhosts, err := c.everyVHost()
	if err != nil {
		return err
	}
	if c.output.formatter == "json" {
		return c.statusJSON(overview, nodes[own], len(vhosts))
	}
	return c.sections(statusSections(overview, nodes[own], len(vhosts))...)
}

func (c *call) statusJSON(overview, node mgmtclient.Object, vhosts int) error {
	memory, err := c.api.Object(c.ctx(), path("nodes", node.Text("name"), "memory"))
	if err != nil {
		return err
	}
	pid, _ := strconv.Atoi(node.Text("os_pid"))
	all := object{
		"rabbitmq_version": overview["rabbitmq_version"], "erlang_version": overview["erlang_full_version"], "product_name": overview["product_name"],
		"product_version": overview["product_version"], "node_name": node["name"], "pid": pid, "uptime": number(node["uptime"]) / 1000,
		"is_under_maintenance": node["being_drained"] == true, "alarms": alarmsOf([]mgmtclient.Object{node}), "listeners": listenersOf(overview),
		"memory": memory["memory"], "vm_memory_high_watermark_limit": node["mem_limit"], "vm_memory_calculation_strategy": node["mem_calculation_strategy"],
		"disk_free": node["disk_free"], "disk_free_limit": node["disk_free_limit"], "run_queue": node["run_queue"],
		"file_descriptors": object{"total_used": node["fd_used"], "total_limit": node["fd_total"]},
		"active_plugins":   node["enabled_plugins"], "log_files": node["log_files"], "config_files": node["config_files"],
		"totals": object{"connection_count": overview.Member("object_totals.connections"), "queue_count": overview.Member("object_totals.queues"), "virtual_host_count": vhosts},
	}
	if version := overview["warren_version"]; version != nil {
		all["warren_version"] = version
	}
	return stdio.WriteJSON(c.cmd.OutOrStdout(), all)
}

func statusSections(overview, node mgmtclient.Object, vhosts int) []section {
	runtime := []string{
		"OS PID: " + cell(node["os_pid"]), fmt.Sprintf("Uptime (seconds): %d", number(node["uptime"])/1000),
		fmt.Sprintf("Is under maintenance?: %t", node["being_drained"] == true),
		"RabbitMQ version: " + overview.Text("rabbitmq_version"), "Node name: " + node.Text("name"),
	}
	if version := overview.Text("warren_version"); version != "" {
		runtime = append(runtime, "WarrenMQ version: "+version+", which behaves like this version of RabbitMQ")
	}
	disk := []string{"Low free disk space watermark: " + size(node["disk_free_limit"]), "Free disk space: " + size(node["disk_free"])}
	if number(node["disk_free"]) == 0 && number(node["disk_free_limit"]) == 0 {
		disk = []string{"not used: the broker keeps everything in memory"}
	}
	return []section{
		{"Runtime", runtime},
		{"Alarms", alarmsOf([]mgmtclient.Object{node})},
		{"Memory", []string{"Total memory used: " + size(node["mem_used"]), "Memory high watermark: " + size(node["mem_limit"])}},
		{"File Descriptors", []string{"Total: " + cell(node["fd_used"]) + ", limit: " + cell(node["fd_total"])}},
		{"Free Disk Space", disk},
		{"Totals", []string{
			"Connection count: " + cell(overview.Member("object_totals.connections")), "Queue count: " + cell(overview.Member("object_totals.queues")),
			fmt.Sprint("Virtual host count: ", vhosts), fmt.Sprint("Messages ready: ", number(overview.Member("queue_totals.messages_ready"))),
			fmt.Sprint("Messages with consumers: ", number(overview.Member("queue_totals.messages_unacknowledged"))),
		}},
		{"Listeners", listenerLines(listenersOf(overview), false)},
	}
}

func showCluster(c *call) error {
	overview, nodes, err := c.overviewAndNodes()
	if err != nil {
		return err
	}
	flags, err := c.api.Objects(c.ctx(), path("feature-flags"))
	if err != nil {
		return err
	}
	all, running, alarms, listeners := []string{}, []string{}, alarmsOf(nodes), listenersOf(overview)
	versions, maintenance, partitions := object{}, object{}, object{}
	var versionLines, maintenanceLines, partitionLines, flagLines []string
	for _, node := range nodes {
		name, state := node.Text("name"), "not under maintenance"
		all = append(all, name)
		if node["running"] != true {
			continue
		}
		if node["being_drained"] == true {
			state = "marked for maintenance"
		}
		running = append(running, name)
		version := cmp.Or(node.Text("rabbitmq_version"), overview.Text("rabbitmq_version")) // RabbitMQ 3 does not say it by node
		versions[name] = object{"rabbitmq_name": "RabbitMQ", "rabbitmq_version": version}
		versionLines = append(versionLines, name+": RabbitMQ "+version)
		maintenance[name] = state
		maintenanceLines = append(maintenanceLines, "Node: "+name+", status: "+state)
		if apart, _ := node["partitions"].([]any); len(apart) > 0 {
			partitions[name] = apart
			partitionLines = append(partitionLines, "Node "+name+" cannot communicate with "+cell(apart))
		}
	}
	if c.output.formatter == "json" {
		byNode := map[string][]object{}
		for _, l := range listeners {
			byNode[cell(l["node"])] = append(byNode[cell(l["node"])], l)
		}
		return stdio.WriteJSON(c.cmd.OutOrStdout(), object{
			"cluster_name": overview["cluster_name"], "disk_nodes": all, "running_nodes": running, "versions": versions, "maintenance_status": maintenance,
			"alarms": alarms, "partitions": partitions, "listeners": byNode, "feature_flags": flags,
		})
	}
	for _, f := range flags {
		flagLines = append(flagLines, "Flag: "+f.Text("name")+", state: "+f.Text("state"))
	}
	return c.sections(section{"Basics", []string{"Cluster name: " + overview.Text("cluster_name")}}, section{"Disk Nodes", all}, section{"Running Nodes", running},
		section{"Versions", versionLines}, section{"Maintenance status", maintenanceLines}, section{"Alarms", alarms}, section{"Network Partitions", partitionLines},
		section{"Listeners", listenerLines(listeners, true)}, section{"Feature flags", flagLines})
}
