package headers

import (
	"errors"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// However often a message fails, and whatever with, its headers can be sent, and say
// what they have to.
func TestFailuresFit(t *testing.T) {
	for _, text := range []string{"", "short", strings.Repeat("ä", 100_000), strings.Repeat("\xff", 9000)} {
		for _, own := range []int{0, maxHeaderBytes - 600, maxHeaderBytes - 6000} {
			h := amqp.Table{"own": strings.Repeat("x", own)}
			begun := time.Unix(1_700_000_000, 0)
			for n := 1; n <= 2*maxHistory; n++ {
				h[Attempt] = int64(n)
				p := Read(h, Progress{}, "q")
				RecordFailure(h, p.Attempt, p.FirstFailed, errors.New(text), begun.Add(time.Duration(n)*time.Second))
				if err := CheckOurs("q", &amqp.Publishing{Headers: h}); err != nil {
					t.Fatalf("attempt %d, %d bytes of an error, %d of its own: %v", n, len(text), own, err)
				}
			}
			p := Read(h, Progress{}, "q")
			if p.Attempt != 2*maxHistory || !p.FirstFailed.Equal(begun.Add(time.Second)) || len(p.LastError) > maxErrorBytes || (p.LastError == "") != (text == "") {
				t.Errorf("%d bytes of an error, %d of its own: attempt %d, first failed %v, %d bytes", len(text), own, p.Attempt, p.FirstFailed, len(p.LastError))
			}
			if history, _ := h[History].([]any); len(history) > maxHistory || own == 0 && len(history) != maxHistory {
				t.Errorf("%d bytes of an error, %d of its own: a history of %d", len(text), own, len(history))
			}
		}
	}
}

// A copy has what its publisher set and where it was published, and nothing of the
// server's.
func TestCopy(t *testing.T) {
	d := &amqp.Delivery{MessageId: "7", Expiration: "1000", UserId: "guest", Headers: amqp.Table{
		"own": "1", "x-own": "2", "x-death": []any{amqp.Table{}}, "x-first-death-queue": "q", "x-delivery-count": int64(3), "CC": []any{"r"},
	}}
	c := Copy(d, "events", "a.b")
	if c.MessageId != "7" || c.Expiration != "" || c.UserId != "" || c.DeliveryMode != amqp.Persistent {
		t.Errorf("%+v", c)
	}
	if len(c.Headers) != 4 || c.Headers["own"] != "1" || c.Headers["x-own"] != "2" {
		t.Errorf("headers of the copy: %v", c.Headers)
	}
	if p := Read(c.Headers, Progress{Exchange: "", Key: "q"}, "q"); p.Exchange != "events" || p.Key != "a.b" {
		t.Errorf("it says that it was published to %q with %q", p.Exchange, p.Key)
	}
	again := Copy(&amqp.Delivery{Headers: c.Headers}, "", "q") // where a copy comes from does not count
	if again.Headers[Exchange] != "events" || again.Headers[Key] != "a.b" {
		t.Errorf("headers of the second copy: %v", again.Headers)
	}
	if len(again.Headers) != 4 {
		t.Errorf("headers of the second copy: %v", again.Headers)
	}
	if len(d.Headers) != 6 {
		t.Errorf("the original was changed: %v", d.Headers)
	}
}

func TestCheck(t *testing.T) {
	long := strings.Repeat("k", 256)
	for name, c := range map[string]struct {
		key  string
		m    amqp.Publishing
		ours bool // CheckOurs lets it pass
	}{
		"a long key":         {long, amqp.Publishing{}, false},
		"a long id":          {"", amqp.Publishing{MessageId: long}, false},
		"a priority":         {"", amqp.Publishing{Priority: 10}, true},
		"a header of ours":   {"", amqp.Publishing{Headers: amqp.Table{Attempt: int64(1)}}, true},
		"a type":             {"", amqp.Publishing{Headers: amqp.Table{"a": struct{}{}}}, false},
		"large headers":      {"", amqp.Publishing{Headers: amqp.Table{"a": strings.Repeat("x", maxHeaderBytes)}}, false},
		"a long header name": {"", amqp.Publishing{Headers: amqp.Table{"a": []any{amqp.Table{long: 1}}}}, false},
	} {
		if Check(c.key, &c.m) == nil {
			t.Errorf("%s passes", name)
		}
		if err := CheckOurs(c.key, &c.m); (err == nil) != c.ours {
			t.Errorf("%s with headers of ours: %v", name, err)
		}
	}
	if err := Check(long[:255], &amqp.Publishing{Priority: 9, Headers: amqp.Table{long[:255]: nil}}); err != nil {
		t.Error(err)
	}
}
