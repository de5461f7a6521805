package definitions

import (
	"cmp"
	"encoding/base64"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/policy"
)

// Source is a broker whose definitions are exported.
type Source interface {
	Catalog() *catalog.Catalog
	VHosts() []string // sorted
	// Defined returns the objects of a virtual host, in any order.
	Defined(vhost string) (exchanges []*topology.Exchange, queues []*topology.Queue, bindings []topology.Binding)
}

// ExportOptions say what an export is for.
type ExportOptions struct {
	// VHost limits the export to the objects in this virtual host. They then do not name
	// it.
	VHost string
	// ForRabbitMQ leaves out everything that RabbitMQ 4.3 would refuse.
	ForRabbitMQ bool
}

// Export returns the sections of a definitions file, each sorted, and remarks on what had
// to be left out. As in RabbitMQ, some objects are missing without a remark: exclusive
// queues, internal and predeclared exchanges, and bindings with these.
func Export(s Source, o ExportOptions) (sections amqp.Table, leftOut []Remark) {
	x := &exporter{source: s, catalog: s.Catalog(), o: o}
	hosts := s.VHosts()
	if o.VHost != "" {
		hosts = []string{o.VHost}
	} else {
		x.section(users, x.users())
		x.section(vhosts, x.vhosts(hosts))
		x.section(permissions, x.permissions(hosts))
		x.section(topicPermissions, x.topicPermissions())
		x.section(globalParameters, x.globalParameters())
	}
	x.section(parameters, x.parameters(hosts))
	x.section(policies, x.policies(catalog.Policies, hosts))
	x.topology(hosts)
	return x.sections, x.leftOut
}

type exporter struct {
	source   Source
	catalog  *catalog.Catalog
	o        ExportOptions
	sections amqp.Table
	leftOut  []Remark
}

func (x *exporter) section(name string, rows amqp.Array) {
	if rows == nil {
		rows = amqp.Array{}
	}
	x.sections = append(x.sections, amqp.Field{Key: name, Value: rows})
}

func row(pairs ...any) amqp.Table {
	t := make(amqp.Table, 0, len(pairs)/2+1)
	for i := 0; i < len(pairs); i += 2 {
		t = append(t, amqp.Field{Key: pairs[i].(string), Value: pairs[i+1]})
	}
	return t
}

// in adds the name of the virtual host to an object, unless only one virtual host is
// exported.
func (x *exporter) in(vhost string, t amqp.Table) amqp.Table {
	if x.o.VHost != "" {
		return t
	}
	return append(t, amqp.Field{Key: "vhost", Value: vhost})
}

func (x *exporter) users() (rows amqp.Array) {
	limits := limitsOf(x.catalog, catalog.UserLimits)
	for _, e := range x.catalog.Of(catalog.Users) {
		u := catalog.UserOf(e.Value)
		rows = append(rows, row("name", e.Name, "password_hash", base64.StdEncoding.EncodeToString(u.PasswordHash),
			"hashing_algorithm", u.Hashing, "tags", amqp.TextArray(u.Tags), "limits", notNil(limits[e.Name])))
	}
	return rows
}

// limitsOf returns the limits of all users, or of all virtual hosts, by name.
func limitsOf(c *catalog.Catalog, kind catalog.Kind) map[string]amqp.Table {
	all := make(map[string]amqp.Table)
	for _, e := range c.Of(kind) {
		of, limit := e.VHost, e.Name
		if kind == catalog.UserLimits {
			of, limit = e.Name, e.Part
		}
		all[of] = append(all[of], amqp.Field{Key: limit, Value: catalog.Value(e.Value)})
	}
	return all
}

// Metadata returns the description of a virtual host in the form of an export.
func Metadata(c *catalog.Catalog, vhost string) amqp.Table {
	t, _ := c.Get(catalog.Key{Kind: catalog.VHosts, Name: vhost})
	v := catalog.VHostOf(t)
	metadata := row("description", cmp.Or(v.Description, defaultDescription(vhost)), "tags", amqp.TextArray(v.Tags), "default_queue_type", cmp.Or(v.DefaultQueueType, topology.Classic.String()))
	if v.Protected {
		metadata = append(metadata, amqp.Field{Key: "protected_from_deletion", Value: true})
	}
	return metadata
}

// defaultDescription is RabbitMQ's description of a virtual host that has no description
// of its own.
func defaultDescription(vhost string) string {
	if vhost == "/" {
		return "Default virtual host"
	}
	return ""
}

