package mgmt

import (
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/platform/descriptors"
)

func itoa(n int) string { return strconv.Itoa(n) }

func (q *request) listNodes() error { return q.Reply([]object{q.nodeRow()}) }

// processLimit is RabbitMQ's limit of Erlang processes. There is none for goroutines, but monitoring tools divide by it.
const processLimit = 1 << 20

// isThisNode also accepts rabbit@HOST, because some tools make the name of a node from that of its host.
func (q *request) isThisNode(name string) bool {
	_, host, _ := strings.Cut(q.api.NodeName, "@")
	return name == q.api.NodeName || name == "rabbit@"+host
}

func (q *request) getNode() error {
	if !q.isThisNode(q.Params[0]) {
		return httpapi.ErrNotFound()
	}
	return q.Reply(q.nodeRow())
}

// rebalance does nothing, because the only node already leads all queues.
func (q *request) rebalance() error { return q.NoContent() }

func (q *request) nodeRow() object {
	n := q.api.Sums.NodeStatus()
	memory := processMemory()
	files, maxFiles := descriptors.Open(), q.api.DescriptorLimit
	connections := len(q.api.Clients.Connections())
	mechanisms := []object{}
	for _, name := range []string{"AMQPLAIN", "PLAIN"} {
		mechanisms = append(mechanisms, object{{"name", name}, {"description", "SASL " + name + " authentication mechanism"}, {"enabled", true}})
	}
	plugins, switched := definitions.BuiltInPlugins(), definitions.ProtocolPlugins()
	for _, name := range slices.Sorted(maps.Keys(switched)) {
		if slices.ContainsFunc(q.api.Listeners(), func(l status.Listener) bool { return slices.Contains(switched[name].Listeners, l.Protocol) }) {
			plugins = append(plugins, name)
		}
	}
	o := object{
		{"name", q.api.NodeName}, {"type", "disc"}, {"running", n.Failed == nil}, {"being_drained", q.api.Maintenance.Draining()}, {"partitions", []any{}},
		{"os_pid", itoa(os.Getpid())}, {"uptime", q.api.Now().Sub(n.Started).Milliseconds()}, {"processors", runtime.NumCPU()},
		{"rates_mode", "basic"}, {"run_queue", 0}, {"mem_calculation_strategy", "rss"},
		{"mem_limit", n.MemoryLimitBytes}, {"mem_alarm", n.MemoryAlarm},
		{"disk_free_limit", n.DiskFreeLimit}, {"disk_free_alarm", n.DiskAlarm},
		{"exchange_types", exchangeTypes()}, {"auth_mechanisms", mechanisms}, {"applications", []any{}},
		{"contexts", q.contexts(false)}, {"log_files", q.api.Process.logFiles()}, {"config_files", []any{}}, {"enabled_plugins", plugins},
		{"db_dir", n.Dir}, {"net_ticktime", 60}, {"rabbitmq_version", q.api.Identity.Version}, {"warren_version", q.api.Identity.Warren},
		{"erlang_version", runtime.Version()}, {"erlang_full_version", "no Erlang: " + runtime.Version()}, {"crypto_lib_version", "Go crypto"},
		{"fd_total", maxFiles}, {"sockets_total", maxFiles}, {"proc_total", processLimit}, {"cluster_links", []any{}}, {"metrics_gc_queue_length", object{}},
		{"ra_open_file_metrics", object{}},
	}
	o = counted(o, "mem_used", memory.resident, 0)
	o = counted(o, "fd_used", files, 0)
	o = counted(o, "sockets_used", connections, 0)
	o = counted(o, "proc_used", runtime.NumGoroutine(), 0)
	o = counted(o, "disk_free", n.DiskFree, 0)
	o = counted(o, "gc_num", memory.collected, 0)
	return append(o, churn(n.Churn)...)
}
