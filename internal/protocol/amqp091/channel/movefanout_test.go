package channel

import (
	"testing"

	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
)

// A moved copy goes to two queues, and one of them would drop its oldest message for it. If that queue is only full, the
// original has to stay. If the copy will never fit, the queue counts it as dropped and does not hold up the other.
func TestMoveToSeveralQueuesOfWhichOneHasNoRoom(t *testing.T) {
	for _, c := range []struct {
		name    string
		args    []any
		hears   string
		dropped uint64
	}{
		{"full", []any{"x-max-length", 1}, "nack", 0},
		{"too large", []any{"x-max-length-bytes", 50}, "ack", 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			e := newTestEngine(t, engine.Config{})
			conn, ch := open(t, e)
			declare(t, ch, &wire.QueueDeclare{Queue: "roomy"})
			declare(t, ch, &wire.QueueDeclare{Queue: "tight", Arguments: arguments(c.args...)})
			for _, q := range []string{"roomy", "tight"} {
				must(t, ch.BindQueue(&wire.QueueBind{Queue: q, Exchange: "amq.fanout"}))
			}
			must(t, send(ch, publishing{key: "tight", id: 1, bodyBytes: 20}))
			conn.Flush()

			must(t, ch.SelectConfirm())
			must(t, send(ch, publishing{exchange: "amq.fanout", id: 2, bodyBytes: 100, headers: moved(nil)}))
			if got := answer(t, conn); got != c.hears {
				t.Errorf("the mover hears %q, want %q", got, c.hears)
			}
			sameIDs(t, "the tight queue", idsIn(t, e, "tight"), 1)
			if got := e.Queue("/", "tight").Status().Dropped; got != c.dropped {
				t.Errorf("it counts %d as dropped, want %d", got, c.dropped)
			}
		})
	}
}
