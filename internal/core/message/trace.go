package message

import "github.com/warrenmq/warren/internal/core/amqp"

// TraceExchange receives the copies that a virtual host's firehose makes.
const TraceExchange = "amq.rabbitmq.trace"

// Trace describes what happened to a message, for its copy in the firehose.
type Trace struct {
	Node, VHost, Connection string
	Channel                 uint16
	User                    string
	Keys                    []string // result of Record.Keys for the original, before the BCC header was removed
}

// Published returns the firehose's copy of a message that was published and routed to the
// named queues.
func (t Trace) Published(r Record, queues []string) (Record, error) {
	return t.copyOf(r, "publish."+string(r.Exchange()), amqp.Field{Key: "routed_queues", Value: amqp.TextArray(queues)})
}

// Delivered returns the firehose's copy of a message that a client received from a queue.
func (t Trace) Delivered(r Record, queue string, redelivered bool) (Record, error) {
	return t.copyOf(r, "deliver."+queue, amqp.Field{Key: "redelivered", Value: int32(bit(redelivered))})
}

// Keys returns the record's routing key and those in its CC and BCC headers.
func (r Record) Keys() []string {
	keys := []string{string(r.Key())}
	if props, err := amqp.ScanProps(r.Props()); err == nil {
		if headers, ok := props.Headers(); ok {
			keys, _, _ = ExtraKeys(keys, headers)
		}
	}
	return keys
}

// copyOf returns a copy with the original's body. The original's properties are in a
// header.
func (t Trace) copyOf(r Record, key string, last amqp.Field) (Record, error) {
	p, err := r.Properties()
	if err != nil {
		return nil, err
	}
	if len(key) > maxKeyBytes {
		key = key[:maxKeyBytes]
	}
	return r.Rewrite(nil, TraceExchange, key, &amqp.Properties{Flags: amqp.FlagHeaders, Headers: amqp.Table{
		{Key: "exchange_name", Value: string(r.Exchange())},
		{Key: "routing_keys", Value: amqp.TextArray(t.Keys)},
		{Key: "properties", Value: propertyTable(&p)},
		{Key: "node", Value: t.Node},
		{Key: "vhost", Value: t.VHost},
		{Key: "connection", Value: t.Connection},
		{Key: "channel", Value: int32(t.Channel)},
		{Key: "user", Value: t.User},
		last,
	}}), nil
}

// maxKeyBytes is the longest routing key that the protocol allows.
const maxKeyBytes = 255

// propertyTable writes properties as RabbitMQ does: all numbers, even the timestamp, are
// signed 32-bit integers. It leaves out the BCC header.
func propertyTable(p *amqp.Properties) (t amqp.Table) {
	put := func(flag uint16, name string, value any) {
		if p.Flags&flag != 0 {
			t = append(t, amqp.Field{Key: name, Value: value})
		}
	}
	put(amqp.FlagContentType, "content_type", p.ContentType)
	put(amqp.FlagContentEncoding, "content_encoding", p.ContentEncoding)
	put(amqp.FlagHeaders, "headers", p.Headers.Delete("BCC"))
	put(amqp.FlagDeliveryMode, "delivery_mode", int32(p.DeliveryMode))
	put(amqp.FlagPriority, "priority", int32(p.Priority))
	put(amqp.FlagCorrelationID, "correlation_id", p.CorrelationID)
	put(amqp.FlagReplyTo, "reply_to", p.ReplyTo)
	put(amqp.FlagExpiration, "expiration", p.Expiration)
	put(amqp.FlagMessageID, "message_id", p.MessageID)
	put(amqp.FlagTimestamp, "timestamp", int32(p.Timestamp))
	put(amqp.FlagType, "type", p.Type)
	put(amqp.FlagUserID, "user_id", p.UserID)
	put(amqp.FlagAppID, "app_id", p.AppID)
	put(amqp.FlagClusterID, "cluster_id", p.ClusterID)
	return t
}
