package metrics

import (
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
)

// counted is a metric for one kind of event that happens to messages.
type counted struct {
	kind       status.Kind
	name, help string
}

// delivered are the metrics for outgoing messages, with the names that channels and
// queues use.
func delivered() []counted {
	return []counted{
		{status.GetNoAck, "get_total", "Messages polled without acknowledgement"},
		{status.Get, "get_ack_total", "Messages polled, to be acknowledged"},
		{status.GetEmpty, "get_empty_total", "Polls that found nothing"},
		{status.DeliverNoAck, "messages_delivered_total", "Messages delivered to consumers that do not acknowledge"},
		{status.Deliver, "messages_delivered_ack_total", "Messages delivered to consumers that acknowledge"},
		{status.Redeliver, "messages_redelivered_total", "Messages handed out once more"},
		{status.Ack, "messages_acked_total", "Messages acknowledged by consumers"},
	}
}

// published are the metrics for incoming messages.
func published() []counted {
	return []counted{
		{status.Publish, "messages_published_total", "Messages published"},
		{status.Confirm, "messages_confirmed_total", "Messages confirmed to publishers"},
		{status.ReturnUnroutable, "messages_unroutable_returned_total", "Messages that no queue wanted and that went back"},
		{status.DropUnroutable, "messages_unroutable_dropped_total", "Messages that no queue wanted and that were dropped"},
	}
}

// totals writes how many objects there are. RabbitMQ has these metrics on the page with separate objects, too.
func totals(t *text, sum *status.VHost) {
	t.gauge("connections", "Connections currently open", float64(sum.Connections))
	t.gauge("channels", "Channels currently open", float64(sum.Channels))
	t.gauge("consumers", "Consumers currently connected", float64(sum.Consumers))
	t.gauge("queues", "Queues available", float64(sum.Queues))
	t.gauge("exchanges", "Exchanges available", float64(sum.Exchanges))
}

func queueSums(t *text, sum *status.VHost) {
	t.gauge("queue_messages_ready", "Messages ready to be delivered to consumers", float64(sum.Ready))
	t.gauge("queue_messages_unacked", "Messages delivered to consumers but not yet acknowledged", float64(sum.Unacked))
	t.gauge("queue_messages", "Sum of ready and unacknowledged messages", float64(sum.Ready+sum.Unacked))
	t.gauge("queue_messages_ready_bytes", "Size of the bodies of ready messages", float64(sum.ReadyBytes))
	t.gauge("queue_messages_unacked_bytes", "Size of the bodies of unacknowledged messages", float64(sum.UnackedBytes))
	t.gauge("queue_messages_bytes", "Size of the bodies of ready and unacknowledged messages", float64(sum.ReadyBytes+sum.UnackedBytes))
	t.gauge("queue_consumers", "Consumers on queues", float64(sum.Consumers))
	t.gauge("warren_queue_messages_delayed", "Messages that have come back and wait for their next delivery", float64(sum.Delayed))
	discarded := t.family("counter", "warren_messages_discarded_total", "Messages that were thrown away on request, by reason")
	for why, n := range sum.Discarded {
		t.sample(discarded, `reason="`+status.Discard(why).String()+`"`, float64(n))
	}
}

// protocolsInUse returns the protocols that have samples: AMQP 0-9-1, and any other that a client has used.
func protocolsInUse(sum *status.VHost) (list []status.Protocol) {
	for p := range status.Protocols {
		if p == status.AMQP091 || sum.ByProtocol[p] != (status.ProtocolTotals{}) {
			list = append(list, p)
		}
	}
	return list
}

