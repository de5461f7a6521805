package mgmt

import (
	"cmp"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/mgmt/history"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// queueHandle stores its names, because lists are sorted by them.
type queueHandle struct {
	status.Handle[status.Queue]
	vhost, name string
}

func (q *request) listQueues() error         { return q.sendQueues(q.Visible(), false) }
func (q *request) listQueuesDetailed() error { return q.sendQueues(q.Visible(), true) }

func (q *request) listVHostQueues() error {
	vhost, err := q.VHost(0)
	if err != nil {
		return err
	}
	return q.sendQueues([]string{vhost}, false)
}

// listUserQueues lists the queues that a user has declared, even if the user no longer exists.
func (q *request) listUserQueues() error {
	all := slices.DeleteFunc(q.queuesOf(q.Visible()), func(h queueHandle) bool { return h.Status().Def.User != q.Params[0] })
	return q.sendQueueList(all, false)
}

func (q *request) queuesOf(vhosts []string) (all []queueHandle) {
	for _, v := range vhosts {
		handles := q.api.Topology.Queues(v)
		all = slices.Grow(all, len(handles))
		for _, h := range handles {
			all = append(all, queueHandle{h, v, h.Name()})
		}
	}
	return all
}

func (q *request) sendQueues(vhosts []string, detailed bool) error {
	return q.sendQueueList(q.queuesOf(vhosts), detailed)
}

func (q *request) sendQueueList(all []queueHandle, detailed bool) error {
	return httpapi.List[queueHandle]{
		Things: all, Paging: true, Column: queueColumn, Name: func(h queueHandle) string { return h.name },
		Before: func(a, b queueHandle) int {
			return cmp.Or(strings.Compare(a.vhost, b.vhost), strings.Compare(a.name, b.name))
		},
		Row: func(h queueHandle) object {
			s := h.Status()
			if detailed {
				return q.queueDetail(h.Handle, &s)
			}
			return q.queueListed(&s)
		},
	}.Send(q.Request)
}

// queueColumn returns the columns by which lists of queues are usually sorted.
func queueColumn(h queueHandle, name string) (any, bool) {
	switch name {
	case "name":
		return h.name, true
	case "vhost":
		return h.vhost, true
	case "messages", "messages_ready", "messages_unacknowledged", "consumers":
	default:
		return nil, false
	}
	s := h.Status()
	switch name {
	case "messages_ready":
		return s.Ready, true
	case "messages_unacknowledged":
		return s.Unacked, true
	case "consumers":
		return s.Consumers, true
	}
	return s.Ready + s.Unacked + s.DeadLettering + s.Delayed, true
}

// queueListed describes a queue in a list, where members without a value are left out.
func (q *request) queueListed(s *status.Queue) object {
	o := q.queueRow(s)
	if q.List.NoStats {
		return o
	}
	if s.ExclusiveTag != "" {
		o = o.With("exclusive_consumer_tag", s.ExclusiveTag)
	}
	if s.ActiveTag != "" {
		o = o.With("single_active_consumer_tag", s.ActiveTag)
	}
	if s.Policy != "" {
		o = o.With("policy", s.Policy)
	}
	if s.OperatorPolicy != "" {
		o = o.With("operator_policy", s.OperatorPolicy)
	}
	return o
}

// queueRow returns the members that all views of a queue share.
func (q *request) queueRow(s *status.Queue) object {
	d := s.Def
	o := object{
		{"name", d.Name}, {"vhost", s.VHost}, {"type", d.Config.Type.String()}, {"node", q.api.NodeName}, {"state", "running"},
		{"durable", d.Durable}, {"auto_delete", d.AutoDelete}, {"exclusive", d.Exclusive}, {"arguments", httpapi.Table(d.Args)},
		{"internal", false}, {"internal_owner", false},
		{"effective_policy_definition", httpapi.Table(policy.Effective(s.PolicyDefinition, s.OperatorDefinition))},
	}
	if d.Config.Type != topology.Classic {
		node := []string{q.api.NodeName} // the queue's group has one member
		o = append(o, member{"leader", q.api.NodeName}, member{"members", node}, member{"online", node})
	}
	if d.Config.Type == topology.Quorum {
		o = append(o, member{"delivery_limit", s.DeliveryLimit})
	}
	if q.List.NoStats {
		o = append(o, member{"policy", orNull(s.Policy)}, member{"operator_policy", orNull(s.OperatorPolicy)})
		if q.List.TotalsAnyway {
			o = append(o, member{"messages", s.Ready + s.Unacked + s.DeadLettering + s.Delayed}, member{"messages_ready", s.Ready},
				member{"messages_unacknowledged", s.Unacked})
		}
		return o
	}
	return q.queueNumbers(o, s)
}

func (q *request) queueNumbers(o object, s *status.Queue) object {
	capacity := 0.0
	if s.Willing {
		capacity = 1
	}
	o = append(o,
		member{"consumers", s.Consumers}, member{"consumer_capacity", capacity}, member{"consumer_utilisation", capacity},
		member{"memory", s.MemoryBytes()},
		member{"message_bytes", s.ReadyBytes + s.UnackedBytes + s.DeadLetteringBytes + s.DelayedBytes}, member{"message_bytes_ready", s.ReadyBytes},
		member{"message_bytes_unacknowledged", s.UnackedBytes},
	)
	o = counted(o, "messages", s.Ready+s.Unacked+s.DeadLettering+s.Delayed, s.ReadyRate+s.UnackedRate)
	o = readyAndUnacked(o, s.Ready, s.Unacked, s.ReadyRate, s.UnackedRate)
	if d := s.Def.Config; d.Type == topology.Quorum {
		o = append(o, member{"messages_dlx", s.DeadLettering}, member{"message_bytes_dlx", s.DeadLetteringBytes}, member{"messages_delayed", s.Delayed})
	}
	if d := s.Def.Config; d.Type == topology.Classic && s.Delayed > 0 {
		o = o.With("messages_delayed", s.Delayed)
	}
	if s.Paused {
		o = o.With("paused", true)
	}
	if s.Dropped > 0 {
		o = o.With("messages_dropped", s.Dropped)
	}
	if s.HeldKeys > 0 {
		o = o.With("held_keys", s.HeldKeys)
	}
	if s.Deduplicates {
		o = o.With("deduplication_values", s.Values).With("messages_deduplicated", s.Duplicates)
	}
	if s.Def.Durable {
		o = o.With("messages_transient_published", s.Transient)
	}
	o = withStats(o, messageStats(&s.Counts, &s.Rates, []status.Kind{status.Publish}))
	return q.withSamples(o, func() []history.Point { return q.queuePoints(s) })
}

// queuePoints returns the history of a queue, or only its present state if there is no
// history.
func (q *request) queuePoints(s *status.Queue) []history.Point {
	if points := q.api.History.Queue(s.VHost, s.Def.Name); points != nil {
		return points
	}
	return []history.Point{{At: q.api.Now(), Reading: status.Reading{Ready: s.Ready, Unacked: s.Unacked, Others: s.DeadLettering + s.Delayed, Counts: s.Counts}}}
}

// queueDetail describes a single queue.
func (q *request) queueDetail(h status.Handle[status.Queue], s *status.Queue) object {
	o := q.queueRow(s)
	if q.List.NoStats {
		return o
	}
	o = append(o, member{"policy", orNull(s.Policy)}, member{"operator_policy", orNull(s.OperatorPolicy)},
		member{"single_active_consumer_tag", orNull(s.ActiveTag)}, member{"incoming", []any{}}, member{"deliveries", []any{}})
	if s.Def.Config.Type == topology.Classic {
		var head any
		if seconds, ok := status.HeadTimestamp(h); ok {
			head = seconds
		}
		o = append(o, member{"exclusive_consumer_tag", orNull(s.ExclusiveTag)}, member{"head_message_timestamp", head})
	}
	if len(s.Positions) > 0 {
		rows := make([]object, len(s.Positions))
		for i, p := range s.Positions {
			rows[i] = object{{"name", p.Name}, {"next_offset", p.Next}, {"consumers", p.Consumers}}
		}
		o = o.With("consumer_positions", rows)
	}
	if s.Def.Exclusive && q.List.Columns.Wants("owner_pid_details") {
		if c := q.connectionByID(s.Def.Owner); c != nil {
			o = o.With("owner_pid_details", connectionDetails(c))
		}
	}
	if q.List.Columns.Wants("consumer_details") {
		o = o.With("consumer_details", q.consumerRows(q.api.Lookup.QueueConsumers(s.VHost, s.Def.Name)))
	}
	return o
}

func orNull(s string) any {
	if s == "" {
		return nil
	}
	return s
}

// queue finds the queue that parameters 0 and 1 of the path name.
func (q *request) queue() (status.Handle[status.Queue], error) {
	vhost, err := q.VHost(0)
	if err != nil {
		return nil, err
	}
	h := q.api.Lookup.Queue(vhost, q.Params[1])
	if h == nil {
		return nil, httpapi.ErrNotFound()
	}
	return h, nil
}

func (q *request) getQueue() error {
	h, err := q.queue()
	if err != nil {
		return err
	}
	s := h.Status()
	return q.Reply(q.queueDetail(h, &s))
}

// queueBindings lists the bindings of a queue. As in RabbitMQ, a queue that does not
// exist has the default binding.
func (q *request) queueBindings() error {
	vhost, err := q.VHost(0)
	if name := q.Params[1]; err == nil && q.api.Lookup.Queue(vhost, name) == nil {
		b := topology.Binding{Dest: name, Kind: exchange.Queue, Key: name}
		return q.Reply([]object{bindingRow(vhostBinding{b, vhost})})
	}
	return q.sendBindingsOf(status.Bindings{To: q.Params[1], ToKind: exchange.Queue, FromAll: true})
}