// Limits returns the limits of a virtual host.
func Limits(c *catalog.Catalog, vhost string) amqp.Table {
	return notNil(limitsOf(c, catalog.VHostLimits)[vhost])
}

func (x *exporter) vhosts(names []string) (rows amqp.Array) {
	limits := limitsOf(x.catalog, catalog.VHostLimits)
	for _, name := range names {
		rows = append(rows, row("name", name, "limits", notNil(limits[name]), "metadata", Metadata(x.catalog, name)))
	}
	return rows
}

// permissions returns one row for each virtual host that a user may open, even for a user
// who may open all of them.
func (x *exporter) permissions(vhosts []string) (rows amqp.Array) {
	for _, user := range x.catalog.UserNames() {
		for _, vhost := range vhosts {
			if p, ok := x.catalog.Permission(vhost, user); ok {
				rows = append(rows, row("user", user, "vhost", vhost, "configure", p.Configure, "write", p.Write, "read", p.Read))
			}
		}
	}
	return rows
}

func (x *exporter) topicPermissions() (rows amqp.Array) {
	for _, e := range x.catalog.Of(catalog.TopicPermissions) {
		p := catalog.TopicPermissionOf(e.Value)
		rows = append(rows, row("user", e.Name, "vhost", e.VHost, "exchange", e.Part, "write", p.Write, "read", p.Read))
	}
	return rows
}

func (x *exporter) globalParameters() (rows amqp.Array) {
	for _, e := range x.catalog.Of(catalog.GlobalParameters) {
		if !IsInternal(e.Name) {
			rows = append(rows, row("name", e.Name, "value", catalog.Value(e.Value)))
		}
	}
	return rows
}

// parameters returns the parameters. As in RabbitMQ, they include operator policies and
// the limits of virtual hosts.
func (x *exporter) parameters(vhosts []string) (rows amqp.Array) {
	for _, e := range x.catalog.Of(catalog.Parameters) {
		if slices.Contains(vhosts, e.VHost) {
			rows = append(rows, x.in(e.VHost, row("component", e.Part, "name", e.Name, "value", catalog.Value(e.Value))))
		}
	}
	for _, p := range x.policies(catalog.OperatorPolicies, vhosts) {
		o := object{Table: p.(amqp.Table)}
		value := slices.Clone(o.Table).Delete("name").Delete("vhost")
		vhost, name := o.text("vhost"), o.text("name")
		rows = append(rows, x.in(vhost, row("component", operatorPolicy, "name", name, "value", value)))
	}
	limits := limitsOf(x.catalog, catalog.VHostLimits)
	for _, vhost := range vhosts {
		if len(limits[vhost]) > 0 {
			rows = append(rows, x.in(vhost, row("component", vhostLimits, "name", "limits", "value", limits[vhost])))
		}
	}
	return rows
}

func (x *exporter) policies(kind catalog.Kind, vhosts []string) (rows amqp.Array) {
	for _, e := range x.catalog.Of(kind) {
		if !slices.Contains(vhosts, e.VHost) {
			continue
		}
		p := catalog.PolicyOf(e.Value)
		definition := p.Definition
		if x.o.ForRabbitMQ {
			definition = slices.DeleteFunc(slices.Clone(definition), func(f amqp.Field) bool {
				unknown := !policy.InRabbitMQ(kind, f.Key) && !strings.HasPrefix(f.Key, "federation-")
				if unknown {
					x.leave(policies, e.VHost, e.Name, "RabbitMQ 4 refuses its key "+f.Key)
				}
				return unknown
			})
			if len(definition) == 0 {
				continue
			}
		}
		rows = append(rows, x.in(e.VHost, row("name", e.Name, "pattern", p.Pattern, "apply-to", p.ApplyTo,
			"priority", p.Priority, "definition", definition)))
	}
	return rows
}

func (x *exporter) leave(kind, vhost, name, why string) {
	x.leftOut = append(x.leftOut, Remark{Kind: singular(kind), VHost: vhost, Name: name, Outcome: Ignored, Why: why})
}

