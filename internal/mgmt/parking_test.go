package mgmt

import "testing"

// A policy can make the broker create a parking queue and write to it. So whoever sets it needs the permissions for
// that, and the virtual host needs room.
func TestParkingQueueOfAPolicy(t *testing.T) {
	r := newRig(t)
	r.declare("shared", "payments")
	r.ask("guest", "PUT", "/api/users/maker", `{"password":"maker","tags":"policymaker"}`)
	r.ask("guest", "PUT", "/api/permissions/%2F/maker", `{"configure":"^mine","write":"^mine|^shared","read":""}`)
	r.want("PUT", "/api/vhost-limits/%2F/max-queues", `{"value":3}`, 204, "")
	for _, c := range []struct {
		user, parking string
		status        int
	}{
		{"maker", "payments", 401}, {"maker", "shared.new", 401}, {"maker", "shared", 201}, {"maker", "mine.1", 201},
		{"maker", "mine.2", 400}, {"guest", "another", 400}, {"guest", "payments", 201},
	} {
		status, text := r.ask(c.user, "PUT", "/api/policies/%2F/"+c.parking, `{"pattern":"^mine","definition":{"parking-queue":"`+c.parking+`"}}`)
		if status != c.status {
			t.Errorf("%s names %s: %d %s, want %d", c.user, c.parking, status, text, c.status)
		}
	}
}
