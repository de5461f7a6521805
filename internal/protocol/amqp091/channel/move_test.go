package channel

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// moved returns the headers of a moved message: others, and x-warren-move with the pairs.
func moved(others amqp.Table, pairs ...any) amqp.Table {
	return append(slices.Clone(others), amqp.Field{Key: message.MoveHeader, Value: append(amqp.Table{}, arguments(pairs...)...)})
}

// answer returns what a client hears about its one open publish, such as "NO_ROUTE ack".
func answer(t *testing.T, c *Conn) string {
	t.Helper()
	c.Flush()
	var heard []string
	for deadline := time.Now().Add(5 * time.Minute); time.Now().Before(deadline); runtime.Gosched() {
		for _, r := range drain(t, c) {
			switch m := r.method.(type) {
			case *wire.BasicReturn:
				heard = append(heard, m.ReplyText)
			case *wire.BasicAck:
				return strings.Join(append(heard, "ack"), " ")
			case *wire.BasicNack:
				return strings.Join(append(heard, "nack"), " ")
			}
		}
	}
	t.Fatalf("no confirm after %v", heard)
	return ""
}

// messagesIn returns the messages of a queue, and leaves them there.
func messagesIn(t *testing.T, e *engine.Engine, queue string) (list []*status.Browsed) {
	t.Helper()
	if _, _, err := e.Browse("/", queue, queues.BrowseStart, 8, func(m *status.Browsed) bool { list = append(list, m); return true }); err != nil {
		t.Fatal(err)
	}
	return list
}

// A mover hears a plain ack only if a queue has its copy. Any other publisher hears what RabbitMQ would say.
func TestMoverHearsWhetherItsCopyIsStored(t *testing.T) {
	twin := func(t *testing.T, ch *Channel, exchange string) {
		must(t, send(ch, publishing{exchange: exchange, key: "q", id: 9, priority: 1, persistent: true, headers: onlyOnce("a")}))
		ch.conn.Flush()
	}
	for _, c := range []struct {
		name            string
		exchange        string
		args            []any
		holds, deleted  bool // a message with the same value is there; the queue goes between routing and enqueue
		again           bool
		mover, ordinary string
		stored          int // after the move
	}{
		{name: "room", mover: "ack", ordinary: "ack", stored: 1},
		{name: "unroutable", exchange: "amq.direct", mover: "NO_ROUTE ack", ordinary: "ack"},
		{name: "deleted meanwhile", deleted: true, mover: "NO_ROUTE ack", ordinary: "ack"},
		{name: "full", args: []any{"x-max-length", 1, "x-overflow", "reject-publish"}, holds: true, mover: "nack", ordinary: "nack", stored: 1},
		{name: "full, and would dead-letter it", args: []any{"x-max-length", 1, "x-overflow", "reject-publish-dlx", "x-dead-letter-exchange", "amq.fanout"},
			holds: true, mover: "nack", ordinary: "nack", stored: 1},
		{name: "would drop its oldest", args: []any{"x-max-length", 1}, holds: true, mover: "nack", ordinary: "ack", stored: 1},
		{name: "keeps nothing", args: []any{"x-max-length", 0}, mover: "nack", ordinary: "ack"},
		{name: "expires at once", args: []any{"x-message-ttl", 0}, mover: "nack", ordinary: "ack"},
		{name: "too large for the queue", args: []any{"x-max-length-bytes", 10}, holds: true, mover: "nack", ordinary: "ack", stored: 1},
		{name: "first to be dropped", args: []any{"x-max-length", 1, "x-max-priority", 5}, holds: true, mover: "nack", ordinary: "ack", stored: 1},
		{name: "duplicate in the queue", args: []any{"x-message-deduplication", true}, holds: true, mover: "DUPLICATE ack", ordinary: "ack", stored: 1},
		{name: "again in the queue", args: []any{"x-message-deduplication", true}, holds: true, again: true, mover: "ack", ordinary: "ack", stored: 2},
		{name: "duplicate in the exchange", exchange: "once", holds: true, mover: "DUPLICATE ack", ordinary: "ack", stored: 1},
		{name: "again in the exchange", exchange: "once", holds: true, again: true, mover: "ack", ordinary: "ack", stored: 2},
	} {
		for _, bytes := range []int{100, largeBytes} {
			for _, moves := range []bool{true, false} {
				t.Run(fmt.Sprint(c.name, " ", bytes, " ", moves), func(t *testing.T) {
					e := newTestEngine(t, durableConfig(vfs.NewMem(), newHandClock()))
					_, ch := open(t, e)
					declare(t, ch, &wire.QueueDeclare{Queue: "dead"})
					must(t, ch.BindQueue(&wire.QueueBind{Queue: "dead", Exchange: "amq.fanout"}))
					declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments(c.args...)})
					if c.exchange == "once" {
						declareOnce(t, ch)
					}
					if c.holds {
						twin(t, ch, c.exchange)
					}
					p, want := publishing{exchange: c.exchange, key: "q", id: 1, priority: 5, bodyBytes: bytes, persistent: true, headers: onlyOnce("a")}, c.ordinary
					if moves {
						p.headers, want = moved(p.headers, "exchange", "amq.fanout", "routing-key", "k", "again", c.again), c.mover
					}
					conn, pub := open(t, e)
					must(t, pub.SelectConfirm())
					must(t, send(pub, p))
					if c.deleted {
						must(t, ch.DeleteQueue(&wire.QueueDelete{Queue: "q", IfEmpty: true}, func(uint32) {}))
					}
					if got := answer(t, conn); got != want {
						t.Errorf("the publisher hears %q, want %q", got, want)
					}
					if !moves {
						return
					}
					sameIDs(t, "dead letters", idsIn(t, e, "dead"))
					if !c.deleted && len(idsIn(t, e, "q")) != c.stored {
						t.Errorf("the queue has not %d messages", c.stored)
					}
				})
			}
		}
	}
}

