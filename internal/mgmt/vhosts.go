package mgmt

import (
	"strings"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

func (q *request) listVHosts() error {
	names := q.Visible()
	if q.Caller.Monitors() {
		names = q.VHosts()
	}
	return httpapi.List[string]{
		Things: names, Paging: true, Name: func(s string) string { return s }, Before: strings.Compare,
		Row: func(name string) object {
			s := q.api.Sums.VHostStatus(name)
			return q.vhostRow(&s)
		},
	}.Send(q.Request)
}

func (q *request) getVHost() error {
	if q.Params[0] == "" { // Rascal asks for /api/vhosts// when it means %2F; see its PUT
		q.Params[0] = "/"
	}
	name, err := q.VHost(0)
	if err != nil {
		return err
	}
	s := q.api.Sums.VHostStatus(name)
	return q.Reply(q.vhostRow(&s))
}

func (q *request) vhostRow(s *status.VHost) object {
	c := q.api.Settings.Catalog()
	entry, _ := c.Get(catalog.Key{Kind: catalog.VHosts, Name: s.Name})
	v, metadata := catalog.VHostOf(entry), definitions.Metadata(c, s.Name)
	o := object{
		{"name", s.Name}, {"metadata", metadata}, {"protected_from_deletion", v.Protected}, {"tracing", v.Tracing},
		{"cluster_state", object{{q.api.NodeName, "running"}}},
	}
	for _, name := range []string{"description", "tags", "default_queue_type"} { // these are repeated here
		value, _ := metadata.Get(name)
		o = o.With(name, value)
	}
	if s.Queues > 0 {
		o = queueTotals(o, s.Ready, s.Unacked, s.ReadyRate, s.UnackedRate)
	}
	if s.ReadBytes > 0 {
		o = counted(o, "recv_oct", s.ReadBytes, s.ReadBytesRate)
		o = counted(o, "send_oct", s.WrittenBytes, s.WrittenBytesRate)
	}
	if s.Discarded != (status.Discards{}) {
		var reasons object
		for why, n := range s.Discarded {
			reasons = reasons.With(status.Discard(why).String(), n)
		}
		o = o.With("messages_discarded", reasons)
	}
	stats := messageStats(&s.Counts, &s.Rates, publishKinds())
	if len(stats) > 0 { // RabbitMQ shows either all of these or none
		stats = appendKinds(object{}, &s.Counts, &s.Rates, append(publishKinds(), deliverKinds()...))
		stats = counted(stats, "deliver_get", s.Counts.DeliverGet(), s.Rates.DeliverGet())
	}
	return withStats(o, stats)
}
