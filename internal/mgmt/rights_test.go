package mgmt

import (
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/wire"
)

// TestOwnPermissions: everybody who may use the API sees what they may do, and not what others may.
func TestOwnPermissions(t *testing.T) {
	r := newRig(t)
	r.addUser("anna", nil, "management")
	r.addUser("ben", []string{}, "management")
	r.wantAs("anna", "GET", "/api/whoami/permissions", "", 200,
		`[{"vhost":"/","configure":".*","write":".*","read":".*"},{"vhost":"shop","configure":".*","write":".*","read":".*"}]`)
	r.wantAs("ben", "GET", "/api/whoami/permissions", "", 200, `[]`)
	r.want("PUT", "/api/permissions/%2F/ben", `{"configure":"","write":"","read":"^mail"}`, 201, "")
	r.wantAs("ben", "GET", "/api/whoami/permissions", "", 200, `[{"vhost":"/","configure":"","write":"","read":"^mail"}]`)
}

// What a user changes through the API needs the permissions that it needs over AMQP. The
// answers are those of RabbitMQ 4.3.
func TestChangesNeedPermissions(t *testing.T) {
	r := newRig(t)
	r.declare("other", "c-own", "r-own")
	if err := r.ch.DeclareExchange(&wire.ExchangeDeclare{Exchange: "wx", Type: "direct"}); err != nil {
		t.Fatal(err)
	}
	r.ask("guest", "PUT", "/api/users/lim", `{"password":"lim","tags":"management"}`)
	r.ask("guest", "PUT", "/api/permissions/%2F/lim", `{"configure":"^c","write":"^w","read":"^r"}`)
	const get = `{"count":1,"ackmode":"ack_requeue_true","encoding":"auto"}`
	const publish = `{"properties":{},"routing_key":"other","payload":"x","payload_encoding":"string"}`
	for _, c := range []struct {
		method, path, body string
		status             int
		answer             string
	}{
		{"DELETE", "queues/%2F/other", "", 401, "Access refused."},
		{"PUT", "queues/%2F/new", "{}", 401, "Access refused."},
		{"PUT", "exchanges/%2F/new", `{"type":"direct"}`, 401, "Access refused."},
		{"DELETE", "exchanges/%2F/wx", "", 401, "Access refused."},
		{"POST", "bindings/%2F/e/wx/q/other", `{"routing_key":"k"}`, 401, "Access refused."},
		{"DELETE", "queues/%2F/other/contents", "", 401, "Access refused."},
		{"POST", "queues/%2F/other/get", get, 401, "ACCESS_REFUSED - read access to queue 'other' in vhost '/' refused for user 'lim'"},
		{"POST", "exchanges/%2F/amq.default/publish", publish, 400, "403 ACCESS_REFUSED - write access to exchange 'amq.default' in vhost '/' refused for user 'lim'"},
		{"PUT", "queues/%2F/c-new", "{}", 201, ""},
		{"DELETE", "queues/%2F/c-own", "", 204, ""},
		{"DELETE", "queues/%2F/r-own/contents", "", 204, ""},
		{"POST", "queues/%2F/r-own/get", get, 200, "[]"},
		{"POST", "exchanges/%2F/wx/publish", publish, 200, `"routed":false`},
	} {
		status, answer := r.ask("lim", c.method, "/api/"+c.path, c.body)
		if status != c.status || !strings.Contains(answer, c.answer) {
			t.Errorf("%s %s: %d %s, want %d %s", c.method, c.path, status, answer, c.status, c.answer)
		}
	}
}