// The consumer of a moved message sees the route and the properties that it had. CC and BCC make no more copies.
func TestMovedMessageIsTheSame(t *testing.T) {
	headers := amqp.Table{{Key: "z", Value: int8(0)}, {Key: "CC", Value: amqp.Array{"other"}}, {Key: "a", Value: int64(1) << 60}}
	for _, inTx := range []bool{false, true} {
		e := newTestEngine(t, engine.Config{})
		c, ch := open(t, e)
		declare(t, ch, &wire.QueueDeclare{Queue: "q"})
		declare(t, ch, &wire.QueueDeclare{Queue: "other"})
		if inTx {
			must(t, ch.SelectTx())
		}
		hidden := append(moved(headers, "exchange", "gone", "routing-key", "k"), amqp.Field{Key: "BCC", Value: amqp.Array{"other"}})
		must(t, send(ch, publishing{key: "q", id: 1, headers: moved(hidden)})) // the header twice
		must(t, send(ch, publishing{key: "q", id: 2, headers: moved(nil, "no-headers", true)}))
		must(t, send(ch, publishing{key: "q", id: 3, headers: moved(nil)}))
		must(t, send(ch, publishing{key: "nowhere", id: 4, headers: moved(nil)}))
		if inTx {
			must(t, ch.CommitTx(func() {}))
		}
		c.Flush()
		if heard := drain(t, c); len(heard) != 1 || heard[0].id != 4 {
			t.Errorf("returned: %v", heard)
		}
		var got []string
		for _, m := range messagesIn(t, e, "q") {
			got = append(got, fmt.Sprintf("%s/%s %v %#v", m.Exchange, m.Key, m.Properties.Flags&amqp.FlagHeaders != 0, append(amqp.Table{}, m.Properties.Headers...)))
		}
		if want := []string{fmt.Sprintf("gone/k true %#v", headers), "/q false amqp.Table{}", "/q true amqp.Table{}"}; !slices.Equal(got, want) {
			t.Errorf("got %q\nwant %q", got, want)
		}
		sameIDs(t, "by CC and BCC", idsIn(t, e, "other"))
	}
}

