package sender

import (
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

func TestTheReturnOfACopyWithoutAnID(t *testing.T) {
	m := &Message{Key: "q", Copy: true, Publishing: amqp.Publishing{Body: []byte("a"), Headers: amqp.Table{"n": int32(1)}}}
	for name, c := range map[string]struct {
		body    string
		headers amqp.Table
		want    bool
	}{
		"the same":             {"a", amqp.Table{"n": int32(1)}, true},
		"after an interceptor": {"a", amqp.Table{"n": int32(1), "timestamp_in_ms": int64(7)}, true},
		"another body":         {"b", amqp.Table{"n": int32(1)}, false},
		"another header":       {"a", amqp.Table{"n": int32(2)}, false},
		"no header":            {"a", nil, false},
	} {
		if got := m.returnedAs(amqp.Return{RoutingKey: "q", Body: []byte(c.body), Headers: c.headers, Timestamp: time.Unix(7, 0)}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
