package checks

import (
	"cmp"
	"fmt"
	"net/url"

	"github.com/warrenmq/warren/internal/mgmt/rows"
)

// deadLettering checks where each queue's dead letters go.
func (x *examination) deadLettering() {
	x.work(func(q *rows.Queue) {
		exchange, has := q.Argument("x-dead-letter-exchange").(string)
		_, parks := q.Argument("x-parking-queue").(string)
		switch {
		case parks: // nothing is dropped but what consumers reject
		case !has && q.Dropped > 0:
			x.add(Finding{NoDeadLetters, Loss, q.VHost, "queue " + q.Name,
				fmt.Sprintf("%s dropped since the broker started, and neither an argument nor a policy names a dead-letter exchange", wasWere(q.Dropped)),
				"messages that expire, or exceed a length limit or the delivery limit, are deleted without a trace",
				x.give(q, map[string]any{"parking-queue": "parked"})})
		case !has && !x.deadLetters[placeOf(q)]:
			x.add(Finding{NoDeadLetters, Risk, q.VHost, "queue " + q.Name,
				"neither an argument nor a policy names a dead-letter exchange",
				"messages that are rejected, expire, or exceed a length limit or the delivery limit are deleted without a trace",
				x.giveDeadLetters(q)})
		case has:
			if why, mend := x.leadsNowhere(q, exchange); why != "" {
				x.add(Finding{DeadLettersLost, Loss, q.VHost, "queue " + q.Name, why,
					"the broker drops every dead letter without a trace, or with at-least-once keeps it in the queue forever", mend})
			}
		}
		if q.Argument("x-dead-letter-strategy") == "at-least-once" {
			x.atLeastOnce(q, has)
		}
	})
}

func (x *examination) giveDeadLetters(q *rows.Queue) string {
	return x.give(q, map[string]any{"dead-letter-exchange": "", deadLetterKeyPolicy: q.Name + ".dlq"})
}

// leadsNowhere says why dead letters of q reach no queue, and how to mend that. It finds
// only what can be told without knowing their keys.
func (x *examination) leadsNowhere(q *rows.Queue, exchange string) (why, mend string) {
	key := deadLetterKey(q)
	if exchange == "" {
		if key == "" || x.queues[Place{q.VHost, key}] != nil {
			return "", ""
		}
		return fmt.Sprintf("its dead letters go to queue %s, which does not exist", key), x.declareForDeadLetters(q, key)
	}
	p := Place{q.VHost, exchange}
	e := x.exchanges[p]
	if e == nil {
		return fmt.Sprintf("its dead-letter exchange %s does not exist", exchange),
			x.suggest(q.VHost, "declare exchange", exchange, "--type=fanout") + " && " + x.declareForDeadLetters(q, q.Name+".dlq") + " && " +
				x.suggestBind(q.VHost, exchange, q.Name+".dlq", orAny(key, q.Name))
	}
	if x.alternate(p) != "" {
		return "", ""
	}
	for _, b := range x.bindings[p] {
		if e.Type != "direct" || key == "" || b.Key == key {
			return "", ""
		}
	}
	return fmt.Sprintf("no queue is bound to its dead-letter exchange %s (%s) for them", exchange, e.Type),
		x.declareForDeadLetters(q, q.Name+".dlq") + " && " + x.suggestBind(q.VHost, exchange, q.Name+".dlq", orAny(key, q.Name))
}

func orAny(key, otherwise string) string {
	return cmp.Or(key, otherwise)
}

// atLeastOnce checks whether the strategy at-least-once is in force.
func (x *examination) atLeastOnce(q *rows.Queue, hasExchange bool) {
	overflow, _ := q.Argument("x-overflow").(string)
	why := ""
	switch {
	case q.Type != "quorum":
		why = "the queue is not a quorum queue"
	case !hasExchange:
		why = "there is no dead-letter exchange"
	case overflow != "reject-publish":
		why = "x-overflow is " + orAny(overflow, "drop-head") + " and not reject-publish"
	default:
		return
	}
	x.add(Finding{AtMostOnce, Risk, q.VHost, "queue " + q.Name,
		"x-dead-letter-strategy is at-least-once, but " + why,
		"the server uses at-most-once instead, and says so only in its log: a dead letter is lost if its target cannot take it at that moment",
		x.alsoAtLeastOnce(q, overflow)})
}

