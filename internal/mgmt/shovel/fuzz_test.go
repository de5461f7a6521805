package shovel_test

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
)

// With RabbitMQ, 0 means no limit. It must not make a shovel slow.
func TestPrefetch(t *testing.T) {
	for given, want := range map[float64]int{0: 1000, 7: 7, 1e99: 65535} {
		s, _ := shovel.Parse("x", amqp.Table{{Key: "src-prefetch-count", Value: given}}) // the error is about other fields
		if s.Prefetch != want {
			t.Errorf("%v becomes %d, want %d", given, s.Prefetch, want)
		}
	}
}

// FuzzParse: whatever a parameter holds, it is refused or has sensible bounds.
func FuzzParse(f *testing.F) {
	f.Add([]byte(`{"src-uri":"amqp://","dest-uri":["amqp://u:p@h:1/v?heartbeat=5","amqps://x"],"src-queue":"a","dest-exchange":"e","ack-mode":"no-ack"}`))
	f.Add([]byte(`{"src-uri":"amqp:///v","src-exchange":"a","src-exchange-key":"#","src-delete-after":"queue-length","reconnect-delay":-1.5,"src-prefetch-count":1e99}`))
	f.Add([]byte(`{"src-protocol":"amqp10","dest-publish-properties":{"headers":{"a":[1,null]}},"foo":{}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		var given map[string]any
		if d.Decode(&given) != nil {
			return
		}
		value, err := definitions.Value(given)
		if err != nil {
			return
		}
		s, err := shovel.Parse("x", value.(amqp.Table))
		if s.Prefetch < 1 || s.Prefetch > 65535 || s.ReconnectDelay < 0 || s.DeleteAfter < shovel.QueueLength {
			t.Errorf("%+v", s)
		}
		if err != nil {
			return
		}
		if len(s.Source.URIs) == 0 || len(s.Target.URIs) == 0 {
			t.Errorf("accepted without a URI: %+v", s)
		}
		for _, uri := range append(s.Source.URIs, s.Target.URIs...) {
			if shovel.Redact(uri) == "" {
				t.Errorf("%q cannot be shown", uri)
			}
		}
	})
}

// RabbitMQ 4.3 does not take the shovel's own virtual host either.
func TestVHost(t *testing.T) {
	for uri, want := range map[string]string{"amqp://": "/", "amqp://?verify=verify_none": "/", "amqp:///%2F": "/", "amqp:///shop": "shop", "amqp:///": "/"} {
		if got := shovel.VHost(uri); got != want {
			t.Errorf("%s leads to %q, want %q", uri, got, want)
		}
	}
}
