package checks

import (
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/mgmt/rows"
)

// The policy that limits a queue may match its new dead-letter queue, too.
func TestANewDeadLetterQueueEscapesTheLimitsOfAPolicy(t *testing.T) {
	const own = `warren ctl set_policy mend-q.dlq '^q\.dlq$' '{"overflow":"reject-publish"}' --priority=100 --apply-to=queues --url /%2F && warren declare queue q.dlq`
	for key, want := range map[string]bool{"max-length": true, "max-length-bytes": true, "message-ttl": true, "expires": true, "consumer-timeout": false} {
		for _, arguments := range []rows.Table{nil, {"x-dead-letter-exchange": "amq.direct"}, {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "q.dlq"}} {
			r := Examine(look("4.3.1", rows.Queue{Name: "q", Type: "classic", Arguments: arguments, Policy: rows.Table{key: 10.0}}), nil, Options{})
			if len(r.Findings) != 1 || strings.HasPrefix(r.Findings[0].Mend, own) != want {
				t.Errorf("%s, %v: %+v", key, arguments, r.Findings)
			}
		}
	}
}
