package checks

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/mgmt/rows"
)

// autoAcks finds consumers that receive messages without acknowledging them. It skips
// exclusive queues: these end with the consumer's connection, so acknowledgements would
// save nothing.
func (x *examination) autoAcks() {
	for i := range x.now.Queues {
		q := &x.now.Queues[i]
		if q.Exclusive || x.network[placeOf(q)] || !x.meant(q.Name) {
			continue
		}
		var auto []rows.Consumer
		for _, c := range x.consumers[placeOf(q)] {
			if !c.AckRequired {
				auto = append(auto, c)
			}
		}
		severity, seen := Loss, ""
		switch {
		case len(auto) > 0:
			seen = fmt.Sprintf("%s without acknowledgements: %s", count(len(auto), "consumer"), who(auto))
			if q.AutoDelete {
				severity, seen = Suspicion, seen+"; the queue is deleted when its last consumer ends"
			}
		case q.Stats.DeliverNoAck > 0 && !q.AutoDelete:
			severity, seen = Risk, wasWere(q.Stats.DeliverNoAck)+" sent to consumers without acknowledgements, which are no longer subscribed"
		case q.Stats.DeliverNoAck+q.Stats.GetNoAck > 0: // basic.get may have been a person who looked at a message
			severity, seen = Suspicion, wasWere(q.Stats.DeliverNoAck+q.Stats.GetNoAck)+" taken without acknowledgement"
		default:
			continue
		}
		x.add(Finding{AutoAck, severity, q.VHost, "queue " + q.Name, seen,
			"if such a consumer crashes, stops or loses its connection, all messages that it has received but not handled are lost",
			"in the program: call ch.Consume(queue, tag, false, …) instead of using autoAck true, and d.Ack(false) after handling the message"})
	}
}

// consuming finds consumers without a prefetch limit.
func (x *examination) consuming() {
	global := map[string]int{}
	for _, ch := range x.now.Channels {
		global[ch.Name] = ch.GlobalPrefetch
	}
	x.work(func(q *rows.Queue) {
		var unlimited []rows.Consumer
		for _, c := range x.consumers[placeOf(q)] {
			if c.AckRequired && c.Prefetch == 0 && global[c.Channel.Name] == 0 {
				unlimited = append(unlimited, c)
			}
		}
		if len(unlimited) > 0 {
			x.add(Finding{UnlimitedPrefetch, Risk, q.VHost, "queue " + q.Name,
				fmt.Sprintf("%s without a prefetch limit: %s", count(len(unlimited), "consumer"), who(unlimited)),
				"nothing is lost immediately, but one consumer gets the whole backlog and may run out of memory; then all these messages are redelivered, and count against a delivery limit",
				"in the program: ch.Qos(20, 0, false) before ch.Consume"})
		}
	})
}

// who names the consumers and their connections, at most three.
func who(list []rows.Consumer) string {
	var names []string
	for _, c := range list {
		name := quoted(c.Tag)
		if c.Channel.Name != "" {
			name += fmt.Sprintf(" of user %s on %s", c.Channel.User, c.Channel.Connection)
		}
		names = append(names, name)
	}
	return some(names)
}

func quoted(s string) string { return fmt.Sprintf("%q", s) }

