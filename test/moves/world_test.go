//go:build unix

package moves

import (
	"bytes"
	"context"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// The kinds of sources.
const classic, quorum, exchange, stream = "classic", "quorum", "exchange", "stream"

const (
	origin = "orders" // the exchange to which the messages were published
	// deliveryLimit is that of a quorum source. A mover meets an obstacle more often than that.
	deliveryLimit = 2
	// bout is how long a mover may run before the test looks again. If a busy machine gets nothing done in
	// that time, the case shows less, but does not fail.
	bout = 400 * time.Millisecond
)

// world is the state of one case.
type world struct {
	t              *testing.T
	mover          mover
	kind           string
	count, size    int
	source, target *broker
	from, to       string
	via            string   // an exchange in front of the target
	orElse         []string // other queues in which a copy is safe
	limited        string   // the queue that gets policies, if not the target
	missing        string   // the API's path of what goes missing, if not the target
	declareTarget  func()
	attempt        attempt
	killMover      bool
	said           string // by the mover, the last time
	arrived        map[string][]amqp.Delivery
}

func (w *world) await(what string, done func() bool) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(w.t.Context(), patience)
	defer cancel()
	if !poll(ctx, done) {
		w.t.Fatalf("waited in vain for %s; %d of %d have arrived, and the mover said: %s", what, len(w.arrived), w.count, w.said)
	}
}

func (w *world) declareQueues() {
	w.source.with(func(ch *amqp.Channel) { must(w.t, ch.ExchangeDeclare(origin, "topic", true, false, false, false, nil)) })
	if w.kind != exchange {
		args := amqp.Table{"x-queue-type": w.kind}
		if w.kind == quorum {
			args["x-delivery-limit"] = deliveryLimit
		}
		w.source.declare(w.from, args)
	}
	first, args := w.from, amqp.Table(nil)
	if w.mover.dead {
		first, args = w.to, amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": w.from}
	}
	w.declareTarget = func() { w.target.declare(w.to, args) }
	w.declareTarget()
	if w.kind != exchange {
		w.source.with(func(ch *amqp.Channel) { must(w.t, ch.QueueBind(first, "#", origin, false, nil)) })
	}
}

// message has every property, and a header of every type.
func (w *world) message(i int) (key string, m amqp.Publishing) {
	id, at := strconv.Itoa(i), time.Unix(1_700_000_000, 0)
	m = amqp.Publishing{
		ContentType: "application/octet-stream", ContentEncoding: "identity", DeliveryMode: 2, Priority: 3, CorrelationId: "c" + id, ReplyTo: "answers",
		MessageId: id, Timestamp: at, Type: "order", UserId: "guest", AppId: "shop",
		Headers: amqp.Table{"x-deduplication-header": id, "int8": int8(-1), "int16": int16(0), "int32": int32(7), "int64": int64(math.MaxInt64),
			"float32": float32(1.5), "float64": 2.0, "decimal": amqp.Decimal{Scale: 2, Value: 1999}, "time": at, "bytes": []byte{0, 255},
			"empty": "", "no": false, "void": nil, "table": amqp.Table{"list": []any{int32(1), "two"}}},
		Body: bytes.Repeat([]byte(id+";"), w.size/(len(id)+1)),
	}
	if w.kind == stream && w.source.process == nil { // RabbitMQ's streams hold AMQP 1.0, which keeps only simple headers
		m.Headers = amqp.Table{"x-deduplication-header": id, "int64": int64(math.MaxInt64)}
	}
	return "order.new." + id, m
}

// fill publishes the messages.
func (w *world) fill() {
	w.source.with(func(ch *amqp.Channel) {
		must(w.t, ch.Confirm(false))
		var confirms []*amqp.DeferredConfirmation
		for i := range w.count {
			key, m := w.message(i)
			c, err := ch.PublishWithDeferredConfirm(origin, key, false, false, m)
			must(w.t, err)
			confirms = append(confirms, c)
		}
		for _, c := range confirms {
			if !c.Wait() {
				w.t.Fatal("the source refuses a message")
			}
		}
	})
}