// alsoAtLeastOnce says how to put the strategy into force.
func (x *examination) alsoAtLeastOnce(q *rows.Queue, overflow string) string {
	_, byArgument := q.Arguments["x-overflow"]
	switch {
	case q.Type != "quorum":
		return "declare the queue as a quorum queue under another name: " + x.suggest(q.VHost, "topology apply", "NAME")
	case byArgument && overflow != "reject-publish" && !x.warren():
		return "delete the queue and declare it again with x-overflow reject-publish: the argument takes precedence over policies"
	}
	return x.give(q, map[string]any{"overflow": "reject-publish"})
}

// giveLimit says how to give a queue a delivery limit.
func (x *examination) giveLimit(q *rows.Queue, set bool) string {
	if _, byArgument := q.Arguments["x-delivery-limit"]; byArgument && set && x.rabbitBefore(4) {
		return "delete the queue and declare it again without x-delivery-limit -1, or with 20"
	}
	return x.give(q, map[string]any{"delivery-limit": 20})
}

// limits finds queues that redeliver without end.
func (x *examination) limits() {
	x.work(func(q *rows.Queue) {
		if q.Type != "quorum" || x.deadLetters[placeOf(q)] {
			return // looking at dead letters must not use up a limit
		}
		limit, set := q.Argument("x-delivery-limit").(float64)
		if set && limit >= 0 || !set && !x.rabbitBefore(4) {
			return
		}
		seen := "no delivery limit is set, and RabbitMQ has none before 4.0"
		if set {
			seen = "x-delivery-limit is -1"
		}
		x.add(Finding{NoDeliveryLimit, Risk, q.VHost, "queue " + q.Name, seen,
			"a message that crashes its consumer is redelivered forever: it holds up the others, and never becomes a dead letter",
			x.giveLimit(q, set)})
	})
}

// loopRedeliveries is the number of redeliveries between two looks that suggests a loop.
const loopRedeliveries = 10

func (x *examination) redelivering() {
	if x.first == x.now {
		return
	}
	x.work(func(q *rows.Queue) {
		before := x.before[placeOf(q)]
		if before == nil || q.Stats.Redeliver < before.Stats.Redeliver {
			return
		}
		again, acked := q.Stats.Redeliver-before.Stats.Redeliver, q.Stats.Ack-min(before.Stats.Ack, q.Stats.Ack)
		if again < loopRedeliveries || again <= acked {
			return
		}
		x.add(Finding{RedeliveryLoop, Risk, q.VHost, "queue " + q.Name,
			fmt.Sprintf("%s and %s within %v", redeliveries(again), count(int(acked), "acknowledgement"), x.o.Interval),
			"consumers requeue messages, or crash, again and again: they spend their time on messages that fail while others wait, and at a delivery limit the queue drops or dead-letters them",
			"in the program: if a message fails, do not requeue it at once, but retry it later (reliable.Consume with a RetryPolicy); reject messages that can never succeed"})
	})
}

func redeliveries(n uint64) string {
	if n == 1 {
		return "1 redelivery"
	}
	return fmt.Sprintf("%d redeliveries", n)
}

// stuck finds dead letters that do not leave their queue.
func (x *examination) stuck() {
	if x.first == x.now {
		return
	}
	for i := range x.now.Queues {
		q := &x.now.Queues[i]
		before := x.before[placeOf(q)]
		if q.DeadLettering == 0 || before == nil || before.DeadLettering == 0 || !x.meant(q.Name) {
			continue
		}
		exchange, _ := q.Argument("x-dead-letter-exchange").(string)
		mend := x.suggestBind(q.VHost, orAny(exchange, "EXCHANGE"), "QUEUE", "KEY")
		if x.network[placeOf(q)] {
			mend = ApplyTopology(x.o.Broker, q.VHost) + ": it puts the network and its alternate exchange in order"
		}
		x.add(Finding{DeadLettersStuck, Loss, q.VHost, "queue " + q.Name,
			fmt.Sprintf("%s could not be handed to exchange %s in both readings, %v apart", count(q.DeadLettering, "dead letter"), orAny(exchange, "(default)"), x.o.Interval),
			"nothing is lost yet, but they do not arrive; 32 of them hold up all others in the queue, and once the queue is full, it refuses publishes",
			mend})
	}
}

