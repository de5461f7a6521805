package mgmt

import (
	"cmp"
	"runtime"
	"slices"

	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/history"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

func exchangeTypes() []object {
	types := []object{}
	for _, t := range exchange.Types() {
		types = append(types, object{{"name", string(t.Type)}, {"description", t.Description}, {"enabled", true}})
	}
	return types
}

func (q *request) overview() error {
	api := q.api
	is := api.Identity
	o := object{
		{"management_version", is.Version}, {"rates_mode", "basic"}, {"sample_retention_policies", object{
			{"global", []int{}}, {"basic", []int{}}, {"detailed", []int{}}}},
		{"exchange_types", exchangeTypes()}, {"product_name", is.Product}, {"product_version", is.Version},
		{"rabbitmq_version", is.Version}, {"warren_version", is.Warren}, {"cluster_name", api.Settings.Catalog().ClusterName()}, {"cluster_tags", object{}}, {"node_tags", object{}},
		{"erlang_version", runtime.Version()}, {"erlang_full_version", "no Erlang: " + runtime.Version()},
		{"crypto_lib_version", "Go crypto"}, {"disable_stats", false}, {"default_queue_type", cmp.Or(api.DefaultQueueType, "classic")},
		{"is_op_policy_updating_enabled", false}, {"enable_queue_totals", false}, {"require_definition_json_extension", false},
	}
	node := api.Sums.NodeStatus()
	o = o.With("has_data_directory", node.Dir != "")
	s := q.sum()
	publishing := publishKinds()
	o = append(o, member{"message_stats", messageStats(&s.Counts, &s.Rates, publishing)}, member{"churn_rates", churn(node.Churn)})
	totals := object{}
	if s.Queues > 0 {
		totals = queueTotals(totals, s.Ready, s.Unacked, s.ReadyRate, s.UnackedRate)
	}
	objects := object{{"channels", s.Channels}, {"connections", s.Connections}, {"exchanges", s.Exchanges}, {"queues", s.Queues}}
	if q.Caller.Monitors() {
		objects = objects.With("consumers", s.Consumers)
	}
	o = append(o, member{"queue_totals", totals}, member{"object_totals", objects}, member{"statistics_db_event_queue", 0})
	if q.Caller.Monitors() {
		o = append(o, member{"node", api.NodeName}, member{"listeners", q.listeners()}, member{"contexts", q.contexts(true)})
	}
	return q.Reply(q.withSamples(o, q.sumPoints))
}

// sumPoints returns the history of the virtual hosts that the caller may see.
func (q *request) sumPoints() []history.Point {
	if q.Caller.Monitors() {
		return q.api.History.All()
	}
	return q.api.History.VHosts(q.Visible())
}

// sum adds up the virtual hosts that the caller may see.
func (q *request) sum() (sum status.VHost) {
	vhosts := q.Visible()
	if q.Caller.Monitors() {
		vhosts = q.VHosts()
		sum = q.api.Sums.NodeStatus().Deleted
	}
	for _, name := range vhosts {
		sum.Add(q.api.Sums.VHostStatus(name))
	}
	return sum
}

func churn(c status.Churn) object {
	o := object{}
	for _, x := range []struct {
		name string
		n    uint64
	}{
		{"connection_created", c.ConnectionsOpened}, {"connection_closed", c.ConnectionsClosed},
		{"channel_created", c.ChannelsOpened}, {"channel_closed", c.ChannelsClosed},
		{"queue_declared", c.QueuesDeclared}, {"queue_created", c.QueuesCreated}, {"queue_deleted", c.QueuesDeleted},
	} {
		o = counted(o, x.name, x.n, 0)
	}
	return o
}

func (q *request) listeners() []object {
	rows := []object{}
	certificates := q.api.certificateFiles()
	for _, l := range q.api.Listeners() {
		o := object{
			{"node", q.api.NodeName}, {"protocol", l.Protocol}, {"ip_address", l.Host}, {"port", l.Port},
			{"socket_opts", object{}}, {"tls", l.TLS},
		}
		if l.TLS && certificates != nil && len(certificates.Server) > 0 {
			first := slices.MinFunc(certificates.Server, func(a, b status.Validity) int { return a.To.Compare(b.To) })
			o = append(o, member{"certificate_expires_at", first.To.UnixMilli()})
		}
		rows = append(rows, o)
	}
	return rows
}

// contexts describes the listeners of this API.
func (q *request) contexts(withNode bool) []object {
	rows := []object{}
	for _, l := range q.api.Listeners() {
		if l.Protocol != "http" && l.Protocol != "https" {
			continue
		}
		o := object{{"description", "WarrenMQ management"}, {"path", "/"}, {"ip", l.Host}, {"port", itoa(l.Port)}}
		if withNode {
			o = append(o, member{"ssl_opts", []any{}}, member{"node", q.api.NodeName})
		}
		rows = append(rows, o)
	}
	return rows
}

// effectiveConfig returns the configuration in this broker's own format, not as Erlang
// terms.
func (q *request) effectiveConfig() error {
	if q.api.EffectiveConfig == "" {
		return httpapi.ErrNotFound() // the broker is embedded in another program, which knows its configuration
	}
	q.SendText(q.api.EffectiveConfig)
	return nil
}

func (q *request) whoami() error {
	who := object{{"name", q.Caller.Name}, {"tags", q.Caller.Tags}, {"is_internal_user", q.Caller.Internal()}}
	if age := q.SessionAge(); age > 0 {
		who = who.With("login_session_timeout", max(1, int(age.Minutes())))
	}
	return q.Reply(who)
}

// ownPermissions lists the caller's permissions, so that the web page offers only what they allow. It answers null if
// another backend decides about each name.
func (q *request) ownPermissions() error {
	if q.Caller.Grants != nil {
		return q.Reply(nil)
	}
	rows := []object{}
	for _, vhost := range q.VHosts() {
		if p, ok := q.api.Settings.Catalog().Permission(vhost, q.Caller.Name); ok {
			rows = append(rows, object{{"vhost", vhost}, {"configure", p.Configure}, {"write", p.Write}, {"read", p.Read}})
		}
	}
	return q.Reply(rows)
}

func (q *request) version() error {
	q.Send(200, q.api.Identity.Version)
	return nil
}

func (q *request) extensions() error { return q.Reply([]object{}) }
