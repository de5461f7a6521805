package topology

import (
	"fmt"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// An exchange that delays messages has a queue of its own in which they wait. The engine adds
// the queue when the first message has to wait. It is durable if the exchange is, exists as
// long as the exchange, and appears in lists like other queues. Clients cannot use it, but the
// management API can.

const (
	// delayPrefix and the name of the exchange form the name of its queue. No client can
	// declare such a queue, because the prefix is reserved.
	delayPrefix = "amq.delayed."
	// defaultInQueue stands for the default exchange in the name of its queue.
	defaultInQueue = "amq.default"
	// maxNameBytes is the longest name in AMQP.
	maxNameBytes = 255
)

// Delays reports whether messages can wait in the exchange, because of its type, its arguments or
// its policy. The caller must hold the virtual host's lock, at least for reading.
func (x *Exchange) Delays() bool { return x.delays }

// DelaysIn returns the name of the queue in which the exchange's messages wait. The queue exists
// once a message has had to wait.
func (x *Exchange) DelaysIn() string {
	if x.Name == "" {
		return delayPrefix + defaultInQueue
	}
	return delayPrefix + x.Name
}

// checkDelays returns a 406 if the exchange cannot delay messages, because the name of its queue
// would be too long.
func (x *Exchange) checkDelays() *amqp.Error {
	if len(x.DelaysIn()) > maxNameBytes {
		return precondition(fmt.Sprintf("the name of an exchange that delays messages has at most %d bytes", maxNameBytes-len(delayPrefix)))
	}
	return nil
}

// AddDelayQueue adds the queue of an exchange that delays messages and has none yet. The error is a
// 406.
func (v *VHost) AddDelayQueue(x *Exchange, id uint64) (*Queue, *amqp.Error) {
	if err := x.checkDelays(); err != nil {
		return nil, err
	}
	args := amqp.Table{{Key: typeArg, Value: Classic.String()}}
	q := &Queue{ID: id, Name: x.DelaysIn(), Durable: x.Durable, Args: args, Config: parseConfig(args)}
	q.delaysFor()
	v.addQueue(q)
	return q, nil
}

// delaysFor makes q the queue of an exchange if it has the name of one. When the delay of a message
// is over, it leaves q like a dead letter, and stays in q until all its target queues have it.
func (q *Queue) delaysFor() {
	name, ok := strings.CutPrefix(q.Name, delayPrefix)
	if !ok {
		return
	}
	if name == defaultInQueue {
		name = ""
	}
	q.Delaying, q.Delays = true, name
	q.Config.HasDLX, q.Config.AtLeastOnce, q.Config.ByDeadline = true, true, true
}

// CheckUse returns a 403 if clients cannot use the queue because it holds an exchange's
// delayed messages.
func (v *VHost) CheckUse(q *Queue) *amqp.Error {
	if !q.Delaying {
		return nil
	}
	return amqp.ChannelError(amqp.AccessRefused, "%s holds what exchange '%s' delays, and clients cannot use it",
		v.describeQueue(q.Name), q.Delays)
}