// waiting finds messages that nobody consumes, or not fast enough.
func (x *examination) waiting() {
	x.work(func(q *rows.Queue) {
		before := x.before[placeOf(q)]
		// RabbitMQ lists a new consumer at once, but counts it in the queue's own row some seconds later.
		consumers := max(q.Consumers, len(x.consumers[placeOf(q)]))
		if q.HeldKeys > 0 {
			x.add(Finding{KeysHeld, Risk, q.VHost, "queue " + q.Name,
				count(q.HeldKeys, "key") + " held by dead letters",
				"messages with these keys are not delivered until the dead letters come back or somebody releases the keys",
				"redrive the dead letters: " + x.suggest(q.VHost, "dlq redrive", "DEAD-LETTER-QUEUE", "--all") +
					" ; or release the keys: DELETE /api/queues/" + url.PathEscape(q.VHost) + "/" + url.PathEscape(q.Name) + "/held-keys"})
		}
		switch p := placeOf(q); {
		case x.lost[p]:
		case x.deadLetters[p] && consumers == 0 && q.Messages > 0:
			x.add(Finding{DeadLettersWait, Suspicion, q.VHost, "queue " + q.Name,
				fmt.Sprintf("%s, and no consumer", count(q.Messages, "dead letter")),
				"nobody has noticed this failed work; if the queue has a length limit or a time to live, the broker deletes it in the end",
				fmt.Sprintf("look at them: %s ; send them back once the cause is fixed: %s ; or delete them: %s",
					x.suggest(q.VHost, "dlq ls", q.Name), x.suggest(q.VHost, "dlq redrive", q.Name, "--all"), x.suggest(q.VHost, "dlq purge", q.Name, "--all"))})
		case x.deadLetters[p]:
		case consumers == 0 && q.Ready > 0 && q.Argument("x-message-ttl") == nil:
			x.add(Finding{NoConsumer, Risk, q.VHost, "queue " + q.Name,
				fmt.Sprintf("%s ready, and no consumer", count(q.Ready, "message")),
				"nobody handles them; if memory or disk space runs out, the broker blocks all publishers; if the queue has a length limit, it drops the oldest",
				"start its consumer; or if nobody needs the queue any more: " + x.suggest(q.VHost, "delete queue", q.Name)})
		case x.first != x.now && before != nil && consumers > 0 && q.Ready >= x.o.Backlog && q.Ready > before.Ready:
			x.add(Finding{GrowingBacklog, Risk, q.VHost, "queue " + q.Name,
				fmt.Sprintf("%d messages are ready, %d more than %v ago, although it has %s", q.Ready, q.Ready-before.Ready, x.o.Interval, count(consumers, "consumer")),
				"messages are handled later and later; if memory or disk space runs out, the broker blocks all publishers",
				fmt.Sprintf("see what they wait for: %s ; start more consumers, or raise their concurrency (reliable.Concurrency); to slow publishers instead, give the queue x-max-length and x-overflow reject-publish", x.suggest(q.VHost, "ctl explain_queue", q.Name))})
		}
	})
}

// ids finds messages that cannot be told from their duplicates.
func (x *examination) ids() {
	x.work(func(q *rows.Queue) {
		samples, without := x.o.Samples[placeOf(q)], 0
		for _, m := range samples {
			if m.Properties.Text("message_id") == "" {
				without++
			}
		}
		if without == 0 {
			return
		}
		seen, severity := fmt.Sprintf("%d of %s that were looked at have no message_id", without, count(len(samples), "message")), Suspicion
		if q.Stats.Redeliver > 0 {
			seen += fmt.Sprintf(", and the queue has redelivered %d times", q.Stats.Redeliver)
		}
		x.add(Finding{NoMessageID, severity, q.VHost, "queue " + q.Name, seen,
			"no message is lost, but some may be handled twice: any message can be redelivered, and without an id a consumer cannot recognize it. This is harmless if the body contains a key, or if handling a message twice has the same effect",
			"in the program: set MessageId, and keep it when you publish a message again; reliable.NewPublisher does this, and reliable.Idempotent uses the id"})
	})
}