// A message that was waiting goes on waiting, whether or not it could be routed now. It goes nowhere else.
func TestMovedMessageGoesOnWaiting(t *testing.T) {
	e := newTestEngine(t, engine.Config{Clock: newHandClock()})
	c, ch := open(t, e)
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "later", Type: "x-delayed-message", Arguments: arguments("x-delayed-type", "direct")}))
	declare(t, ch, &wire.QueueDeclare{Queue: "q"})
	must(t, ch.BindQueue(&wire.QueueBind{Queue: "q", Exchange: "amq.fanout"}))
	must(t, ch.SelectConfirm())
	for exchange, want := range map[string]string{"later": "ack", "amq.fanout": "NO_ROUTE ack"} {
		must(t, send(ch, publishing{exchange: exchange, id: 1, mandatory: true, headers: moved(nil, "delay", 1000)}))
		if got := answer(t, c); got != want {
			t.Errorf("%s: the publisher hears %q, want %q", exchange, got, want)
		}
	}
	sameIDs(t, "at once", idsIn(t, e, "q"))
}

func TestInvalidMoveHeader(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	for _, headers := range []amqp.Table{
		arguments(message.MoveHeader, true), moved(nil, "again", "true"), moved(nil, "exchange", "x"), moved(nil, "routing-key", "k"),
		moved(nil, "exchange", 1, "routing-key", "k"), moved(nil, "exchange", "x", "routing-key", strings.Repeat("k", 256)), moved(nil, "delay", 0),
	} {
		_, ch := open(t, e)
		if err := send(ch, publishing{key: "q", headers: headers}); err == nil || err.Code != amqp.PreconditionFailed {
			t.Errorf("%v: %v", headers, err)
		}
	}
}

// The header gives a user nothing that the user could not publish without it.
func TestMoveNeedsTheRightsOfAPublish(t *testing.T) {
	e, c := limited(t, catalog.Permission{Write: `^amq\.(default|topic|fanout)$`})
	change(t, e, put(catalog.TopicPermission{Write: "^mine$"}.Entry("/", "anna", "amq.topic")))
	ch := c.OpenChannel(1)
	shown := func(exchange, key string) amqp.Table { return moved(nil, "exchange", exchange, "routing-key", key) }
	must(t, send(ch, publishing{key: "q", headers: shown("amq.topic", "mine")}))
	for what, p := range map[string]publishing{
		"the exchange that is shown":  {key: "q", headers: shown("amq.direct", "k")},
		"one that does not exist":     {key: "q", headers: shown("gone", "k")},
		"the topic that is shown":     {key: "q", headers: shown("amq.topic", "theirs")},
		"the exchange of the publish": {exchange: "amq.direct", headers: shown("amq.fanout", "k")},
		"the topic of the publish":    {exchange: "amq.topic", key: "theirs", headers: shown("amq.topic", "mine")},
		"a key for its dead letter":   {exchange: "amq.topic", key: "mine", headers: shown("amq.fanout", "theirs")},
		"CC for its dead letter":      {exchange: "amq.topic", key: "mine", headers: moved(arguments("CC", amqp.Array{"theirs"}))},
	} {
		refused(t, what, send(ch, p))
	}
	asBob := func(headers amqp.Table) *amqp.Error {
		props := amqp.Properties{Flags: amqp.FlagUserID | amqp.FlagHeaders, UserID: "bob", Headers: headers}
		return publishRecord(ch, message.Build(nil, "", "q", props.AppendTo(nil), nil, 0), false)
	}
	if asBob(moved(nil)) == nil {
		t.Error("anna keeps the user_id of another")
	}
	change(t, e, put(catalog.User{Hashing: catalog.SHA256, Tags: []string{"administrator"}}.Entry("anna")))
	must(t, asBob(moved(nil)))
	if asBob(nil) == nil {
		t.Error("an administrator publishes as another without moving")
	}
}