func some(names []string) string {
	slices.Sort(names)
	names = slices.Compact(names)
	const shown = 3
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

// publishing checks the channels that have published, grouped by user.
func (x *examination) publishing() {
	type publisher struct{ vhost, user string }
	unconfirmed, dropped := map[publisher][]string{}, map[publisher][]string{}
	published, lost := map[publisher]uint64{}, map[publisher]uint64{}
	var order []publisher
	for _, ch := range x.now.Channels {
		p := publisher{ch.VHost, ch.User}
		if !slices.Contains(order, p) {
			order = append(order, p)
		}
		// RabbitMQ reports the mode of a channel seconds later than the numbers of its publishes and confirms.
		confirms := ch.Confirm == nil || *ch.Confirm || ch.Stats.Confirm > 0
		if ch.Stats.Publish > 0 && !confirms && !ch.Transactional {
			unconfirmed[p] = append(unconfirmed[p], ch.Name)
			published[p] += ch.Stats.Publish
		}
		if ch.Stats.DropUnroutable > 0 {
			dropped[p] = append(dropped[p], ch.Name)
			lost[p] += ch.Stats.DropUnroutable
		}
	}
	for _, p := range order {
		if list := unconfirmed[p]; len(list) > 0 {
			x.add(Finding{Unconfirmed, Loss, p.vhost, "publisher of user " + p.user,
				fmt.Sprintf("%s published on %s without confirms: %s", count(int(published[p]), "message"), count(len(list), "channel"), some(list)),
				"messages are lost if the connection breaks or the broker stops while they are on their way, or if the broker refuses them (a full queue, a failed disk), and the publisher does not notice",
				"in the program: call ch.Confirm(false) once, and wait for the confirm of each publish; reliable.NewPublisher always does this"})
		}
		if list := dropped[p]; len(list) > 0 {
			x.add(Finding{Unroutable, Loss, p.vhost, "publisher of user " + p.user,
				fmt.Sprintf("%s found no queue and were dropped, on %s", count(int(lost[p]), "message"), some(list)),
				"these messages are lost, because no queue was bound to the exchange for their routing key",
				x.suggestBind(p.vhost, "EXCHANGE", "QUEUE", "KEY") + " ; and in the program publish with mandatory true, and read the returns"})
		}
	}
}

// serverTimeout is RabbitMQ's default for consumer_timeout.
const serverTimeout = 30 * time.Minute

// timeouts compares how long handlers may take with how long the server waits.
func (x *examination) timeouts() {
	if x.o.HandlerTimeout == 0 {
		return
	}
	x.work(func(q *rows.Queue) {
		var late []rows.Consumer
		shortest, known := time.Duration(0), true
		for _, c := range x.consumers[placeOf(q)] {
			limit, sure := x.consumerTimeout(q, &c)
			if limit == 0 || !c.AckRequired || limit > x.o.HandlerTimeout {
				continue
			}
			if late = append(late, c); shortest == 0 || limit < shortest {
				shortest, known = limit, sure
			}
		}
		if len(late) == 0 {
			return
		}
		how := "the server waits"
		if !known {
			how = "the server waits, unless consumer_timeout is set otherwise, which its API does not show,"
		}
		x.add(Finding{ConsumerTimeout, Risk, q.VHost, "queue " + q.Name,
			fmt.Sprintf("handlers may take %v, %s %v for an acknowledgement of %s", x.o.HandlerTimeout, how, shortest, who(late)),
			"the server requeues the message while it is still being handled, and closes the channel: the message is handled twice, and each time counts against a delivery limit",
			x.longerTimeout(q)})
	})
}

func (x *examination) longerTimeout(q *rows.Queue) string {
	longer := 2 * x.o.HandlerTimeout
	if x.rabbitBefore(4) {
		return fmt.Sprintf("consumer_timeout = %d in rabbitmq.conf, or make the handler shorter", longer.Milliseconds())
	}
	return x.give(q, map[string]any{"consumer-timeout": longer.Milliseconds()})
}

// consumerTimeout returns how long an acknowledgement may take, or 0 if there is no
// limit. sure is false if the result is only RabbitMQ's default.
func (x *examination) consumerTimeout(q *rows.Queue, c *rows.Consumer) (limit time.Duration, sure bool) {
	if x.warren() {
		return time.Duration(c.TimeoutMillis) * time.Millisecond, true
	}
	if c.TimeoutMillis > 0 {
		return time.Duration(c.TimeoutMillis) * time.Millisecond, true
	}
	if ms, ok := c.Arguments.Number("x-consumer-timeout"); ok {
		return time.Duration(ms) * time.Millisecond, true
	}
	if ms, ok := q.Argument("x-consumer-timeout").(float64); ok {
		return time.Duration(ms) * time.Millisecond, true
	}
	return serverTimeout, false
}
