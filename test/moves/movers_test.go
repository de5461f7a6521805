//go:build unix

package moves

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable"
)

// mover is one way to move messages.
type mover struct {
	name    string
	sources []string
	// apart: the target is on another broker. dead: the source has the dead letters of the target.
	apart, dead bool
	// onRabbitMQ: it can take messages from a RabbitMQ. toExchange: its target can be an exchange.
	// killable: it has a process of its own.
	onRabbitMQ, toExchange, killable bool
	// annotates: the copy is on its way and not at its consumer. It has the toolkit's headers, and another route.
	annotates bool
	// prepare declares the queues, if the mover has its own, and returns its attempt.
	prepare func(w *world) attempt
}

// attempt moves messages until it is done, gives up, or ctx ends. A mover that runs in the background goes on.
type attempt func(ctx context.Context)

func movers() []mover {
	queues := []string{classic, quorum}
	return []mover{
		{name: "shovel", sources: []string{classic, quorum, exchange, stream}, apart: true, onRabbitMQ: true, prepare: shovel},
		{name: "migrate", sources: queues, apart: true, onRabbitMQ: true, killable: true, prepare: migrate},
		{name: "job move", sources: queues, toExchange: true, prepare: job("move", false)},
		{name: "job redrive", sources: queues, dead: true, prepare: job("redrive", false)},
		{name: "ui move", sources: queues, toExchange: true, onRabbitMQ: true, killable: true, prepare: job("move", true)},
		{name: "ui redrive", sources: queues, dead: true, onRabbitMQ: true, killable: true, prepare: job("redrive", true)},
		{name: "dlq redrive", sources: queues, dead: true, toExchange: true, onRabbitMQ: true, killable: true, prepare: redrive},
		{name: "retry", sources: queues, onRabbitMQ: true, annotates: true, prepare: failing(2)},
		{name: "last attempt", sources: queues, onRabbitMQ: true, annotates: true, prepare: failing(1)},
	}
}

func shovel(w *world) attempt {
	w.declareQueues()
	host, value := w.target, object{"src-uri": w.source.url, "dest-uri": "amqp:///" + w.target.vhost}
	if w.kind == exchange && w.source.process != nil { // its queue ends with it, so it must outlive the target
		host, value = w.source, object{"src-uri": "amqp:///" + w.source.vhost, "dest-uri": w.target.url}
	}
	value["dest-queue"], value["dest-predeclared"], value["dest-keep-route"], value["reconnect-delay"] = w.to, true, true, 1
	switch w.kind {
	case exchange:
		value["src-exchange"], value["src-exchange-key"] = origin, "#"
	case stream:
		value["src-consumer-args"] = object{"x-stream-offset": "first"}
		fallthrough
	default:
		value["src-queue"] = w.from
	}
	create := sync.OnceFunc(func() {
		if err := host.ask(w.t.Context(), "PUT", "parameters/shovel/VHOST/mover", object{"value": value}, nil); err != nil {
			w.t.Error(err)
		}
	})
	if w.kind == exchange {
		create()
		w.await("the shovel's consumer", func() bool {
			var consumers []object
			return w.source.ask(w.t.Context(), "GET", "consumers/VHOST", nil, &consumers) == nil && len(consumers) > 0
		})
	}
	return func(ctx context.Context) {
		create()
		<-ctx.Done()
	}
}

func migrate(w *world) attempt {
	w.to = w.from
	w.declareQueues()
	return w.command("migrate", "--from", w.source.url, "--from-api", w.source.address, "--to", w.target.url, "--to-api", w.target.address,
		"--vhost", w.source.vhost, "--queue", w.from, "--definitions=false")
}

func redrive(w *world) attempt {
	w.declareQueues()
	args := []string{"dlq", "redrive", w.from, "--all", "--url", w.source.url}
	if w.via != "" {
		args = append(args, "--to-exchange", w.via)
	}
	return w.command(args...)
}

