package queues

import (
	"fmt"
	"math"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
)

// Type is one queue type. The arguments that it takes are listed in core/topology's table.
type Type interface {
	// Traits returns the type's traits. They never change.
	Traits() Traits
	// Open makes the contents of a new queue.
	Open(q *Queue, now queue.Time) Contents
	// TakesConsumerArg reports whether consumers may use an argument that only some queue types
	// support.
	TakesConsumerArg(key string) bool
	// CheckGet refuses to poll a queue (basic.get) that cannot be polled.
	CheckGet(*Queue) *amqp.Error
	// CheckPurge refuses to purge a queue (queue.purge) that cannot be purged.
	CheckPurge(*Queue) *amqp.Error
}

// Types are the registered queue types. The engine's Config names all of them.
type Types map[topology.QueueType]Type

// Contents holds a queue's messages and consumers. It is the part in which queue types differ. The
// queue calls it with its lock held, once for a batch of publishes or acks and never for each
// message. When a method returns, its consequences (deliveries, facts in the log, timers) have been
// carried out.
type Contents interface {
	// Put offers a batch of messages. place is the queue's index among the queues that the messages'
	// log records name.
	Put(w *Worker, publishes []Publish, place int)
	// Refuses reports whether the queue would refuse a message with a body of this size now.
	Refuses(bodyBytes uint32) bool

	// Subscribe adds a consumer. The consumer gets nothing before Dispatch.
	Subscribe(*Worker, *queue.Consumer) *amqp.Error
	Unsubscribe(*Worker, *queue.Consumer)
	// Consumers returns the consumers in order of subscription. The list is valid while the queue
	// is locked.
	Consumers() []*queue.Consumer
	// Unblock lets a blocked consumer take its turn again, because it may have credit again.
	Unblock(*queue.Consumer)
	// Dispatch hands out messages as long as consumers take them.
	Dispatch(*Worker)
	// Ack acknowledges deliveries of one source. Settle applies a decision to deliveries of several
	// sources.
	Ack(*Worker, *Source, []queue.Seq)
	Settle(*Worker, []Out, Decision)

	// Purge drops ready messages, a part at a time; see queue.Machine.Purge. Close drops everything, because the
	// queue is being deleted.
	Purge(*Worker, *queue.Cursor) (messages int, more bool)
	Close(*Worker)
	// Reconfigured is called when other policies apply and Queue.Config has changed.
	Reconfigured(*Worker)

	// Opened is called when the queue is in operation: the log is open, and timers may be armed.
	Opened()
	// Tick is called at the time given to Queue.Arm.
	Tick(*Worker)
	// Touch is called when the queue has been declared again.
	Touch(now queue.Time)

	// Ready returns the number of ready messages.
	Ready() int
	// Describe fills in messages, counts and the active consumer. AddTo adds the messages to
	// those of a virtual host.
	Describe(*status.Queue)
	AddTo(*status.VHost)
}

// Traits tell the hot path what it has to know about a queue's type, so that it reads a field
// instead of calling a method.
type Traits struct {
	// KeepsAll: the queue keeps all messages as persistent, even if they were published as
	// transient.
	KeepsAll bool
	// TellsReturns: receivers see how often a message has been returned to the queue.
	TellsReturns bool
	// HidesCounts: queue.declare-ok reports no consumers and queue.delete-ok no messages, as in
	// RabbitMQ.
	HidesCounts bool
	// ShowsActive: if the queue has a single active consumer, queue.declare-ok counts only that
	// one.
	ShowsActive bool
}

// CheckConsumeArgs refuses consumer arguments that the queue's type does not support. It returns
// x-priority, which may be any integer and is 0 if absent. Unknown arguments are ignored, as in
// RabbitMQ.
func (q *Queue) CheckConsumeArgs(args amqp.Table) (priority int, err *amqp.Error) {
	for _, a := range args {
		switch a.Key {
		case "x-priority":
			if !q.kind.TakesConsumerArg(a.Key) {
				return 0, q.foreignArg(a.Key)
			}
			n, ok := amqp.Int(a.Value)
			if !ok {
				return 0, q.BadArg(a.Key, ": "+exchange.QuoteTerm("expected integer, got "+amqp.TypeName(a.Value)))
			}
			priority = int(max(min(n, math.MaxInt32), math.MinInt32))
		case consumerTimeoutArg:
			if !q.kind.TakesConsumerArg(a.Key) {
				return 0, q.foreignArg(a.Key)
			}
			if n, ok := amqp.Int(a.Value); !ok {
				return 0, q.BadArg(a.Key, ": "+exchange.QuoteTerm("expected integer, got "+amqp.TypeName(a.Value)))
			} else if n < 0 {
				return 0, q.BadArg(a.Key, fmt.Sprintf(": {value_negative,%d}", n))
			}
		case "x-stream-offset", "x-stream-filter", "x-stream-match-unfiltered", "x-stream-consumer":
			if !q.kind.TakesConsumerArg(a.Key) {
				return 0, q.foreignArg(a.Key)
			}
		}
	}
	return priority, nil
}

func (q *Queue) foreignArg(key string) *amqp.Error {
	return q.BadArg(key, fmt.Sprintf(" of queue type rabbit_%s_queue", q.def.Config.Type))
}

// BadArg returns the error for a bad consumer argument.
func (q *Queue) BadArg(key, why string) *amqp.Error {
	return amqp.ChannelError(amqp.PreconditionFailed, "invalid arg '%s' for queue '%s' in vhost '%s'%s",
		key, q.def.Name, q.vh.Name(), why)
}

// CheckGet refuses to poll a queue that cannot be polled.
func (q *Queue) CheckGet() *amqp.Error { return q.kind.CheckGet(q) }

// CheckPurge refuses to purge a queue that cannot be purged.
func (q *Queue) CheckPurge() *amqp.Error { return q.kind.CheckPurge(q) }
