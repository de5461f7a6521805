package desk

import (
	"encoding/json"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// FuzzDeath: whatever clients write into headers, a message is shown as JSON.
func FuzzDeath(f *testing.F) {
	f.Add(amqp.AppendTable(nil, amqp.Table{
		{Key: "x-death", Value: amqp.Array{amqp.Table{{Key: "queue", Value: "q"}, {Key: "reason", Value: "rejected"}, {Key: "routing-keys", Value: amqp.Array{}}}}},
		{Key: "wrn-history", Value: amqp.Array{int64(1), amqp.Table{{Key: "at", Value: "never"}}}}, {Key: "wrn-error", Value: "order 17 \xff"}}), []byte("\xe4\xb8"))
	f.Fuzz(func(t *testing.T, raw, body []byte) {
		headers, _, err := amqp.ParseTable(raw)
		if err != nil {
			return
		}
		m := &status.Browsed{Properties: amqp.Properties{Flags: amqp.FlagHeaders, Headers: headers}, Body: body, BodyBytes: int64(len(body))}
		l := letterOf("q", m)
		for _, look := range []bool{true, false} {
			if text := httpapi.AppendJSON(nil, messageObject(m, l, 100, look)); !json.Valid(text) {
				t.Errorf("not JSON: %s", text)
			}
		}
		(&filter{exact: true, header: "wrn-error=1"}).matches(m, l)
	})
}
