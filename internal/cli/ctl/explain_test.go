package ctl

import (
	"encoding/json"
	"testing"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// TestPrefetchUsedUp: a consumer that waits for the single active one to end takes no messages, whatever its prefetch.
func TestPrefetchUsedUp(t *testing.T) {
	consumer := func(prefetch json.Number, active bool) any {
		return object{"prefetch_count": prefetch, "active": active}
	}
	for _, c := range []struct {
		name      string
		consumers []any
		want      bool
	}{
		{"single active consumer", []any{consumer("5", true), consumer("5", false)}, true},
		{"room for more", []any{consumer("5", true), consumer("5", true)}, false},
		{"no limit", []any{consumer("5", true), consumer("0", true)}, false},
		{"no figures yet", nil, false},
	} {
		queue := mgmtclient.Object{"messages_unacknowledged": json.Number("5"), "consumer_details": c.consumers}
		if got := prefetchUsedUp(queue); got != c.want {
			t.Errorf("%s: got %t", c.name, got)
		}
	}
}
