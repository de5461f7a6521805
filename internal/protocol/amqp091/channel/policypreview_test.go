package channel

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/policy"
)

// A preview changes nothing, and what it foretells happens when the policy is then set.
func TestPreviewPolicies(t *testing.T) {
	clock := newHandClock()
	e := newTestEngine(t, engine.Config{Clock: clock})
	c, ch := open(t, e)
	for name, args := range map[string]amqp.Table{
		"a.plain": nil, "a.dlx": arguments("x-dead-letter-exchange", "amq.fanout"), "a.short": arguments("x-max-length", 2),
		"a.quorum": arguments("x-queue-type", "quorum"), "other": nil,
	} {
		declare(t, ch, &wire.QueueDeclare{Queue: name, Durable: true, Arguments: args})
		for id := range uint64(10) {
			must(t, send(ch, publishing{key: name, id: id + 1, bodyBytes: 100}))
		}
	}
	must(t, ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "a.x", Type: "fanout"}))
	c.Flush()
	ready := func(name string) int { return e.Queue("/", name).Status().Ready }

	for _, step := range []struct {
		definition amqp.Table
		want       string
	}{
		{arguments("max-length", int64(5)), `
a.dlx: x-max-length <nil> to 5, 5 dropped with 500 bytes, dead-lettered
a.plain: x-max-length <nil> to 5, 5 dropped with 500 bytes
a.quorum: x-max-length <nil> to 5, 5 dropped with 500 bytes
a.short:
a.x:`},
		{arguments("max-length-bytes", int64(250), "overflow", "reject-publish"), `
a.dlx: x-max-length 5 to <nil>, x-max-length-bytes <nil> to 250, x-overflow <nil> to reject-publish, 3 dropped with 300 bytes, dead-lettered
a.plain: x-max-length 5 to <nil>, x-max-length-bytes <nil> to 250, x-overflow <nil> to reject-publish, 3 dropped with 300 bytes
a.quorum: x-max-length 5 to <nil>, x-max-length-bytes <nil> to 250, x-overflow <nil> to reject-publish
a.short: x-max-length-bytes <nil> to 250, x-overflow <nil> to reject-publish`},
		{arguments("alternate-exchange", "amq.fanout", "expires", int64(1000)), `
a.dlx: x-expires <nil> to 1000, x-max-length-bytes 250 to <nil>, x-overflow reject-publish to <nil>, expires with 2
a.plain: x-expires <nil> to 1000, x-max-length-bytes 250 to <nil>, x-overflow reject-publish to <nil>, expires with 2
a.quorum: x-expires <nil> to 1000, x-max-length-bytes 250 to <nil>, x-overflow reject-publish to <nil>, expires with 5
a.short: x-expires <nil> to 1000, x-max-length-bytes 250 to <nil>, x-overflow reject-publish to <nil>, expires with 2
a.x: alternate-exchange <nil> to amq.fanout`},
	} {
		p := catalog.Policy{Pattern: `^a\.`, ApplyTo: "all", Definition: step.definition}
		change := catalog.Change{Entry: p.Entry(catalog.Policies, "/", "p")}
		clock.advance(2 * time.Second)
		before := map[string]int{}
		for _, name := range []string{"a.plain", "a.dlx", "a.short", "a.quorum", "other"} {
			before[name] = ready(name)
		}
		effects, err := e.PreviewPolicies("/", change)
		if err != nil {
			t.Fatal(err)
		}
		if got := effectsText(effects); got != step.want {
			t.Errorf("%v:%s\nwant%s", step.definition, got, step.want)
		}
		for name, n := range before {
			if now := ready(name); now != n {
				t.Fatalf("%s had %d messages and has %d after a preview", name, n, now)
			}
		}
		if err := e.ChangeCatalog(change); err != nil {
			t.Fatal(err)
		}
		clock.advance(time.Second + time.Millisecond) // a new expires begins now
		for _, q := range effects.Queues {
			switch after := e.Queue("/", q.Name); {
			case q.Expires != (after == nil):
				t.Errorf("%s: there %t, foretold to expire %t", q.Name, after != nil, q.Expires)
			case after != nil && ready(q.Name) != before[q.Name]-q.Dropped:
				t.Errorf("%s had %d messages and has %d, %d were foretold to go", q.Name, before[q.Name], ready(q.Name), q.Dropped)
			}
		}
	}
	if _, err := e.PreviewPolicies("nowhere", catalog.Change{Entry: catalog.Policy{}.Entry(catalog.Policies, "nowhere", "p")}); err == nil {
		t.Error("no error for a virtual host that is not there")
	}
}

func effectsText(effects policy.Effects) string {
	var b strings.Builder
	line := func(name string, settings []policy.Setting, more ...string) {
		parts := []string{}
		for _, s := range settings {
			parts = append(parts, fmt.Sprintf("%s %v to %v", s.Name, s.Before, s.After))
		}
		fmt.Fprint(&b, strings.TrimRight("\n"+name+": "+strings.Join(append(parts, more...), ", "), " "))
	}
	for _, q := range effects.Queues {
		var more []string
		if q.Dropped > 0 {
			more = append(more, fmt.Sprintf("%d dropped with %d bytes", q.Dropped, q.DroppedBytes))
		}
		if q.DeadLettered {
			more = append(more, "dead-lettered")
		}
		if q.Expires {
			more = append(more, fmt.Sprintf("expires with %d", q.Lost))
		}
		line(q.Name, q.Settings, more...)
	}
	for _, x := range effects.Exchanges {
		line(x.Name, x.Settings)
	}
	return b.String()
}