// command returns an attempt that is interrupted as by Ctrl-C, or killed.
func (w *world) command(args ...string) attempt {
	return func(ctx context.Context) {
		cmd := warren(ctx, args...)
		if !w.killMover {
			cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
		}
		cmd.WaitDelay = patience
		out, _ := cmd.CombinedOutput() // what counts is where the messages are
		if w.said = string(out); !w.killMover && cmd.ProcessState != nil && cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGKILL {
			w.t.Errorf("warren %s does not end when it is interrupted: %s", args[0], out)
		}
	}
}

func job(action string, throughUI bool) func(w *world) attempt {
	return func(w *world) attempt {
		w.declareQueues()
		order := object{"action": action}
		if w.via != "" {
			order["target"] = object{"exchange": w.via, "routing_key": ""}
		} else if action == "move" {
			order["target"] = object{"queue": w.to}
		}
		a, ui := &w.source.api, (*process)(nil)
		if throughUI {
			a, ui = w.source.page()
		}
		var j struct{ ID, State, Reason string }
		running := func() bool { return slices.Contains([]string{"counting", "running"}, j.State) }
		return func(ctx context.Context) {
			var err error
			if !running() {
				err = a.ask(context.WithoutCancel(ctx), "POST", "queues/VHOST/"+w.from+"/jobs", order, &j)
			}
			poll(ctx, func() bool {
				if err == nil {
					err = a.ask(context.WithoutCancel(ctx), "GET", "jobs/"+j.ID, nil, &j)
				}
				return err != nil || !running()
			})
			if w.said = j.State + " " + j.Reason; err != nil {
				w.said, j.State = err.Error(), ""
			}
			if w.killMover {
				ui.kill()
				a, ui = w.source.page()
				j.State = ""
			}
		}
	}
}

// failing is a consumer of package reliable whose handler fails. All messages end in the dead-letter queue. With a
// second attempt they first come back through a delay, and the obstacles are on that way.
func failing(attempts int) func(w *world) attempt {
	return func(w *world) attempt {
		q, network := reliable.Queue{Name: w.from, Type: reliable.Quorum, DeliveryLimit: deliveryLimit}, "wrn.v1"
		if w.kind == classic {
			q, network = reliable.Queue{Name: w.from, Type: reliable.Classic}, "wrn.v1c"
		}
		q.Bind = []reliable.Bind{{Exchange: reliable.Exchange{Name: origin, Kind: "topic"}, Key: "#"}}
		w.to, w.orElse = q.DeadLetterQueue(), []string{network + ".lost"}
		if attempts > 1 {
			w.limited, w.missing = w.from, "exchanges/VHOST/"+network+".delayed"
			if w.source.process == nil {
				w.missing = "queues/VHOST/" + network + ".d250.L00"
			}
		}
		client, err := reliable.Open(w.t.Context(), reliable.ToURL(w.source.url), reliable.Config{})
		must(w.t, err)
		w.t.Cleanup(func() {
			ended, end := context.WithCancel(context.Background())
			end()
			client.Close(ended)
		})
		begin := make(chan struct{})
		_, err = reliable.Consume(w.t.Context(), client, q, func(context.Context, *reliable.Message[[]byte]) error {
			select {
			case <-begin:
			case <-w.t.Context().Done():
			}
			return errors.New("out of stock")
		}, reliable.Timeout(patience), reliable.Concurrency(4),
			reliable.Retry(reliable.RetryPolicy{MaxAttempts: attempts, Backoff: reliable.Schedule(250 * time.Millisecond)}))
		must(w.t, err)
		var declared struct{ Arguments amqp.Table }
		must(w.t, w.target.ask(w.t.Context(), "GET", "queues/VHOST/"+w.to, nil, &declared))
		w.declareTarget = func() {
			w.target.do("PUT", "queues/VHOST/"+w.to, object{"durable": true, "arguments": declared.Arguments})
		}
		open := sync.OnceFunc(func() { close(begin) })
		return func(ctx context.Context) {
			open()
			<-ctx.Done()
		}
	}
}
