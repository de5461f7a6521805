package mover

import (
	"errors"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"
)

// AutoDeletes reports whether a queue goes, with all its messages, when its last consumer leaves. Only a user with the
// permission to configure the queue can know that.
//
// AMQP only tells it in the refusal of a declaration, which names the first property that differs: durable, then
// auto_delete, then the arguments. This declaration is always refused, also if the queue has just been deleted, because
// there are no auto-delete quorum queues.
func AutoDeletes(open func() (*amqp.Channel, error), queue string) (is, known bool) {
	for _, durable := range []bool{true, false} {
		ch, err := open()
		if err != nil {
			break
		}
		_, err = ch.QueueDeclare(queue, durable, true, false, false, amqp.Table{"x-queue-type": "quorum"})
		ch.Close() // the server has closed it
		refusal, ok := errors.AsType[*amqp.Error](err)
		if !ok {
			break
		}
		property, differs := strings.CutPrefix(refusal.Reason, "PRECONDITION_FAILED - inequivalent arg ")
		if !differs {
			break
		}
		if !strings.HasPrefix(property, "'durable'") {
			return !strings.HasPrefix(property, "'auto_delete'"), true
		}
	}
	return false, false
}
