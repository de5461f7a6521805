package stomp

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine"
)

// kind is the kind of a destination.
type kind uint8

const (
	ownQueue      kind = iota // /queue/Q, or Q alone: declared when it is used
	existingQueue             // /amq/queue/Q and /reply-queue/Q
	topic                     // /topic/KEY
	toExchange                // /exchange/X and /exchange/X/KEY
)

const (
	tempPrefix   = "/temp-queue/"
	replyPrefix  = "/reply-queue/"
	maxNameBytes = 255
)

func prefixes() [6]string {
	return [...]string{"/temp-queue", "/exchange", "/topic", "/queue", "/amq/queue", replyPrefix}
}

// destination is where a message is published. A queue is the default exchange with the queue's name as the key.
type destination struct {
	kind          kind
	exchange, key string
}

func (d destination) isQueue() bool { return d.kind == ownQueue || d.kind == existingQueue }

func parseDestination(text, command, topicExchange string) (d destination, err *failure) {
	const invalid = "Invalid destination"
	parts := func(prefix, what string, most int) (first, second string) {
		rest := text[len(prefix):]
		all := strings.SplitN(rest, "/", 4)
		if len(all) < 2 || len(all) > most+1 || all[0] != "" || all[1] == "" {
			err = refuse(invalid, "'%s' is not a valid %s destination\n", rest, what)
			return "", ""
		}
		all = append(all, "")
		return strings.ReplaceAll(all[1], "%2F", "/"), strings.ReplaceAll(all[2], "%2F", "/")
	}
	switch {
	case text == "":
		err = refuse(invalid, "Destination cannot be blank")
	case text[0] != '/':
		d.key = strings.ReplaceAll(text, "%2F", "/")
	case strings.HasPrefix(text, "/queue"):
		d.key, _ = parts("/queue", "queue", 1)
	case strings.HasPrefix(text, "/amq/queue"):
		d.kind = existingQueue
		d.key, _ = parts("/amq/queue", "amqqueue", 1)
	case strings.HasPrefix(text, replyPrefix) && text != replyPrefix:
		d.kind, d.key = existingQueue, text[len(replyPrefix):]
	case strings.HasPrefix(text, "/topic"):
		d.kind, d.exchange = topic, topicExchange
		d.key, _ = parts("/topic", "topic", 1)
	case strings.HasPrefix(text, "/exchange"):
		d.kind = toExchange
		d.exchange, d.key = parts("/exchange", "exchange", 2)
	case strings.HasPrefix(text, "/temp-queue"):
		err = refuse(invalid, "'%s' is not a valid destination for '%s'\n", text, command)
	default:
		all := prefixes()
		err = refuse("Unknown destination", "'%s' is not a valid destination.\nValid destination types are: %s.\n", text, strings.Join(all[:], ", "))
	}
	if err == nil && (!validName(d.exchange) || !validName(d.key)) {
		err = refuse(invalid, "Names and keys have at most %d bytes, and no line ends\n", maxNameBytes)
	}
	return d, err
}

// validName refuses line ends, because the engine drops them from some names and not from others.
func validName(name string) bool {
	return len(name) <= maxNameBytes && !strings.ContainsAny(name, "\r\n")
}

// appendDestination appends the header that says where a message was published.
func appendDestination(dst, exchange, key []byte, topicExchange string) []byte {
	switch string(exchange) {
	case "":
		dst = append(dst, "destination:/queue/"...)
	case topicExchange:
		dst = append(dst, "destination:/topic/"...)
	default:
		if dst = appendPercentEncoded(append(dst, "destination:/exchange/"...), exchange); len(key) > 0 {
			dst = append(dst, '/')
		}
	}
	return append(appendPercentEncoded(dst, key), '\n')
}

func appendPercentEncoded(dst, name []byte) []byte {
	const hex = "0123456789ABCDEF"
	for i, b := range name {
		if b == '/' || b == '%' || b <= ' ' || b >= 0x7f {
			dst = append(dst, '%', hex[b>>4], hex[b&15])
		} else {
			dst = appendEscaped(dst, name[i:i+1])
		}
	}
	return dst
}

// declaration returns the queue that a frame asks for. A subscription to a topic or an exchange gets one of its own.
func declaration(f *frame, d destination) (q topology.DeclareQueue, err *failure) {
	q.Name, q.Durable = d.key, d.kind == ownQueue
	if string(f.command) == "SUBSCRIBE" { // in SEND, persistent is about the message
		q.Durable = f.flag("persistent", q.Durable)
	}
	q.Durable = f.flag("durable", q.Durable)
	q.Exclusive = f.flag("exclusive", !q.Durable || d.kind == toExchange)
	q.AutoDelete = f.flag("auto-delete", !q.Durable || d.kind != ownQueue)
	if d.kind != ownQueue {
		id, hasID := f.get("id")
		switch name, named := f.get("x-queue-name"); {
		case q.Durable && !hasID && d.kind == topic:
			return q, refuse("Missing Header", "Header 'id' is required for durable subscriptions")
		case named && (len(name) == 0 || !validName(string(name))):
			return q, invalidHeader("x-queue-name", name, "the name of a queue")
		case named:
			q.Name = string(name)
		case q.Durable && hasID:
			q.Name = durableName(d.key, string(id))
		default:
			q.Name = engine.ServerName(subscriptionPrefix)
		}
	}
	for _, h := range f.headers {
		switch name := string(h.name); name {
		case "x-dead-letter-exchange", "x-dead-letter-routing-key", "x-max-age", "x-overflow", "x-queue-type":
			q.Args = append(q.Args, amqp.Field{Key: name, Value: string(h.value)})
		case "x-expires", "x-message-ttl", "x-max-length", "x-max-length-bytes", "x-max-priority", "x-stream-max-segment-size-bytes", "x-stream-filter-size-bytes":
			n, wrong := strconv.ParseInt(strings.TrimSpace(string(h.value)), 10, 64)
			if wrong != nil {
				return q, invalidHeader(name, h.value, "an integer")
			}
			q.Args = append(q.Args, amqp.Field{Key: name, Value: n})
		}
	}
	return q, nil
}

const subscriptionPrefix = "stomp-subscription-"

// durableName is the name that RabbitMQ gives the queue, so that a client finds it again after a migration: the MD5 sum
// of a pair of strings in Erlang's external term format.
func durableName(key, id string) string {
	term := []byte{131, 'h', 2}
	for _, s := range []string{key, id} {
		if s == "" {
			term = append(term, 'j')
		} else {
			term = append(binary.BigEndian.AppendUint16(append(term, 'k'), uint16(len(s))), s...)
		}
	}
	sum := md5.Sum(term)
	return subscriptionPrefix + base64.RawURLEncoding.EncodeToString(sum[:])
}
