package mgmt

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/warrenmq/warren/internal/mgmt/checks"
)

// TestDoctor: the broker finds mistakes in itself, and tells each user only of what that user may see.
func TestDoctor(t *testing.T) {
	r := newRig(t)
	for _, q := range []string{"a", "b", "c"} {
		r.want(http.MethodPut, "/api/queues/%2F/"+q, `{"durable":true,"arguments":{"x-max-length":5}}`, 201, "")
	}
	r.want(http.MethodPut, "/api/queues/%2F/wrn.v1.d250.L00", `{"durable":true,"arguments":{"x-message-ttl":250}}`, 201, "") // a level of a delay network needs no dead letters
	r.want(http.MethodPut, "/api/queues/shop/far", `{"durable":true}`, 201, "")
	r.publish("a", "x")
	r.want(http.MethodPut, "/api/exchanges/%2F/weak", `{"type":"fanout","durable":false}`, 201, "")
	r.want(http.MethodPost, "/api/exchanges/%2F/weak/publish", `{"properties":{},"routing_key":"","payload":"","payload_encoding":"string"}`, 200, `{"routed":false}`)
	r.want(http.MethodPut, "/api/users/anna", `{"password":"anna","tags":"management"}`, 201, "")
	r.want(http.MethodPut, "/api/permissions/shop/anna", `{"configure":"","write":"","read":""}`, 201, "")
	for _, c := range []struct{ user, query, want string }{
		{"guest", "", "[{transient-messages loss 1} {no-consumer risk 1} {no-dead-letter-exchange risk 4} {transient-exchange suspicion 1}] 7"},
		{"guest", "?limit=1", "[{transient-messages loss 1} {no-consumer risk 1} {no-dead-letter-exchange risk 4} {transient-exchange suspicion 1}] 4"},
		{"anna", "", "[{no-dead-letter-exchange risk 1}] 1"},
	} {
		code, text := r.ask(c.user, http.MethodGet, "/api/doctor"+c.query, "")
		var report checks.Report
		if err := json.Unmarshal([]byte(text), &report); err != nil || code != 200 {
			t.Fatalf("%d %s", code, text)
		}
		if got := fmt.Sprint(report.Summary, " ", len(report.Findings)); got != c.want {
			t.Errorf("%s%s: %s, want %s", c.user, c.query, got, c.want)
		}
	}
	r.want(http.MethodGet, "/api/doctor?limit=x", "", 400, `{"error":"bad_request","reason":"limit has to be a number of findings, and not \"x\""}`)
}
