package events

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/platform/clock"
)

// maxWaiting bounds the events that wait to be published. Events beyond it are lost.
const maxWaiting = 10_000

// InternalUser is the user in events that no client has caused.
const InternalUser = "rmq-internal"

// Config configures a Feed. All fields are required.
type Config struct {
	Clock    clock.Clock
	NodeName string
	// Go runs f on a goroutine of its own.
	Go func(f func())
	// Publish publishes events to the event exchange. lost is how many others were lost since the
	// last call. It is called without locks, on the goroutine of Go.
	Publish func(list []message.Record, lost int)
}

// Feed takes events and passes them on. Make it with New.
type Feed struct {
	Config
	wanted  atomic.Bool // somebody watches, or something is bound to the exchange
	mu      sync.Mutex  // held alone or innermost
	bound   bool
	watches []*watch
	cutOff  atomic.Uint64
	waiting []message.Record
	lost    int
	running bool
}

// watch receives events inside the process.
type watch struct{ to chan status.Event }

// New returns a Feed that nobody watches yet.
func New(c Config) *Feed { return &Feed{Config: c} }

// Wanted reports whether anybody wants events. It takes no lock.
func (f *Feed) Wanted() bool { return f.wanted.Load() }

// CutOff returns the number of watches that were closed because they did not keep up.
func (f *Feed) CutOff() uint64 { return f.cutOff.Load() }

// SetBound notes whether something is bound to the event exchange.
func (f *Feed) SetBound(bound bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.bound = bound
	f.wanted.Store(bound || len(f.watches) > 0)
}

// Watch returns a channel that receives the events from now on. The channel has room for that many
// events, and is closed if more wait to be received. Call stop at the end.
func (f *Feed) Watch(room int) (list <-chan status.Event, stop func()) {
	w := &watch{make(chan status.Event, room)}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.watches = append(f.watches, w)
	f.wanted.Store(true)
	return w.to, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.watches = slices.DeleteFunc(f.watches, func(x *watch) bool { return x == w })
		f.wanted.Store(f.bound || len(f.watches) > 0)
	}
}

// Announce tells all watches of something that the event exchange does not get.
func (f *Feed) Announce(event status.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tell(event)
}

// tell sends an event to all watches. Called with f.mu held.
func (f *Feed) tell(event status.Event) {
	f.watches = slices.DeleteFunc(f.watches, func(w *watch) bool {
		select {
		case w.to <- event:
			return false
		default:
			close(w.to)
			f.cutOff.Add(1)
			return true
		}
	})
}

// Add adds an event. by is the user who has caused it, empty if that is not known. The event's
// virtual host is the field "vhost".
func (f *Feed) Add(key, by string, fields ...amqp.Field) {
	vhost, _ := amqp.Table(fields).Get("vhost")
	name, _ := vhost.(string)
	f.AddOf(name, "", key, by, fields...)
}

// AddOf is Add for an event of a client's own connection, with the client's virtual host and user.
func (f *Feed) AddOf(vhost, user, key, by string, fields ...amqp.Field) {
	now := f.Clock.Now()
	if by != "" {
		fields = append(fields, Field("user_who_performed_action", by))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.tell(status.Event{Key: key, At: now, VHost: vhost, User: user, Fields: slices.Clone(fields)})
	if !f.bound {
		return
	}
	fields = append(fields, Field("timestamp_in_ms", now.UnixMilli()))
	p := amqp.Properties{
		Flags: amqp.FlagHeaders | amqp.FlagDeliveryMode | amqp.FlagTimestamp, Headers: fields, DeliveryMode: 2, Timestamp: amqp.Timestamp(now.Unix()),
	}
	rec := message.Build(nil, topology.EventExchange, key, p.AppendTo(nil), nil, 4096)
	if len(f.waiting) >= maxWaiting {
		f.lost++
		return
	}
	f.waiting = append(f.waiting, rec)
	if !f.running {
		f.running = true
		f.Go(f.publish)
	}
}

// publish publishes events until none wait.
func (f *Feed) publish() {
	for {
		f.mu.Lock()
		list, lost := f.waiting, f.lost
		f.waiting, f.lost = nil, 0
		f.running = len(list) > 0
		f.mu.Unlock()
		if len(list) == 0 {
			return
		}
		f.Publish(list, lost)
	}
}

// Field returns a field of an event.
func Field(key string, value any) amqp.Field { return amqp.Field{Key: key, Value: value} }
