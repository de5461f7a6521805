package metrics

import (
	"net/http"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
)

// Source is the broker whose metrics are exported.
type Source interface {
	VHosts() []string
	VHostStatus(name string) status.VHost
	NodeStatus() status.Node
	Queues(vhost string) []status.Handle[status.Queue]
	Exchanges(vhost string) []*topology.Exchange
	ExchangeCounts(vhost string, x *topology.Exchange) status.ExchangeCounts
	Bindings(vhost string, which status.Bindings) []topology.Binding
	Connections() []status.ClientHandle[status.Connection]
	Channels() []status.ClientHandle[status.Channel]
}

// Config configures an Exporter. All functions are required.
type Config struct {
	Source      Source
	Attempts    func(auth.Protocol) auth.Attempts
	Now         func() time.Time
	Identity    status.Identity
	NodeName    string
	ClusterName func() string
	Resident    func() uint64 // memory of the process, in bytes
	// Certificates returns nil without TLS.
	Certificates func() *status.Certificates
	// DescriptorsLow reports whether hardly any file descriptors are left for clients.
	DescriptorsLow func() bool
	// MaxConnections and DescriptorLimit are 0 if there is no limit, or it is not known.
	MaxConnections, DescriptorLimit int
	// Cluster returns nil if the broker does not belong to a cluster.
	Cluster func() *status.Cluster
}

// Exporter answers the requests of Prometheus.
type Exporter struct{ Config }

// Paths returns the paths of the pages.
func Paths() []string { return []string{"/metrics", "/metrics/per-object", "/metrics/detailed"} }

// Page returns the text for a request, and sets the header. As with RabbitMQ's plugin, no
// login is needed.
func (e *Exporter) Page(w http.ResponseWriter, r *http.Request) []byte {
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		w.WriteHeader(http.StatusMethodNotAllowed)
		return nil
	}
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	switch strings.TrimSuffix(r.URL.Path, "/") {
	case "/metrics/per-object":
		return e.perObject()
	case "/metrics/detailed":
		query := r.URL.Query()
		return e.detailed(query["family"], query["vhost"])
	}
	return e.aggregated()
}

// identity writes which broker this is. Every page has it.
func (e *Exporter) identity(t *text, endpoint string) {
	is, prefix := e.Identity, t.prefix
	t.prefix = "rabbitmq_"
	t.one("gauge", "build_info", "Version of the broker", label("rabbitmq_version", is.Version, "prometheus_plugin_version", is.Version,
		"prometheus_client_version", is.Warren, "erlang_version", runtime.Version(), "product_name", is.Product, "product_version", is.Version,
		"warren_version", is.Warren), 1)
	t.one("gauge", "identity_info", "Node and cluster", label("rabbitmq_node", e.NodeName, "rabbitmq_cluster", e.ClusterName(), "rabbitmq_endpoint", endpoint), 1)
	t.prefix = prefix
}

// total returns the sum over all virtual hosts, including deleted ones, so that it never
// falls.
func (e *Exporter) total(n *status.Node) status.VHost {
	sum := n.Deleted
	for _, name := range e.Source.VHosts() {
		sum.Add(e.Source.VHostStatus(name))
	}
	return sum
}

func (e *Exporter) aggregated() []byte {
	t := &text{prefix: "rabbitmq_"}
	n := e.Source.NodeStatus()
	sum := e.total(&n)
	e.identity(t, "aggregated")
	e.node(t, &n)
	totals(t, &sum)
	queueSums(t, &sum)
	globals(t, &sum)
	deadLetters(t, &n.Churn)
	channelSums(t, &sum)
	return t.b
}

func (e *Exporter) perObject() []byte {
	t := &text{prefix: "rabbitmq_"}
	n := e.Source.NodeStatus()
	sum := e.total(&n)
	e.identity(t, "per-object")
	e.node(t, &n)
	totals(t, &sum)
	globals(t, &sum)
	deadLetters(t, &n.Churn)
	e.objects(t, func(string) bool { return true }, nil)
	return t.b
}

// detailed returns the families that were asked for. vhosts limits them to some virtual
// hosts; nil means all.
func (e *Exporter) detailed(families, vhosts []string) []byte {
	t := &text{prefix: "rabbitmq_detailed_"}
	wanted := func(family string) bool { return slices.Contains(families, family) }
	e.identity(t, "detailed")
	n := e.Source.NodeStatus()
	if wanted("node_metrics") || wanted("node_coarse_metrics") {
		e.process(t, &n)
	}
	if wanted("connection_churn_metrics") {
		churn(t, &n.Churn)
	}
	if wanted("auth_attempt_metrics") {
		e.logins(t)
	}
	e.objects(t, wanted, vhosts)
	return t.b
}
