package reliable_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
)

// refusals counts the copies that the broker has not accepted, by the client's log.
type refusals struct{ atomic.Int32 }

func (r *refusals) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "does not accept the copy") {
		r.Add(1)
	}
	return len(line), nil
}

func (r *refusals) config() reliable.Config {
	return reliable.Config{Logger: slog.New(slog.NewTextHandler(r, nil))}
}

// failOnce consumes with a handler that fails at the first attempt, after it has called before. It
// returns the messages that it has handled.
func failOnce(t *testing.T, c *reliable.Client, q reliable.Queue, delay time.Duration, before func(), o ...reliable.ConsumeOption) *toolkittest.Log[*reliable.Delivery] {
	var handled toolkittest.Log[*reliable.Delivery]
	toolkittest.Consume(t, c, q, func(_ context.Context, m *reliable.Message[[]byte]) error {
		if m.Attempt == 1 && m.Type != "easy" {
			before()
			return errors.New("once more")
		}
		handled.Add(m.Delivery)
		return nil
	}, append(o, reliable.Retry(reliable.RetryPolicy{MaxAttempts: 2, Backoff: reliable.Schedule(delay)}))...)
	return &handled
}

func TestARetryIsNoDuplicateOfItsOriginal(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{0, time.Millisecond} {
		b := brokertest.New(t)
		q := reliable.Queue{Name: "work", Arguments: amqp.Table{"x-message-deduplication": true}}
		handled, ch := failOnce(t, open(t, b), q, delay, func() {}), confirming(t, b)
		for i := range 5 {
			send(t, ch, "", "work", amqp.Publishing{Headers: amqp.Table{"x-deduplication-header": strconv.Itoa(i)}})
		}
		until(t, "all are handled", func() bool { return handled.Len() == 5 })
	}
}

// The only consumer must not wait for room that only it can make.
func TestARetryIntoAFullWorkQueue(t *testing.T) {
	t.Parallel()
	for _, kind := range []reliable.QueueType{reliable.Quorum, reliable.Classic} {
		b := brokertest.New(t)
		ch, filler := confirming(t, b), confirming(t, b)
		var easy atomic.Int32
		q := reliable.Queue{Name: "work", Type: kind, DeliveryLimit: 1, Arguments: amqp.Table{"x-max-length": int32(2)}}
		handled := failOnce(t, open(t, b), q, 0, func() {
			for {
				confirm, err := filler.PublishWithDeferredConfirm("", "work", false, false, amqp.Publishing{Type: "easy"})
				if err != nil || !confirm.Wait() {
					return
				}
				easy.Add(1)
			}
		}, reliable.Prefetch(1))
		send(t, ch, "", "work", amqp.Publishing{})
		until(t, "all are handled", func() bool { n := handled.Len(); return n > 1 && n == 1+int(easy.Load()) })
		if n := count(t, ch, "work.dlq"); n != 0 {
			t.Errorf("%v: %d dead letters", kind, n)
		}
	}
}

func TestADeadLetterWaitsForRoomAndUsesNoDeliveryLimit(t *testing.T) {
	t.Parallel()
	for name, q := range map[string]reliable.Queue{
		"quorum":                         {Name: "work", DeliveryLimit: 1},
		"classic":                        {Name: "work", Type: reliable.Classic},
		"without a dead-letter exchange": {Name: "work", Existing: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := brokertest.New(t)
			var refused refusals
			ch, c := confirming(t, b), open(t, b, refused.config())
			if q.Existing {
				declare(t, ch, "work", nil)
			}
			manage(t, b, http.MethodPut, "policies/%2F/full", `{"pattern":"dlq","definition":{"max-length-bytes":1,"overflow":"reject-publish"}}`)
			consume := func(tries int32) *reliable.Consumer {
				refused.Store(0)
				consumer := toolkittest.Consume(t, c, q, func(context.Context, *reliable.Message[[]byte]) error { return reliable.Permanent(errors.New("no")) })
				until(t, "the copy is refused", func() bool { return refused.Load() >= tries })
				return consumer
			}
			needed, err := c.Topology(q)
			noError(t, errors.Join(err, c.Declare(within(t, patience), needed)))
			// A quorum queue takes one more than fits.
			if confirm, err := ch.PublishWithDeferredConfirm("", "work.dlq", false, false, amqp.Publishing{Body: []byte("filler")}); err == nil {
				confirm.Wait()
			}
			send(t, ch, "", "work", amqp.Publishing{MessageId: "m", Body: []byte("body")})
			for range 3 {
				noError(t, consume(1).Stop(within(t, patience)))
			}
			consume(3)
			manage(t, b, http.MethodDelete, "policies/%2F/full", "")
			var list []reliable.DeadLetter
			until(t, "it is a dead letter", func() bool {
				list, _ = toolkittest.Scan(c.DeadLetters(q), reliable.Filter{IDs: []string{"m"}})
				return len(list) > 0
			})
			if len(list) != 1 || list[0].Reason != reliable.ReasonPermanent {
				t.Errorf("%+v", list)
			}
		})
	}
}

func TestARetryWhoseExchangeWasDeleted(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	ch := confirming(t, b)
	handled := failOnce(t, open(t, b), orders, time.Millisecond, func() {})
	noError(t, ch.ExchangeDelete("wrn.v1.delayed", false, false))
	send(t, ch, "", "orders", amqp.Publishing{})
	until(t, "it is handled", func() bool { return handled.Len() == 1 })
}

func TestARetryKeepsItsExpiration(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	ch := confirming(t, b)
	var failed atomic.Bool
	consumer := toolkittest.Consume(t, open(t, b), orders, func(context.Context, *reliable.Message[[]byte]) error {
		failed.Store(true)
		return reliable.RetryAfter(errors.New("later"), time.Hour)
	})
	send(t, ch, "", "orders", amqp.Publishing{Expiration: "1800000"})
	until(t, "it has failed", failed.Load)
	noError(t, consumer.Stop(within(t, patience)))
	b.Clock.Advance(time.Hour + time.Second)
	until(t, "it is back", func() bool { return count(t, ch, "orders") == 1 })
	if m := drain(t, ch, "orders")[0]; m.Expiration != "1800000" {
		t.Errorf("%+v", m)
	}
}

func TestARetryOfAnotherUsersMessage(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	ch := confirming(t, b)
	handled := failOnce(t, openAs(t, b, ".*"), orders, 0, func() {})
	for i := range 20 {
		send(t, ch, "", "orders", amqp.Publishing{UserId: []string{"", "guest"}[i%2]})
	}
	until(t, "all are handled", func() bool { return handled.Len() >= 20 && count(t, ch, "orders") == 0 })
	claimed := 0
	for _, m := range handled.All() {
		if m.Headers["wrn-user-id"] == "guest" {
			claimed++
		}
	}
	if handled.Len() != 20 || claimed != 10 {
		t.Errorf("%d handled, of which %d name their user", handled.Len(), claimed)
	}
}

func TestARetryAfterItsQueueWasDeletedAndDeclaredAgain(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	ch, c := confirming(t, b), open(t, b)
	handled := failOnce(t, c, orders, time.Millisecond, func() {})
	_, err := ch.QueueDelete("orders", false, false, false)
	noError(t, err)
	until(t, "a retry is handled", func() bool {
		send(t, ch, "", "orders", amqp.Publishing{})
		return handled.Len() > 0
	})
}
