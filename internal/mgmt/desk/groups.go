package desk

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// maxGroups limits the number of groups. All further dead letters are counted as one
// group.
const maxGroups = 500

// listDeadLetterQueues lists the queues whose oldest message is a dead letter.
func (d *Desk) listDeadLetterQueues(q *httpapi.Request) error {
	rows := []httpapi.Object{}
	for _, vhost := range q.Visible() {
		queues := d.Broker.Queues(vhost)
		slices.SortFunc(queues, func(a, b status.Handle[status.Queue]) int { return strings.Compare(a.Name(), b.Name()) })
		for _, h := range queues {
			if deadletter.IsDelayQueue(h.Name()) {
				continue
			}
			s := h.Status()
			if s.Ready+s.Unacked == 0 {
				continue
			}
			first := &deadletter.Letter{}
			_, _, err := d.Broker.Browse(vhost, h.Name(), d.Start, 0, func(m *status.Browsed) bool {
				first = letterOf(h.Name(), m)
				return false
			})
			if err != nil || !first.Dead() {
				continue // it was deleted meanwhile, or has no dead letters
			}
			rows = append(rows, httpapi.Object{{"vhost", vhost}, {"name", h.Name()}, {"messages", s.Ready + s.Unacked},
				{"messages_ready", s.Ready}, {"consumers", s.Consumers}, {"oldest", stamp(first.Died)}, {"origin", first.Queue}})
		}
	}
	return q.Reply(rows)
}

// group is a set of dead letters that died for the same reason.
type group struct {
	reason, origin, kind, messageType string
}

func groupOf(l *deadletter.Letter) group {
	return group{l.Reason, l.Queue, deadletter.KindOf(l.Error), l.Properties.Type}
}

type groupCount struct {
	messages int
	recent   int // those that died within the last hour
	bytes    int64
	oldest   any
	newest   any
	sample   string // the text of one error
}

// groupDeadLetters counts the dead letters of a queue by reason, origin, error and type.
func (d *Desk) groupDeadLetters(q *httpapi.Request) error {
	vhost, name, err := d.queue(q)
	if err != nil {
		return err
	}
	f, err := filterOf(q.HTTP.URL.Query().Get)
	if err != nil {
		return err
	}
	look := d.mayLook(&q.Caller, vhost, name)
	if f.looksInside() && !look {
		return errMayNotRead(name)
	}
	f.Dead = true
	groups, recently := make(map[group]*groupCount), d.Now().Add(-time.Hour)
	scanned, bytes := 0, 0
	_, more, err := d.Broker.Browse(vhost, name, d.Start, f.bodyBytes(), func(m *status.Browsed) bool {
		scanned++
		bytes += len(m.Body)
		if l := letterOf(name, m); f.matches(m, l) {
			count(groups, l, m.BodyBytes, look, recently)
		}
		return scanned < 4*maxScanned && bytes < maxScannedBytes && q.HTTP.Context().Err() == nil
	})
	if err != nil {
		return httpapi.ProtocolFailure(err)
	}
	rows := make([]httpapi.Object, 0, len(groups))
	for g, c := range groups {
		o := httpapi.Object{{"messages", c.messages}, {"reason", g.reason}, {"origin", g.origin}, {"bytes", c.bytes}, {"oldest", c.oldest}, {"newest", c.newest}, {"last_hour", c.recent}}
		if look {
			o = append(o, httpapi.Member{"error", g.kind}, httpapi.Member{"sample", c.sample}, httpapi.Member{"type", g.messageType})
		}
		rows = append(rows, o)
	}
	slices.SortFunc(rows, func(a, b httpapi.Object) int {
		return cmp.Or(cmp.Compare(b[0].Value.(int), a[0].Value.(int)), strings.Compare(fmt.Sprint(a), fmt.Sprint(b)))
	})
	return q.Reply(httpapi.Object{{"groups", rows}, {"scanned", scanned}, {"complete", !more}})
}

// count adds a dead letter to its group. It counts as recent if it died after recently.
func count(groups map[group]*groupCount, l *deadletter.Letter, bodyBytes int64, look bool, recently time.Time) {
	g := groupOf(l)
	if g.reason, g.origin = clip(g.reason), clip(g.origin); !look {
		g.kind, g.messageType = "", ""
	}
	c := groups[g]
	if c == nil && len(groups) >= maxGroups {
		g = group{}
		c = groups[g]
	}
	if c == nil {
		c = &groupCount{oldest: stamp(l.Died), sample: clip(l.Error)}
		groups[g] = c
	}
	c.messages++
	if l.Died.After(recently) {
		c.recent++
	}
	c.bytes += bodyBytes
	c.newest = stamp(l.Died)
}

// clip shortens a text that a publisher has written into a header, because many such
// texts are held at the same time.
func clip(s string) string {
	if len(s) <= deadletter.MaxKindBytes {
		return s
	}
	return strings.ToValidUTF8(strings.Clone(s[:deadletter.MaxKindBytes]), "")
}
