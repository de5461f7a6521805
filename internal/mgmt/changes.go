package mgmt

import (
	"errors"
	"net/url"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// changeFailure returns the answer to a change that has failed. As in RabbitMQ, protocol errors of changes are reported
// without their codes.
func changeFailure(err error) error {
	var e *amqp.Error
	if !errors.As(err, &e) {
		return err
	}
	switch e.Code {
	case amqp.AccessRefused:
		return httpapi.NotAuthorised("Access refused.")
	case amqp.NotFound:
		return httpapi.NotFound(e.Text)
	}
	return httpapi.BadRequest(e.Text)
}

func arguments(options map[string]any) (amqp.Table, error) {
	switch v := options["arguments"].(type) {
	case nil:
		return nil, nil
	case map[string]any:
		return httpapi.ParseTable(v, 1)
	case []any:
		if len(v) == 0 {
			return nil, nil // PHP encodes an empty object like this
		}
	}
	return nil, httpapi.BadRequest("arguments has to be an object")
}

func textOf(options map[string]any, name, missing string) (string, error) {
	v, ok := options[name]
	if !ok {
		return missing, nil
	}
	s, isString := v.(string)
	if !isString || len(s) > 255 {
		return "", httpapi.BadRequest(name + " has to be a string of at most 255 bytes")
	}
	return s, nil
}

// declared has the fields that queues and exchanges share.
type declared struct {
	durable, autoDelete bool
	args                amqp.Table
}

// declaration reads where a queue or an exchange is to be declared, and its properties.
func (q *request) declaration() (vhost string, options map[string]any, d declared, err error) {
	if vhost, err = q.TargetVHost(0); err != nil {
		return
	}
	if options, err = q.Options(); err != nil {
		return
	}
	if d.durable, err = httpapi.Flag(options, "durable"); err != nil {
		return
	}
	if d.autoDelete, err = httpapi.Flag(options, "auto_delete"); err != nil {
		return
	}
	d.args, err = arguments(options)
	return
}

func (q *request) putQueue() error {
	vhost, _, d, err := q.declaration()
	if err != nil {
		return err
	}
	name := q.Params[1]
	if name == "" || len(name) > 255 {
		return httpapi.BadRequest("a queue's name has 1 to 255 bytes")
	}
	there := q.api.Lookup.Queue(vhost, name) != nil
	err = q.api.Changes.DeclareQueue(vhost, q.Caller.User, topology.DeclareQueue{Name: name, Durable: d.durable, AutoDelete: d.autoDelete, Args: d.args})
	if err != nil {
		return changeFailure(err)
	}
	return q.Done(!there)
}

func (q *request) deleteQueue() error {
	h, err := q.queue()
	if err != nil {
		return err
	}
	values := q.HTTP.URL.Query()
	err = q.api.Changes.DeleteQueue(q.Params[0], q.Caller.User, h.Name(), values.Get("if-unused") == "true", values.Get("if-empty") == "true")
	if err != nil {
		return changeFailure(err)
	}
	return q.NoContent()
}

func (q *request) putExchange() error {
	vhost, options, d, err := q.declaration()
	if err != nil {
		return err
	}
	internal, err := httpapi.Flag(options, "internal")
	if err != nil {
		return err
	}
	kind, err := textOf(options, "type", string(exchange.Direct))
	if err != nil {
		return err
	}
	name := exchangeName(q.Params[1])
	if len(name) > 255 {
		return httpapi.BadRequest("an exchange's name has at most 255 bytes")
	}
	there := q.api.Topology.Exchange(vhost, name) != nil
	err = q.api.Changes.DeclareExchange(vhost, q.Caller.User, topology.DeclareExchange{Name: name, Type: kind, Durable: d.durable,
		AutoDelete: d.autoDelete, Internal: internal, Args: d.args})
	if err != nil {
		return changeFailure(err)
	}
	return q.Done(!there)
}

func (q *request) deleteExchange() error {
	vhost, err := q.VHost(0)
	if err != nil {
		return err
	}
	name := exchangeName(q.Params[1])
	if q.api.Topology.Exchange(vhost, name) == nil {
		return httpapi.ErrNotFound()
	}
	if err := q.api.Changes.DeleteExchange(vhost, q.Caller.User, name, q.HTTP.URL.Query().Get("if-unused") == "true"); err != nil {
		return changeFailure(err)
	}
	return q.NoContent()
}

// postBinding adds a binding to a pair. The Location header contains its properties_key.
func postBinding(kind exchange.DestKind) func(*request) error {
	return func(q *request) error {
		vhost, which, err := q.pair(kind)
		if err != nil {
			return err
		}
		options, err := q.Options()
		if err != nil {
			return err
		}
		key, err := textOf(options, "routing_key", "")
		if err != nil {
			return err
		}
		args, err := arguments(options)
		if err != nil {
			return err
		}
		b := topology.Binding{Source: which.From, Kind: kind, Dest: which.To, Key: key, Args: args}
		if err := q.api.Changes.Bind(vhost, q.Caller.User, b); err != nil {
			return changeFailure(err)
		}
		// As in RabbitMQ, a space becomes a plus, and the key is escaped again as a
		// segment of a path, although it is already escaped.
		q.W.Header().Set("Location", url.QueryEscape(which.To)+"/"+url.QueryEscape(propertiesKey(&b)))
		return q.Done(true)
	}
}

func deleteBinding(kind exchange.DestKind) func(*request) error {
	return func(q *request) error {
		b, err := q.binding(kind)
		if err != nil {
			return err
		}
		err = q.api.Changes.Unbind(b.vhost, q.Caller.User, topology.Binding{Source: b.Source, Kind: kind, Dest: b.Dest, Key: b.Key, Args: b.Args})
		if err != nil {
			return changeFailure(err)
		}
		return q.NoContent()
	}
}

// closeConnection closes a client connection. With the tag monitoring a user can see the
// connections of others, but not close them.
func (q *request) closeConnection() error {
	h, err := q.connection()
	if err != nil {
		return err
	}
	if h.Client().User != q.Caller.Name && !q.Caller.Administers() {
		return httpapi.NotAuthorised("User not authorised to access object")
	}
	if !q.api.CloseConnection(h.Name(), q.closeReason()) {
		return httpapi.ErrNotFound()
	}
	return q.NoContent()
}
