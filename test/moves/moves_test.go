//go:build unix

package moves

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"regexp"
	"sync"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/testkit/effort"
)

// obstacle is one row of the table.
type obstacle struct {
	name string
	// fits reports whether the case makes sense. Nil means always.
	fits func(m mover, kind string, rabbitSource, rabbitTarget bool) bool
	// before sets the obstacle up before the mover gets a message.
	before func(w *world)
	// during lets the mover run against the obstacle, and then removes it.
	during func(w *world)
	copies bool // a message may arrive twice, because somebody cannot know whether it has
	many   bool // enough messages that the move takes a while
}

func obstacles() []obstacle {
	ownTarget := func(_ mover, _ string, _, rabbitTarget bool) bool { return !rabbitTarget }
	return []obstacle{
		{name: "nothing", during: func(*world) {}},
		{name: "target full", before: limit, during: func(w *world) { insist(w); unlimit(w) }},
		{name: "target full and slowly read", before: limit, during: func(w *world) {
			w.run()
			w.collect()
			w.run()
			w.collect()
			insist(w)
			unlimit(w)
		}},
		{name: "target drops its oldest", before: func(w *world) { policy(w, object{"max-length": 2}) }, during: func(w *world) { insist(w); unlimit(w) },
			fits: func(m mover, _ string, _, rabbitTarget bool) bool {
				return m.name != "shovel" && !m.annotates && !rabbitTarget
			}},
		{name: "target missing", before: func(w *world) { w.target.do("DELETE", cmp.Or(w.missing, "queues/VHOST/"+w.to), nil) },
			during: func(w *world) { insist(w); w.declareTarget() }},
		{name: "target deleted meanwhile", fits: ownTarget, many: true, during: deleteWhenEmpty},
		{name: "unroutable", fits: func(m mover, _ string, _, _ bool) bool { return m.toExchange }, during: func(w *world) {
			insist(w)
			w.target.with(func(ch *amqp.Channel) { must(w.t, ch.QueueBind(w.to, "", w.via, false, nil)) })
		}},
		{name: "target deduplicates", fits: ownTarget, during: func(*world) {}},
		{name: "target blocked", fits: ownTarget, copies: true, during: func(w *world) {
			diskLimit(w, "1000000GB")
			insist(w)
			diskLimit(w, "1MB")
		}},
		{name: "target slow", fits: ownTarget, copies: true, many: true, before: limit, during: freeze},
		{name: "target killed", copies: true, many: true, before: limit, during: func(w *world) { crash(w, w.target) },
			fits: func(m mover, kind string, rabbitSource, rabbitTarget bool) bool {
				return !rabbitTarget && (kind != exchange || !rabbitSource)
			}},
		{name: "source killed", copies: true, many: true, before: limit, during: func(w *world) { crash(w, w.source) },
			fits: func(m mover, kind string, rabbitSource, _ bool) bool {
				return m.apart && !rabbitSource && kind != exchange
			}},
		{name: "mover killed", copies: true, many: true, before: limit, fits: func(m mover, _ string, _, _ bool) bool { return m.killable },
			during: func(w *world) { w.killMover = true; w.run(); w.killMover = false; unlimit(w) }},
	}
}

func policy(w *world, definition object) {
	w.target.do("PUT", "policies/VHOST/obstacle", object{"pattern": "^" + regexp.QuoteMeta(cmp.Or(w.limited, w.to)) + "$", "apply-to": "queues", "definition": definition})
}

func limit(w *world)   { policy(w, object{"max-length": 2, "overflow": "reject-publish"}) }
func unlimit(w *world) { w.target.do("DELETE", "policies/VHOST/obstacle", nil) }

func diskLimit(w *world, size string) {
	if out, err := warren(w.t.Context(), "ctl", "set_disk_free_limit", size, "--api", w.target.address).CombinedOutput(); err != nil {
		w.t.Fatalf("%v: %s", err, out)
	}
}

// insist tries more often than the source's delivery limit allows.
func insist(w *world) {
	for range deliveryLimit + 2 {
		w.run()
	}
}

// meanwhile calls f again and again while the mover runs.
func meanwhile(w *world, f func()) {
	done := make(chan struct{})
	go func() { defer close(done); w.run(); w.run() }()
	defer func() { <-done }()
	for {
		select {
		case <-done:
			return
		case <-time.After(time.Millisecond):
			f()
		}
	}
}

func deleteWhenEmpty(w *world) {
	meanwhile(w, func() {
		w.collect()
		w.target.with(func(ch *amqp.Channel) { _, _ = ch.QueueDelete(w.to, false, true, false) }) // refused unless it is empty
		w.declareTarget()
	})
}