// globals writes the metrics that begin with rabbitmq_global_, and the message sizes.
func globals(t *text, sum *status.VHost) {
	type totals = *status.ProtocolTotals
	protocols := protocolsInUse(sum)
	global := func(kind, name, help string, value func(totals) uint64) {
		name = t.family(kind, "global_"+name, help)
		for _, p := range protocols {
			t.sample(name, label("protocol", p.String()), float64(value(&sum.ByProtocol[p])))
		}
	}
	count := func(k status.Kind) func(totals) uint64 { return func(s totals) uint64 { return s.Published[k] } }
	global("counter", "messages_received_total", "Messages received from publishers", count(status.Publish))
	global("counter", "messages_received_confirm_total", "Messages received on channels with confirms or transactions", func(s totals) uint64 { return s.Inflow.ToConfirm })
	global("counter", "messages_confirmed_total", "Messages confirmed to publishers", count(status.Confirm))
	global("counter", "messages_routed_total", "Messages routed to queues, counted once for each queue", func(s totals) uint64 { return s.Inflow.Routed })
	global("counter", "messages_unroutable_returned_total", "Messages that no queue wanted and that went back", count(status.ReturnUnroutable))
	global("counter", "messages_unroutable_dropped_total", "Messages that no queue wanted and that were dropped", count(status.DropUnroutable))
	global("gauge", "publishers", "Channels on which something was published", func(s totals) uint64 { return uint64(s.Publishers) })
	global("gauge", "consumers", "Consumers", func(s totals) uint64 { return uint64(s.Consumers) })
	byType := func(name, help string, value func(*status.Counts) uint64) {
		name = t.family("counter", "global_"+name, help)
		for _, p := range protocols {
			for _, of := range []topology.QueueType{topology.Classic, topology.Quorum, topology.Stream} {
				t.sample(name, label("protocol", p.String())+","+queueType(of), float64(value(&sum.ByProtocol[p].ByType[of])))
			}
		}
	}
	byType("messages_delivered_total", "Messages handed out, pushed and polled", (*status.Counts).DeliverGet)
	for _, m := range []counted{
		{status.Deliver, "messages_delivered_consume_manual_ack_total", "Messages delivered to consumers that acknowledge"},
		{status.DeliverNoAck, "messages_delivered_consume_auto_ack_total", "Messages delivered to consumers that do not acknowledge"},
		{status.Get, "messages_delivered_get_manual_ack_total", "Messages polled, to be acknowledged"},
		{status.GetNoAck, "messages_delivered_get_auto_ack_total", "Messages polled without acknowledgement"},
		{status.GetEmpty, "messages_get_empty_total", "Polls that found nothing"},
		{status.Redeliver, "messages_redelivered_total", "Messages handed out once more"},
		{status.Ack, "messages_acknowledged_total", "Messages acknowledged by consumers"},
	} {
		byType(m.name, m.help, func(share *status.Counts) uint64 { return share[m.kind] })
	}
	var bounds []float64
	for _, b := range status.SizeBounds() {
		bounds = append(bounds, float64(b))
	}
	sizes := t.family("histogram", "message_size_bytes", "Size of messages received from publishers")
	for _, p := range protocols {
		in := &sum.ByProtocol[p].Inflow
		t.buckets(sizes, label("protocol", p.String()), bounds, in.Sizes[:], float64(in.Bytes))
	}
}

// channelSums writes totals under the names that older dashboards use. RabbitMQ forgets
// the counts of closed channels and connections. These totals keep them.
func channelSums(t *text, sum *status.VHost) {
	t.counter("connection_incoming_bytes_total", "Bytes received on connections", sum.ReadBytes)
	t.counter("connection_outgoing_bytes_total", "Bytes sent on connections", sum.WrittenBytes)
	t.gauge("connection_channels", "Channels on connections", float64(sum.Channels))
	t.gauge("channel_consumers", "Consumers on channels", float64(sum.Consumers))
	t.gauge("channel_messages_unacked", "Messages delivered on channels but not yet acknowledged", float64(sum.Unacked))
	t.gauge("channel_messages_unconfirmed", "Messages published on channels but not yet confirmed", float64(sum.Unconfirmed))
	for _, m := range append(published(), delivered()...) {
		t.counter("channel_"+m.name, m.help, sum.Counts[m.kind])
	}
	for _, m := range published() {
		t.counter("exchange_"+m.name, m.help, sum.Counts[m.kind])
	}
	for _, m := range delivered() {
		t.counter("queue_"+m.name, m.help, sum.Counts[m.kind])
	}
	var routed uint64
	for p := range sum.ByProtocol {
		routed += sum.ByProtocol[p].Inflow.Routed
	}
	for _, name := range publishedToQueues() {
		t.counter(name, "Messages published to queues, counted once for each queue", routed)
	}
}

// publishedToQueues returns the names of one metric in RabbitMQ, where they differ by their labels.
func publishedToQueues() []string {
	return []string{"queue_messages_published_total", "queue_exchange_messages_published_total"}
}

// queueType returns the label for a type of queues.
func queueType(t topology.QueueType) string { return `queue_type="rabbit_` + t.String() + `_queue"` }

// deadLetters writes dead letters with RabbitMQ's names. RabbitMQ also counts messages that queues without a dead-letter
// exchange drop. Here warren_queue_messages_dropped_total counts them.
func deadLetters(t *text, n *status.Churn) {
	last, safe := "", uint64(0)
	for _, d := range n.DeadLetters { // in order of their reasons
		name := "global_messages_dead_lettered_" + d.Reason + "_total"
		if name != last {
			last = name
			t.family("counter", name, "Dead letters for this reason")
		}
		strategy := "at_most_once"
		if d.AtLeastOnce {
			strategy = "at_least_once"
			safe += d.Count
		}
		t.sample(t.prefix+name, queueType(d.Type)+`,dead_letter_strategy="`+strategy+`"`, float64(d.Count))
	}
	t.one("counter", "global_messages_dead_lettered_confirmed_total", "Dead letters that their queues kept until they had arrived",
		queueType(topology.Quorum)+`,dead_letter_strategy="at_least_once"`, float64(safe))
}
