package channel

import (
	"fmt"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
)

// A queue and the exchanges that delete themselves with its bindings are gone together,
// wherever the machine stops: nothing would delete those exchanges later.
func TestAutoDeleteExchangesAndCrash(t *testing.T) {
	const exchanges = 5000 // whose names fill more than one block of the log
	var ch *Channel
	left := 0
	crashesDuring(t, func(e *engine.Engine) {
		_, ch = open(t, e)
		declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true})
		left = len(e.Exchanges("/"))
		err := e.Edit(func(x *engine.Edit) error {
			for i := range exchanges {
				name := fmt.Sprint(strings.Repeat("x", 240), i)
				if _, err := x.DeclareExchange("/", topology.DeclareExchange{Name: name, Type: "fanout", Durable: true, AutoDelete: true}); err != nil {
					return err
				}
				if _, err := x.Bind("/", topology.Binding{Source: name, Dest: "q"}); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}, func(*engine.Engine) {
		must(t, ch.DeleteQueue(&wire.QueueDelete{Queue: "q"}, func(uint32) {}))
	}, func(e *engine.Engine, crash string, returned bool) {
		want := left
		if e.Queue("/", "q") != nil {
			want += exchanges
		}
		if n := len(e.Exchanges("/")); n != want || returned && n != left {
			t.Errorf("%s: %d exchanges are there, want %d", crash, n, want)
		}
	})
}
