package mgmt

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"net/url"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

type vhostBinding struct {
	topology.Binding
	vhost string
}

func (q *request) listBindings() error {
	return q.sendBindings(q.Visible(), status.Bindings{FromAll: true, ToAll: true})
}

func (q *request) listVHostBindings() error {
	vhost, err := q.VHost(0)
	if err != nil {
		return err
	}
	return q.sendBindings([]string{vhost}, status.Bindings{FromAll: true, ToAll: true})
}

// pairBindings lists the bindings between one exchange and one queue or exchange.
func pairBindings(kind exchange.DestKind) func(*request) error {
	return func(q *request) error {
		return q.sendBindingsOf(q.between(kind))
	}
}

// between selects the bindings from the exchange to the queue or exchange in the path.
func (q *request) between(kind exchange.DestKind) status.Bindings {
	return status.Bindings{From: exchangeName(q.Params[1]), ToKind: kind, To: exchangeOrQueue(kind, q.Params[2])}
}

func (q *request) pair(kind exchange.DestKind) (vhost string, which status.Bindings, err error) {
	vhost, err = q.VHost(0)
	return vhost, q.between(kind), err
}

func exchangeOrQueue(kind exchange.DestKind, name string) string {
	if kind == exchange.Exchange {
		return exchangeName(name)
	}
	return name
}

// oneBinding returns the binding of a pair with the given properties_key.
func oneBinding(kind exchange.DestKind) func(*request) error {
	return func(q *request) error {
		b, err := q.binding(kind)
		if err != nil {
			return err
		}
		return q.Reply(bindingRow(b))
	}
}

// binding finds the binding that the path names.
func (q *request) binding(kind exchange.DestKind) (b vhostBinding, err error) {
	vhost, which, err := q.pair(kind)
	if err != nil {
		return b, err
	}
	all := q.api.Topology.Bindings(vhost, which)
	for _, b := range all {
		if propertiesKey(&b) == q.Params[3] {
			return vhostBinding{b, vhost}, nil
		}
	}
	// The key is already escaped for use in a path. A client may send it as it is, and
	// then it arrives unescaped.
	for _, b := range all {
		if unescaped(propertiesKey(&b)) == q.Params[3] {
			return vhostBinding{b, vhost}, nil
		}
	}
	return b, httpapi.ErrNotFound()
}

func unescaped(key string) string {
	s, err := url.QueryUnescape(key)
	if err != nil {
		return key
	}
	return s
}

// sendBindingsOf sends the bindings of one object. If not even its virtual host exists,
// the list is empty, as in RabbitMQ.
func (q *request) sendBindingsOf(which status.Bindings) error {
	vhost, err := q.VHost(0)
	if err != nil && isMissing(err) {
		return q.Reply([]object{})
	}
	if err != nil {
		return err
	}
	return q.sendBindings([]string{vhost}, which)
}

func (q *request) sendBindings(vhosts []string, which status.Bindings) error {
	var all []vhostBinding
	for _, v := range vhosts {
		for _, b := range q.api.Topology.Bindings(v, which) {
			all = append(all, vhostBinding{b, v})
		}
	}
	return httpapi.List[vhostBinding]{
		Things: all,
		Before: func(a, b vhostBinding) int {
			return cmp.Or(strings.Compare(a.vhost, b.vhost), strings.Compare(a.Source, b.Source),
				strings.Compare(a.Dest, b.Dest), cmp.Compare(a.Kind, b.Kind), strings.Compare(a.Key, b.Key))
		},
		Row: bindingRow,
	}.Send(q.Request)
}

func bindingRow(b vhostBinding) object {
	return object{
		{"source", b.Source}, {"vhost", b.vhost}, {"destination", b.Dest}, {"destination_type", kindText(b.Kind)},
		{"routing_key", b.Key}, {"arguments", httpapi.Table(b.Args)}, {"properties_key", propertiesKey(&b.Binding)},
	}
}

func kindText(k exchange.DestKind) string {
	if k == exchange.Exchange {
		return "exchange"
	}
	return "queue"
}

// propertiesKey identifies a binding among those of its pair. It is the escaped routing
// key, followed by a hash of the arguments if there are any. RabbitMQ's hash is a
// function of the Erlang virtual machine, so ours is different.
func propertiesKey(b *topology.Binding) string {
	key := strings.ReplaceAll(url.QueryEscape(b.Key), "~", "%7E")
	if len(b.Args) == 0 {
		return cmp.Or(key, "~")
	}
	sum := sha256.Sum256(amqp.AppendTable(nil, b.Args))
	return key + "~" + base64.RawURLEncoding.EncodeToString(sum[:4])
}
