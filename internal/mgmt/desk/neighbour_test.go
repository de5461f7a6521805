package desk_test

import (
	"fmt"
	"strings"
	"testing"
)

// TestFullQueueBehindAnExchange: a job tries each message once, and says that the other queues may have it.
func TestFullQueueBehindAnExchange(t *testing.T) {
	r := newRig(t)
	ch := r.channel("guest")
	r.declare("q", "")
	r.declare("beside", "")
	r.declare("full", `"x-max-length":0,"x-overflow":"reject-publish"`)
	r.must(ch.QueueBind("beside", "", "amq.fanout", false, nil))
	r.must(ch.QueueBind("full", "", "amq.fanout", false, nil))
	r.publish("q", "x")
	j := r.job("q", `{"action":"move","target":{"exchange":"amq.fanout","routing_key":"k"}}`)
	r.want("skipped and messages", []any{j["skipped"], r.payloads("q"), r.payloads("beside")}, "[1 [x] [x]]")
	if !strings.Contains(fmt.Sprint(j["notes"]), "other queues") {
		t.Errorf("the notes are %v", j["notes"])
	}
}
