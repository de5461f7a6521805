package transfer

import (
	"errors"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/amqpconv"
	"github.com/warrenmq/warren/internal/client/mover"
	fields "github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
)

// privateQueue is where the messages of a source exchange wait. It exists as long as its connection, so a shovel
// keeps that through everything but its own end.
type privateQueue struct {
	*link
	name string // "" until it is declared
}

// bind declares the queue unless it exists, and binds it.
func (q *privateQueue) bind(e *shovel.End) error {
	if q.name != "" {
		if _, err := declare(q.Connection, q.name, &shovel.End{Predeclared: true}); notFound(err) {
			q.name = "" // somebody has deleted it
		}
	}
	ch, err := q.Channel()
	if err != nil {
		return err
	}
	defer ch.Close()
	if q.name == "" {
		declared, err := ch.QueueDeclare("", false, false, true, false, amqpconv.ClientTable(e.QueueArgs))
		if err != nil {
			return err
		}
		q.name = declared.Name
	}
	return ch.QueueBind(q.name, e.Key, e.Exchange, false, nil)
}

func notFound(err error) bool {
	var said *amqp.Error
	return errors.As(err, &said) && said.Code == amqp.NotFound
}

// declare creates a queue unless it exists with whatever arguments, and returns how many messages are ready.
func declare(conn *amqp.Connection, queue string, e *shovel.End) (ready int, err error) {
	for _, create := range []bool{false, true} {
		ch, cerr := conn.Channel()
		if cerr != nil {
			return 0, cerr
		}
		var q amqp.Queue
		if create {
			q, err = ch.QueueDeclare(queue, true, false, false, false, amqpconv.ClientTable(e.QueueArgs))
		} else {
			q, err = ch.QueueDeclarePassive(queue, true, false, false, false, nil)
		}
		ch.Close() // after an error, it is closed already
		if e.Predeclared || !notFound(err) {
			return q.Messages, err
		}
	}
	return 0, err
}

// copyOf returns a message as the target gets it.
func (w *worker) copyOf(d *amqp.Delivery, from, to string) mover.Copy {
	e, own := &w.spec.Target, mover.Route{Exchange: d.Exchange, Key: d.RoutingKey}
	c := mover.Copy{To: own, ByCC: e.Queue == "", DropHead: true, Message: mover.Message(d)}
	// A dead letter has passed deduplication before it died. If the shovel takes it back, its twin is itself.
	c.Again = d.Headers["x-death"] != nil || d.Headers[deadletter.HeaderReason] != nil
	if e.HasExchange {
		c.To.Exchange = e.Exchange
	}
	if e.HasKey {
		c.To.Key = e.Key
	}
	if e.Queue != "" {
		c.To = mover.Route{Key: e.Queue}
		if !w.spec.KeepRoute {
			own = c.To
		}
		c.Seen = &own
	}
	m := &c.Message
	for _, f := range w.spec.Properties {
		replace(m, f.Key, f.Value)
	}
	if m.Headers == nil && (w.spec.ForwardHeaders || w.spec.TimestampHeader) {
		m.Headers = amqp.Table{}
	}
	if w.spec.ForwardHeaders {
		m.Headers["x-shovelled"] = append([]any{w.shovelled(from, to)}, list(m.Headers["x-shovelled"])...)
	}
	if w.spec.TimestampHeader {
		m.Headers["x-shovelled-timestamp"] = w.host.Now().Unix()
	}
	return c
}

func list(v any) []any {
	l, _ := v.([]any)
	return l
}

// shovelled says which way a message has come.
func (w *worker) shovelled(from, to string) amqp.Table {
	t := amqp.Table{"shovelled-by": w.host.Node, "shovel-type": "dynamic", "shovel-name": w.entry.Name, "shovel-vhost": w.entry.VHost,
		"src-uri": shovel.Redact(from), "dest-uri": shovel.Redact(to)}
	for key, v := range map[string]string{"src-queue": w.spec.Source.Queue, "src-exchange": w.spec.Source.Exchange, "src-exchange-key": w.spec.Source.Key,
		"dest-queue": w.spec.Target.Queue, "dest-exchange": w.spec.Target.Exchange, "dest-exchange-key": w.spec.Target.Key} {
		if v != "" {
			t[key] = v
		}
	}
	return t
}

// replace sets a property, to a value that shovel.Parse has checked.
func replace(m *amqp.Publishing, key string, value any) {
	text, _ := value.(string)
	number, _ := value.(int64)
	exact := mover.ExactOf(m.Headers)
	var flag uint16 // makes the property present even if its value is empty or 0
	switch key {
	case "content_type":
		m.ContentType, flag = text, fields.FlagContentType
	case "content_encoding":
		m.ContentEncoding, flag = text, fields.FlagContentEncoding
	case "headers":
		m.Headers, exact.Fields = amqpconv.ClientTable(value.(fields.Table)), nil
	case "delivery_mode":
		m.DeliveryMode = uint8(number)
	case "priority":
		m.Priority, flag = uint8(number), fields.FlagPriority
	case "correlation_id":
		m.CorrelationId, flag = text, fields.FlagCorrelationID
	case "reply_to":
		m.ReplyTo, flag = text, fields.FlagReplyTo
	case "expiration": // brokers refuse an empty one, so that stands for none; likewise the user-id
		m.Expiration = text
	case "message_id":
		m.MessageId, flag = text, fields.FlagMessageID
	case "timestamp":
		m.Timestamp = time.Unix(number, 0)
	case "type":
		m.Type, flag = text, fields.FlagType
	case "user_id":
		m.UserId = text
	case "app_id":
		m.AppId, flag = text, fields.FlagAppID
	case "cluster_id":
		exact.ClusterID, flag = text, fields.FlagClusterID
	}
	exact.Flags |= flag
	exact.Put(m)
}
