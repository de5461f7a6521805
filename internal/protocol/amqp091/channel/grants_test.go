package channel

import (
	"testing"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/server/delivery"
)

// asked are grants like those of a server that is asked each time. It is down at first.
type asked struct {
	up    bool
	waits rights.Waits
	early func() // called while a question is open
}

func (a *asked) In(_ string, waits rights.Waits) rights.Access {
	a.waits = waits
	return a
}

func (a *asked) Allows(rights.Permission, exchange.DestKind, string) bool {
	defer a.waits()()
	a.early()
	return a.up
}

func (a *asked) AllowsTopic(rights.Permission, string, string) bool { return a.up }
func (a *asked) Impersonates() bool                                 { return false }

// A server that gives no answer, or refuses, is asked again for the next message. What was published
// before the question does not wait for the answer.
func TestPublishingWhereAServerDecides(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	_, admin := open(t, e)
	declare(t, admin, &wire.QueueDeclare{Queue: "q"})
	arrived := func() int { return e.Queue("/", "q").Status().Ready }
	server := &asked{early: func() {}}
	c, err := Open(e, "/", delivery.Info{User: "anna", Grants: server, FrameMax: 131072})
	must(t, err)
	defer c.Close()
	ch := c.OpenChannel(1)
	for _, to := range []publishing{{key: "q", id: 1}, {exchange: "amq.topic", key: "a", id: 1}} {
		refused(t, "while the server is down", send(ch, to))
		server.up = true
		must(t, send(ch, to))
		server.up = false
		must(t, send(ch, to)) // what is allowed is remembered
	}
	before := -1
	server.early = func() { before = arrived() }
	refused(t, "another exchange", send(ch, publishing{exchange: "amq.fanout", id: 1}))
	if before != 2 {
		t.Errorf("%d messages had arrived when the server was asked, want 2", before)
	}
}

// noTopics are grants for everything except the keys of topic exchanges.
type noTopics struct{}

func (noTopics) In(string, rights.Waits) rights.Access                    { return noTopics{} }
func (noTopics) Allows(rights.Permission, exchange.DestKind, string) bool { return true }
func (noTopics) AllowsTopic(rights.Permission, string, string) bool       { return false }
func (noTopics) Impersonates() bool                                       { return false }

// A message with a delay needs the same rights as others.
func TestDelayNeedsRightsFromAServer(t *testing.T) {
	e := newTestEngine(t, engine.Config{})
	_, admin := open(t, e)
	must(t, admin.DeclareExchange(&wire.ExchangeDeclare{Exchange: "x", Type: "x-delayed-message", Arguments: arguments("x-delayed-type", "topic")}))
	later := publishing{exchange: "x", key: "a", id: 1, headers: amqp.Table{{Key: "x-delay", Value: int32(1000)}}}
	must(t, send(admin, later)) // the first one makes the queue
	c, err := Open(e, "/", delivery.Info{User: "anna", Grants: noTopics{}, FrameMax: 131072})
	must(t, err)
	defer c.Close()
	refused(t, "a delayed message", send(c.OpenChannel(1), later))
}
