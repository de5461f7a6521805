package channel

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// harshest returns a policy with each key that such policies can have for a type of queue, and the value that loses most.
func harshest(t *testing.T, kind catalog.Kind, of policy.Type) (definition amqp.Table) {
	for _, k := range policy.Keys() {
		if !policy.Known(kind, k.Name) || !slices.Contains(k.Queues, of) || k.Name == "parking-queue" || k.Name == "fair-by" {
			continue
		}
		i := slices.IndexFunc(harshValues(), func(v any) bool {
			one := amqp.Table{{Key: "delayed-retry-min", Value: int64(1)}}.Set(k.Name, v)
			return policy.Check(kind, "p", catalog.Policy{ApplyTo: "all", Definition: one}) == nil
		})
		if i < 0 {
			t.Fatalf("this test knows no value for the policy key %s", k.Name)
		}
		definition = definition.Set(k.Name, harshValues()[i])
	}
	return definition
}

func harshValues() []any {
	return []any{int64(0), int64(1), int64(16), true, "nowhere", "drop-head", "all", "hold", "linear", "at-most-once", "client-local", "lazy", "1s",
		amqp.Table{{Key: "a", Value: int64(1)}}}
}

// No policy that matches everything touches parked or delayed messages. That still holds when the queue that has named the
// parking queue is gone.
func TestParkedAndDelayedMessagesOutliveEveryPolicy(t *testing.T) {
	for _, parking := range []string{"made by the broker", "classic", "quorum"} {
		for _, policiesFirst := range []bool{false, true} {
			t.Run(fmt.Sprint(parking, ", policies first: ", policiesFirst), func(t *testing.T) {
				inEachRestart(t, func(t *testing.T, b *restarted) {
					of := policy.ClassicQueue
					if parking == "quorum" {
						of = policy.QuorumQueue
					}
					catchAll := func() {
						setPolicy(t, b.e, catalog.Policies, "all", ".*", harshest(t, catalog.Policies, of))
						setPolicy(t, b.e, catalog.OperatorPolicies, "all", "", harshest(t, catalog.OperatorPolicies, of))
					}
					if policiesFirst {
						catchAll()
					}
					if parking != "made by the broker" {
						b.declare("parked", "x-queue-type", parking)
					}
					b.declare("source", "x-max-length", 0, "x-parking-queue", "parked")
					declareLater(t, b.ch)
					headers := arguments("x-deduplication-header", "same", "nowhere", "same")
					b.publish("source", headers, 1, 2, 3)
					sendLater(t, b.ch, 4, int32(24*time.Hour/time.Millisecond))
					b.ch.conn.Flush()
					must(t, b.ch.DeleteQueue(&wire.QueueDelete{Queue: "source"}, func(uint32) {}))
					b.restart()
					catchAll()
					b.wait(time.Hour)
					_, tag := b.get("parked")
					must(t, b.ch.Reject(tag, true))
					b.ch.conn.Flush()
					b.restart()
					b.wait(time.Hour)
					sameIDs(t, "parked", idsIn(t, b.e, "parked"), 1, 2, 3)
					if n := readyIn(b.e, delayedIn); n != 1 {
						t.Errorf("%d messages are delayed, want 1", n)
					}
				})
			})
		}
	}
}

// A policy whose pattern is the name of a parking queue applies to it. An operator's limit for all queues bounds it by refusing.
// Once it is empty, it is an ordinary queue for the next policy.
func TestPoliciesOfAParkingQueue(t *testing.T) {
	inEachRestart(t, func(t *testing.T, b *restarted) {
		b.declare("my.parked")
		b.declare("source", "x-max-length", 0, "x-parking-queue", "my.parked")
		b.publish("source", nil, 1, 2, 3)
		p := catalog.Policy{Pattern: ".", ApplyTo: "all", Priority: 9, Definition: arguments("max-length", 1)}
		change(t, b.e, put(p.Entry(catalog.Policies, "/", "all")), put(p.Entry(catalog.OperatorPolicies, "/", "bound")))
		setPolicy(t, b.e, catalog.Policies, "own", `^my\.parked$`, arguments("max-length", 2))
		b.restart()
		var reasons []policy.Reason
		for _, v := range b.e.ExplainPolicies("/", policy.ClassicQueue, "my.parked") {
			reasons = append(reasons, v.Reason)
		}
		if s := b.e.Queue("/", "my.parked").Status(); s.Policy != "own" || s.OperatorPolicy != "" || fmt.Sprint(reasons) != "[parking_queue applies parking_queue]" {
			t.Errorf("its policies are %q and %q, because of %v", s.Policy, s.OperatorPolicy, reasons)
		}
		clearPolicy(t, b.e, catalog.Policies, "own")
		q := b.e.Queue("/", "my.parked").(*queues.Queue)
		q.Lock()
		c := *q.Config()
		q.Unlock()
		if c.MaxLength != queues.ParkingMessages || c.Overflow != queue.RejectPublish {
			t.Errorf("its limit is %d, with %v", c.MaxLength, c.Overflow)
		}
		sameIDs(t, "parked", idsIn(t, b.e, "my.parked"), 2, 3)
		clearPolicy(t, b.e, catalog.Policies, "all")
		b.restart()
		b.publish("my.parked", nil, 4, 5)
		sameIDs(t, "as an ordinary queue", idsIn(t, b.e, "my.parked"), 5)
	})
}

// A queue that refuses messages can be over its limit by those that have come back. It keeps them when it becomes a parking
// queue, and when a policy changes something else.
func TestOnlyALowerLimitDropsWhatHasComeBack(t *testing.T) {
	inEachRestart(t, func(t *testing.T, b *restarted) {
		b.declare("q", "x-max-length", 2, "x-overflow", "reject-publish")
		b.publish("q", nil, 1)
		_, tag := b.get("q")
		b.publish("q", nil, 2, 3)
		must(t, b.ch.Nack(tag, false, true))
		b.ch.conn.Flush()
		setPolicy(t, b.e, catalog.Policies, "all", "", arguments("consumer-timeout", 60_000))
		b.declare("source", "x-max-length", 0, "x-parking-queue", "q")
		b.restart()
		b.publish("source", nil, 4)
		sameIDs(t, "kept", idsIn(t, b.e, "q"), 1, 2, 3)
	})
}