func (x *exporter) topology(vhosts []string) {
	rows := make(map[string]amqp.Array)
	kept := make(map[string][]catalog.Entry)
	for _, e := range x.catalog.Of(catalog.Kept) {
		kept[e.VHost] = append(kept[e.VHost], e)
	}
	for _, vhost := range vhosts {
		es, qs, bs := x.source.Defined(vhost)
		there := make(ends)
		rows[exchanges] = append(rows[exchanges], x.exchanges(vhost, es, there)...)
		rows[queues] = append(rows[queues], x.queues(vhost, qs, there)...)
		rows[bindings] = append(rows[bindings], x.bindings(vhost, bs, there)...)
		for _, e := range kept[vhost] {
			section, _, _ := strings.Cut(e.Part, " ")
			_, madeSince := there[end{section, e.Name}]
			if section == bindings || !madeSince {
				rows[section] = append(rows[section], x.in(vhost, slices.Clone(catalog.KeptFields(e.Value))))
			}
		}
	}
	for _, section := range []string{queues, exchanges, bindings} {
		x.section(section, rows[section])
	}
}

// end is the source or the destination of a binding: the section that the queue or
// exchange is in, and its name.
type end struct{ section, name string }

// ends has all queues and exchanges of a virtual host. The value is true for those that
// are exported.
type ends map[end]bool

func (x *exporter) exchanges(vhost string, all []*topology.Exchange, there ends) (rows amqp.Array) {
	slices.SortFunc(all, func(a, b *topology.Exchange) int { return strings.Compare(a.Name, b.Name) })
	for _, e := range all {
		if x.o.ForRabbitMQ && e.Type == exchange.Deduplication {
			there[end{exchanges, e.Name}] = false
			x.leave(exchanges, vhost, e.Name, "RabbitMQ 4.3 does not know its type "+string(e.Type))
			continue
		}
		for _, arg := range []string{exchange.DedupArg, exchange.DelayedArg} {
			if v, _ := e.Args.Get(arg); x.o.ForRabbitMQ && v == true {
				x.leave(exchanges, vhost, e.Name, "RabbitMQ 4.3 ignores its argument "+arg)
			}
		}
		there[end{exchanges, e.Name}] = !e.Internal && e.Name != ""
		if !e.Internal && !topology.Predeclared(e.Name) {
			rows = append(rows, x.in(vhost, row("name", e.Name, "type", string(e.Type), "durable", e.Durable,
				"auto_delete", e.AutoDelete, "arguments", notNil(e.Args))))
		}
	}
	return rows
}

func (x *exporter) queues(vhost string, all []*topology.Queue, there ends) (rows amqp.Array) {
	slices.SortFunc(all, func(a, b *topology.Queue) int { return strings.Compare(a.Name, b.Name) })
	for _, q := range all {
		there[end{queues, q.Name}] = !q.Exclusive
		if !q.Exclusive && !q.Delaying {
			rows = append(rows, x.in(vhost, row("name", q.Name, "type", q.Config.Type.String(), "durable", q.Durable,
				"auto_delete", q.AutoDelete, "arguments", notNil(x.queueArgs(vhost, q)))))
		}
	}
	return rows
}

// queueArgs returns the arguments of a queue. RabbitMQ would keep those that it does not know, and
// ignore them in silence.
func (x *exporter) queueArgs(vhost string, q *topology.Queue) amqp.Table {
	args := q.Args
	for _, name := range topology.OwnArgs(q.Config.Type) {
		if _, has := args.Get(name); has && x.o.ForRabbitMQ {
			args = slices.Clone(args).Delete(name)
			x.leave(queues, vhost, q.Name, "RabbitMQ ignores its argument "+name)
		}
	}
	return args
}

func (x *exporter) bindings(vhost string, all []topology.Binding, there ends) (rows amqp.Array) {
	slices.SortFunc(all, func(a, b topology.Binding) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Dest, b.Dest), cmp.Compare(a.Key, b.Key),
			cmp.Compare(exchange.EncodeArgs(a.Args), exchange.EncodeArgs(b.Args)))
	})
	for _, b := range all {
		kind, dest := "queue", end{queues, b.Dest}
		if b.Kind == exchange.Exchange {
			kind, dest = "exchange", end{exchanges, b.Dest}
		}
		if there[end{exchanges, b.Source}] && there[dest] {
			rows = append(rows, x.in(vhost, row("source", b.Source, "destination", b.Dest, "destination_type", kind,
				"routing_key", b.Key, "arguments", notNil(b.Args))))
		}
	}
	return rows
}

func notNil(t amqp.Table) amqp.Table {
	if t == nil {
		return amqp.Table{}
	}
	return t
}
