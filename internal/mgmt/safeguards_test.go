package mgmt

import (
	"net/http"
	"slices"
	"strings"
	"testing"
)

// Every request that changes something either has a dry run or refuses to be one.
func TestDryRunIsNeverOverlooked(t *testing.T) {
	r := newRig(t)
	r.declare("x")
	r.publish("x", "one")
	const policy = `{"pattern":"x","definition":{"max-length":0}}`
	r.want("PUT", "/api/policies/%2F/x", `{"pattern":"y","definition":{"max-length":5}}`, http.StatusCreated, "")
	state := func() string {
		_, definitions := r.ask("guest", "GET", "/api/definitions", "")
		_, queues := r.ask("guest", "GET", "/api/queues?columns=name,messages", "")
		return definitions + queues
	}
	before := state()
	previews := 0
	for _, op := range r.api.Requests() {
		if op.Method == http.MethodGet {
			continue
		}
		path := "/api/" + strings.ReplaceAll(strings.Replace(op.Path, "*", "%2F", 1), "*", "x")
		if status, _ := r.ask("guest", op.Method, path+"?dry-run=true", policy); status == http.StatusOK {
			previews++
		} else if !slices.Contains([]int{http.StatusBadRequest, http.StatusNotFound, http.StatusUnsupportedMediaType}, status) {
			t.Errorf("%s %s?dry-run=true: status %d", op.Method, path, status)
		}
		r.ask("guest", op.Method, path+"?dry-run=True", policy)
		for _, query := range []string{"dry-run", "dry-run=", "dry-run=yes", "dry_run=true", "dryRun=1", "dry-run=true;a=b", "dry-run=false&dry-run=true", "a=b?dry-run=true"} {
			if status, _ := r.ask("guest", op.Method, path+"?"+query, policy); status != http.StatusBadRequest {
				t.Errorf("%s %s?%s: status %d, want 400", op.Method, path, query, status)
			}
		}
		if after := state(); after != before {
			t.Fatalf("%s %s has changed\n%s\nto\n%s", op.Method, path, before, after)
		}
	}
	if previews < 3 {
		t.Errorf("only %d requests had a dry run", previews)
	}
	r.want("PUT", "/api/policies/%2F/x", `{"pattern":"x","definition":{"max-length":0},"dry_run":true}`, http.StatusBadRequest,
		`{"error":"bad_request","reason":"a dry run is asked for with ?dry-run=true, not in the body; nothing was changed"}`)
	for _, query := range []string{"if-empty=True", "if-empty=1", "if_empty=true", "if-empty", "if-unused=yes"} {
		if status, _ := r.ask("guest", "DELETE", "/api/queues/%2F/x?"+query, ""); status != http.StatusBadRequest {
			t.Errorf("DELETE with %s: status %d, want 400", query, status)
		}
	}
	if after := state(); after != before {
		t.Errorf("changed\n%s\nto\n%s", before, after)
	}
	r.want("DELETE", "/api/queues/%2F/x?if-empty=False&dry-run=false", "", http.StatusNoContent, "")
}
