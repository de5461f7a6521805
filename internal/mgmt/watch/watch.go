package watch

import (
	"net/http"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// Broker is the part of the engine that this package uses.
type Broker interface {
	Queue(vhost, name string) status.Handle[status.Queue]
	QueueConsumers(vhost, name string) []status.Consumer
	// Unacked returns at most most messages that clients have not yet acknowledged.
	Unacked(vhost, queue string, most int) []status.Unacked
	// Browse shows messages without taking them. It begins at an id and continues until
	// each returns false.
	Browse(vhost, queue string, from status.MessageID, bodyBytes int, each func(*status.Browsed) bool) (next status.MessageID, more bool, err error)
	// PauseQueue pauses or resumes a queue. The change is durable when it returns.
	PauseQueue(vhost, name, user string, paused bool) error
	// WatchEvents returns a channel with all events from now on. room is its capacity.
	// The channel is closed if more events are waiting than that.
	WatchEvents(room int) (list <-chan status.Event, stop func())
	Catalog() *catalog.Catalog
}

// Config configures the handlers.
type Config struct {
	Broker Broker
	// Done is closed when the broker shuts down.
	Done <-chan struct{}
	Now  func() time.Time
}

type watch struct {
	Config
	streams streams
}

// New adds the paths that doc.go lists to a router.
func New(r *httpapi.Router, c Config) {
	w := &watch{Config: c, streams: streams{ofUser: make(map[string]int)}}
	r.Get("events/stream", httpapi.Manage, w.streamEvents)
	r.Get("queues/*/*/delivery", httpapi.Manage, w.explainDelivery)
	r.Get("queues/*/*/unacked", httpapi.Manage, w.listUnacked)
	r.Get("queues/*/*/pause", httpapi.Manage, w.getPause)
	r.Handle(http.MethodPut, "queues/*/*/pause", httpapi.Manage, w.setPause(true))
	r.Delete("queues/*/*/pause", httpapi.Manage, w.setPause(false))
	r.Get("queues/*/*/held-keys", httpapi.Manage, w.listHeldKeys)
	r.Delete("queues/*/*/held-keys", httpapi.Manage, w.releaseKeys)
}

// queue returns the queue that the first two parameters of the path name.
func (w *watch) queue(q *httpapi.Request) (vhost string, s status.Queue, err error) {
	if vhost, err = q.VHost(0); err != nil {
		return "", s, err
	}
	h := w.Broker.Queue(vhost, q.Params[1])
	if h == nil {
		return "", s, httpapi.ErrNotFound()
	}
	return vhost, h.Status(), nil
}

func (w *watch) getPause(q *httpapi.Request) error {
	_, s, err := w.queue(q)
	if err != nil {
		return err
	}
	return q.Reply(httpapi.Object{{"paused", s.Paused}})
}

// configured is queue for a request that needs the permission to configure the queue.
func (w *watch) configured(q *httpapi.Request) (vhost string, s status.Queue, err error) {
	vhost, s, err = w.queue(q)
	if err == nil && rights.NewBook(w.Broker.Catalog()).OfUser(vhost, q.Caller.User).Configure(exchange.Queue, s.Def.Name) != nil {
		err = httpapi.NotAuthorised("this needs the permission to configure the queue '" + s.Def.Name + "'")
	}
	return vhost, s, err
}

// listHeldKeys shows contents of messages, so it needs the permission to read them.
func (w *watch) listHeldKeys(q *httpapi.Request) error {
	vhost, s, err := w.queue(q)
	if err != nil {
		return err
	}
	if rights.NewBook(w.Broker.Catalog()).OfUser(vhost, q.Caller.User).Read(exchange.Queue, s.Def.Name) != nil {
		return httpapi.NotAuthorised("this needs the permission to read from the queue '" + s.Def.Name + "'")
	}
	holder, ok := w.Broker.Queue(vhost, s.Def.Name).(status.KeyHolder)
	if !ok {
		return httpapi.ErrNotFound() // deleted meanwhile
	}
	keys := holder.HeldKeys()
	rows := make([]httpapi.Object, len(keys))
	for i, k := range keys {
		rows[i] = httpapi.Object{{"key", k.Name}, {"messages_waiting", k.Waiting}}
	}
	return q.Reply(rows)
}

// releaseKeys releases the key that the parameter key names, or all keys without it.
func (w *watch) releaseKeys(q *httpapi.Request) error {
	vhost, s, err := w.configured(q)
	if err != nil {
		return err
	}
	query := q.HTTP.URL.Query()
	holder, ok := w.Broker.Queue(vhost, s.Def.Name).(status.KeyHolder)
	if !ok {
		return httpapi.ErrNotFound() // deleted meanwhile
	}
	n, err := holder.ReleaseKeys(query.Get("key"), !query.Has("key"))
	if err != nil {
		return httpapi.ProtocolFailure(err)
	}
	return q.Reply(httpapi.Object{{"released", n}})
}

func (w *watch) setPause(paused bool) httpapi.Handler {
	return func(q *httpapi.Request) error {
		vhost, s, err := w.configured(q)
		if err != nil {
			return err
		}
		if err := w.Broker.PauseQueue(vhost, s.Def.Name, q.Caller.Name, paused); err != nil {
			return httpapi.ProtocolFailure(err)
		}
		return q.NoContent()
	}
}