// midway calls fault just when the messages that a full target has held up begin to flow. The mover runs until ctx ends.
func midway(w *world, fault func(ctx context.Context)) {
	w.run()
	unlimit(w)
	ctx, cancel := context.WithTimeout(w.t.Context(), 5*bout)
	done := make(chan struct{})
	go func() { defer close(done); w.attempt(ctx) }()
	defer func() { cancel(); <-done }()
	for held := w.target.ready(w.to); ctx.Err() == nil && w.target.ready(w.to) == held; {
		<-time.After(time.Millisecond)
	}
	fault(ctx)
}

// freeze stops the target until the mover is interrupted.
func freeze(w *world) {
	midway(w, func(ctx context.Context) {
		must(w.t, w.target.cmd.Process.Signal(syscall.SIGSTOP))
		<-ctx.Done()
		must(w.t, w.target.cmd.Process.Signal(syscall.SIGCONT))
	})
}

func crash(w *world, b *broker) { midway(w, func(context.Context) { b.crash() }) }

func TestMoves(t *testing.T) {
	all, rabbit := os.Getenv("WARREN_MOVES") == "all", os.Getenv("WARREN_TEST_AMQP_URL") != ""
	whole := rabbit || effort.Raised(t)
	var cases sync.WaitGroup
	slots := make(chan struct{}, 12) // the cases mostly wait
	for i, m := range movers() {
		for j, o := range obstacles() {
			for k, kind := range m.sources {
				for l, large := range []bool{false, true} {
					// A full target with a delivery limit at the source has lost most, so that case always runs.
					turn := (i+j)%len(m.sources) == k && (i+j/2)%2 == l || o.name == "target full" && !large
					worst := o.name == "target full" && kind == quorum && !large
					if testing.Short() {
						turn = worst
					} else if !whole {
						turn = worst || turn && (i+j)%3 == 0 // still every mover, and every obstacle
					}
					if rabbit && m.annotates && kind == classic && o.before != nil {
						continue // RabbitMQ's classic queues dead-letter at most once, and the toolkit warns of that
					}
					if !all && !turn || rabbit && !m.onRabbitMQ || o.fits != nil && !o.fits(m, kind, rabbit, rabbit && !m.apart) {
						continue
					}
					w := &world{mover: m, kind: kind, from: "source", to: "target", count: 20, size: 50, arrived: map[string][]amqp.Delivery{}}
					if large {
						w.count, w.size = 6, 2<<20
					} else if o.many {
						w.count = 400
					}
					slots <- struct{}{}
					cases.Go(func() {
						defer func() { <-slots }()
						t.Run(fmt.Sprintf("%s/%s/%s/%d bytes", m.name, o.name, kind, w.size), func(t *testing.T) { w.t = t; w.play(o, rabbit) })
					})
				}
			}
		}
	}
	cases.Wait()
}

// A property with a zero value is not the same as none. The client library of the other cases cannot tell them apart.
func TestZeroValuesStay(t *testing.T) {
	rabbit := os.Getenv("WARREN_TEST_AMQP_URL") != ""
	for _, m := range movers() {
		if rabbit && !m.onRabbitMQ {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			w := &world{t: t, mover: m, kind: classic, from: "source", to: "target", count: 1}
			w.startBrokers(rabbit)
			w.attempt = m.prepare(w)
			want := object{"priority": 0.0, "content_type": "", "correlation_id": "", "timestamp": 0.0, "delivery_mode": 2.0, "message_id": "0"}
			w.source.do("POST", "exchanges/VHOST/"+origin+"/publish", object{"routing_key": "k", "properties": want, "payload": "", "payload_encoding": "string"})
			w.deadLetter()
			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan struct{})
			go func() { defer close(done); w.attempt(ctx) }()
			defer func() { cancel(); <-done }()
			var got []struct{ Properties object }
			w.await("the message", func() bool {
				must(t, w.target.ask(ctx, "POST", "queues/VHOST/"+w.to+"/get", object{"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"}, &got))
				return len(got) > 0
			})
			if delete(got[0].Properties, "headers"); !maps.Equal(got[0].Properties, want) {
				t.Errorf("got  %v\nwant %v", got[0].Properties, want)
			}
		})
	}
}

func (w *world) startBrokers(rabbit bool) {
	if rabbit {
		w.source = rabbitMQ(w.t)
	} else {
		w.source = serve(w.t, "shop")
	}
	if w.target = w.source; w.mover.apart {
		w.target = serve(w.t, w.source.vhost)
	}
}

func (w *world) play(o obstacle, rabbit bool) {
	w.startBrokers(rabbit)
	if o.name == "unroutable" {
		w.via = "unbound"
		w.target.with(func(ch *amqp.Channel) { must(w.t, ch.ExchangeDeclare(w.via, "fanout", true, false, false, false, nil)) })
	}
	w.attempt = w.mover.prepare(w)
	if o.name == "target deduplicates" {
		policy(w, object{"x-message-deduplication": true})
	}
	if o.before != nil && w.kind == exchange {
		o.before(w)
	}
	w.fill()
	w.deadLetter()
	if o.before != nil && w.kind != exchange {
		o.before(w)
	}
	o.during(w)
	w.finish()
	w.check(o.copies)
}
