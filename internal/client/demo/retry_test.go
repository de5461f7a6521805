package demo

import (
	"io"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestWaitsMayBeLate: a busy machine delivers late, one wait more than the next.
// A wait that is too short, in the wrong delay queue or missing is a mismatch.
func TestWaitsMayBeLate(t *testing.T) {
	ms := func(n ...int) (d []time.Duration) {
		for _, n := range n {
			d = append(d, time.Duration(n)*time.Millisecond)
		}
		return d
	}
	for _, c := range []struct {
		name              string
		measured, expired []time.Duration
		ok                bool
	}{
		{"punctual", ms(250, 501, 1001), ms(250, 500, 1000), true},
		{"late", ms(30000, 1016, 1007), ms(250, 500, 1000), true},
		{"early", ms(250, 499, 1001), ms(250, 500, 1000), false},
		{"always the first delay, and late", ms(300, 600, 1200), ms(250, 250, 250), false},
		{"one is missing", ms(250, 501), ms(250, 500), false},
	} {
		s := &stage{lesson: &lesson{tell: &narrator{out: io.Discard}}}
		m := &mailer{stage: s, waits: map[string][]wait{}}
		for i := range c.measured {
			m.waits[hopelessID] = append(m.waits[hopelessID], wait{c.measured[i], c.expired[i]})
		}
		if m.checkWaits(hopelessID, 3); (len(s.mismatches) == 0) != c.ok {
			t.Errorf("%s: %v", c.name, s.mismatches)
		}
	}
}

// TestExpired reads what a broker writes on messages that have waited in delay queues.
func TestExpired(t *testing.T) {
	death := func(queue, reason string, count int64) amqp.Table {
		return amqp.Table{"queue": queue, "reason": reason, "count": count, "exchange": "x"}
	}
	got := expired(amqp.Table{"x-death": []any{death("p.wrn.v1.d250.L02", "expired", 1), death("p.wrn.v1.d250.L00", "expired", 2),
		death("p.wrn.v1.d250.L01", "maxlen", 1), death("mails", "expired", 1)}})
	if want := 1500 * time.Millisecond; got != want || expired(nil) != 0 {
		t.Errorf("%v, want %v", got, want)
	}
}
