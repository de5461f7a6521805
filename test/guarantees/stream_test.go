package guarantees

import (
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
)

// Guarantee: reading a stream neither repeats nor skips a message, although its connection is cut again and
// again, and the broker is killed once.
func (p *peer) streamIsReadInOrder(t *testing.T) {
	c, s := p.open(t, reliable.Config{})
	audit := reliable.Stream{Name: p.queue(t, "stream").Name}
	pub := toolkittest.Publisher[order](t, c, reliable.ToStream(audit))
	publishAll(t, pub, p.size)
	if err := pub.Close(within(t, patience)); err != nil {
		t.Fatal(err)
	}
	if p.script != "" && strings.HasPrefix(c.Health().Server, "RabbitMQ") { // for the reason, see declare
		if _, err := p.tell(0, "written", "rabbit_stream_coordinator"); err != nil {
			t.Fatal(err)
		}
	}
	want, cuts := 0, 0
	for m, err := range reliable.ReadStream[order](within(t, patience), c, audit, reliable.UntilOffset(int64(p.size))) {
		if err != nil {
			t.Fatalf("after %d messages: %v", want, err)
		}
		if m.Offset != int64(want) || m.Body.ID != want {
			t.Fatalf("message %d at offset %d comes after %d messages", m.Body.ID, m.Offset, want)
		}
		want++
		if want%(p.size/10) == 0 && want < p.size {
			s.CutAll()
			cuts++
		}
		if want == p.size/2 && p.canCrash() {
			if err := p.crash(0); err != nil {
				t.Fatal(err)
			}
		}
	}
	if want != p.size {
		t.Errorf("reading ended after %d of %d messages", want, p.size)
	}
	p.table.row("reading a stream repeats and skips nothing", "%d messages in order, over %d cuts", want, cuts)
}
