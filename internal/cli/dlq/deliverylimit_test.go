package dlq

import (
	"testing"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

func TestDeliveryLimit(t *testing.T) {
	type table = map[string]any
	for name, c := range map[string]struct {
		queue       mgmtclient.Queue
		major, want int // -1 for none
	}{
		"classic":             {mgmtclient.Queue{Type: "classic", Policy: table{"delivery-limit": 2.0}}, 4, -1},
		"none set, version 3": {mgmtclient.Queue{Type: "quorum"}, 3, -1},
		"none set, version 4": {mgmtclient.Queue{Type: "quorum"}, 4, 20},
		"lifted":              {mgmtclient.Queue{Type: "quorum", Arguments: table{"x-delivery-limit": -1.0}}, 4, -1},
		"zero":                {mgmtclient.Queue{Type: "quorum", Arguments: table{"x-delivery-limit": 0.0}}, 3, 0},
		"by a policy":         {mgmtclient.Queue{Type: "quorum", Policy: table{"delivery-limit": 2.0}}, 3, 2},
	} {
		if limit, has := deliveryLimit(&c.queue, c.major); has != (c.want >= 0) || has && limit != c.want {
			t.Errorf("%s: %d, %v", name, limit, has)
		}
	}
}