// deadLetter makes dead letters of the messages, if the mover wants these.
func (w *world) deadLetter() {
	if !w.mover.dead {
		return
	}
	w.source.with(func(ch *amqp.Channel) {
		w.await("the dead letters", func() bool {
			for d, ok, err := ch.Get(w.to, false); ok || err != nil; d, ok, err = ch.Get(w.to, false) {
				must(w.t, err)
				must(w.t, d.Reject(false))
			}
			return w.source.ready(w.from) == w.count
		})
	})
}

// run lets the mover work for one bout.
func (w *world) run() {
	ctx, cancel := context.WithTimeout(w.t.Context(), bout)
	defer cancel()
	w.attempt(ctx)
}

// collect takes what has arrived, as a consumer would.
func (w *world) collect() {
	for _, queue := range append([]string{w.to}, w.orElse...) {
		w.target.with(func(ch *amqp.Channel) {
			for d, ok, _ := ch.Get(queue, true); ok; d, ok, _ = ch.Get(queue, true) { // an error: the queue is missing
				w.arrived[d.MessageId] = append(w.arrived[d.MessageId], d)
			}
		})
	}
}

// finish lets the mover work until all messages have arrived. An attempt is not interrupted any more before that.
func (w *world) finish() {
	ctx, cancel := context.WithCancel(w.t.Context())
	var working chan struct{}
	defer func() {
		if cancel(); working != nil {
			<-working
		}
	}()
	deadline, stop := context.WithTimeout(ctx, patience)
	defer stop()
	looks, empty := 0, 0
	poll(deadline, func() bool {
		// Messages that are nowhere end the wait early. A list of queues is no snapshot, and may miss one that is just moving.
		if looks++; looks%10 == 0 {
			if empty++; !w.source.empty() || !w.target.empty() {
				empty = 0
			}
		}
		if w.collect(); empty == 10 || len(w.arrived) == w.count {
			return true
		}
		select {
		case <-working:
			working = nil
		default:
		}
		if working == nil {
			working = make(chan struct{})
			go func(done chan struct{}) { defer close(done); w.attempt(ctx) }(working)
		}
		return false
	})
}

// check compares what has arrived with what was published.
func (w *world) check(copies bool) {
	w.collect()
	if len(w.arrived) != w.count {
		w.t.Fatalf("%d of %d messages have arrived, and %d are ready at the source; the mover said: %s", len(w.arrived), w.count, w.source.ready(w.from), w.said)
	}
	for i := range w.count {
		key, want := w.message(i)
		list := w.arrived[want.MessageId]
		if len(list) > 1 && !copies {
			w.t.Fatalf("message %d has arrived %d times", i, len(list))
		}
		d := list[0]
		if !bytes.Equal(d.Body, want.Body) {
			w.t.Fatalf("message %d has another body", i)
		}
		got := amqp.Publishing{ContentType: d.ContentType, ContentEncoding: d.ContentEncoding, DeliveryMode: d.DeliveryMode, Priority: d.Priority,
			CorrelationId: d.CorrelationId, ReplyTo: d.ReplyTo, Expiration: d.Expiration, MessageId: d.MessageId, Timestamp: d.Timestamp,
			Type: d.Type, UserId: d.UserId, AppId: d.AppId, Headers: d.Headers}
		// Brokers, jobs and the toolkit add headers with their own notes.
		maps.DeleteFunc(got.Headers, func(name string, _ any) bool {
			_, ours := want.Headers[name]
			return !ours && slices.Contains([]string{"x", "warren", "wrn"}, strings.Split(name, "-")[0])
		})
		if want.Body = nil; !reflect.DeepEqual(got, want) {
			w.t.Fatalf("message %d\ngot  %#v\nwant %#v", i, got, want)
		}
		// RabbitMQ shows the route of the last publish, and a user who names an exchange asks for that.
		if w.target.process != nil && !w.mover.annotates && w.via == "" && !slices.Equal([]string{d.Exchange, d.RoutingKey}, []string{origin, key}) {
			w.t.Fatalf("message %d has exchange %q and key %q, want %q and %q", i, d.Exchange, d.RoutingKey, origin, key)
		}
	}
}
