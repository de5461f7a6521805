package streams

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/streamlog"
)

// Consumers with the same name (x-stream-consumer) read a stream together: one of them gets messages, and when it
// leaves, the next one goes on after what it has acknowledged. The position is in the stream's files, so it
// survives a restart.

const (
	// maxGroups bounds the names of a stream.
	maxGroups = 1000
	// maxGroupBytes bounds a name, because its length is one byte in the file.
	maxGroupBytes = 255
	// saveAfter is how long an acknowledgement may wait until the position is in the file.
	saveAfter = queue.Time(time.Second)
	nothing   = math.MaxUint64 // of group.returned
)

// group has the consumers with one name.
type group struct {
	members []*reader // those on the queue, in order of subscription; the first one gets the messages
	// owner is the last one that got messages. Its acknowledgements count, also after it has left.
	owner *reader
	known bool   // next has been set
	next  uint64 // where to go on if nothing is unacked
	// unacked are the offsets that the owner has not acknowledged yet, ascending. Those from returned on are missing.
	unacked []uint64
	// returned is the lowest offset that the owner has given back. The next one begins there.
	returned uint64
}

// position is the offset at which the next owner begins.
func (g *group) position() uint64 {
	if len(g.unacked) > 0 {
		return g.unacked[0]
	}
	return min(g.next, g.returned)
}

// begin makes a consumer the owner.
func (g *group) begin(r *reader, end uint64) {
	if g.known {
		r.next, r.seeking = min(g.position(), end), false
	}
	g.owner, g.unacked, g.returned = r, nil, nothing
	g.next, g.known = r.next, !r.seeking
}

// sent notes deliveries to the owner.
func (g *group) sent(ds []queue.Delivery) {
	for i := range ds {
		if offset := uint64(ds[i].Seq); offset < g.returned {
			g.unacked = append(g.unacked, offset)
		}
		g.next, g.known = uint64(ds[i].Seq)+1, true
	}
}

func (g *group) acked(offset uint64) {
	if i, there := slices.BinarySearch(g.unacked, offset); there && i == 0 {
		g.unacked = g.unacked[1:]
	} else if there {
		g.unacked = slices.Delete(g.unacked, i, i+1)
	}
}

func (g *group) gaveBack(offset uint64) {
	if offset < g.returned {
		i, _ := slices.BinarySearch(g.unacked, offset)
		g.unacked, g.returned = g.unacked[:i], offset
	}
}

// join adds a consumer to the group that its arguments name, if they name one.
func (s *stream) join(r *reader, args amqp.Table) *amqp.Error {
	v, named := args.Get(nameArg)
	if !named {
		return nil
	}
	name, ok := v.(string)
	if !ok || name == "" || len(name) > maxGroupBytes {
		return s.q.BadArg(nameArg, ": it has to be a name of 1 to 255 bytes")
	}
	g := s.groups[name]
	if g == nil {
		if len(s.groups) >= maxGroups {
			return amqp.ChannelError(amqp.PreconditionFailed, "queue '%s' in vhost '%s' has %d names of consumers, and cannot have more", s.q.Name(), s.q.VHostName(), maxGroups)
		}
		g = &group{returned: nothing}
		s.groups[name] = g
	}
	r.group = g
	if g.members = append(g.members, r); len(g.members) == 1 {
		g.begin(r, s.next)
		s.moved()
	}
	return nil
}

// leave takes a consumer out of its group, and lets the next one go on.
func (s *stream) leave(w *queues.Worker, r *reader) {
	g := r.group
	if g == nil {
		return
	}
	g.members = slices.DeleteFunc(g.members, func(x *reader) bool { return x == r })
	if len(g.members) > 0 && g.owner == r {
		g.begin(g.members[0], s.next)
		s.feed(w, g.members[0])
	}
	s.moved()
	if len(g.members) == 0 {
		s.savePositions() // the broker may be about to end
	}
}

// settledBy notes what a consumer has done with a delivery.
func (s *stream) settledBy(c *queue.Consumer, offset queue.Seq, what queues.Decision) {
	g := s.groupOf(c)
	if g == nil {
		return
	}
	if what == queues.Ack || what == queues.Discard {
		g.acked(uint64(offset))
	} else {
		g.gaveBack(uint64(offset))
	}
	s.moved()
}

// groupOf returns the group that a consumer owns, also if the consumer has left. It is nil if there is none.
func (s *stream) groupOf(c *queue.Consumer) *group {
	if r := s.readers[c]; r != nil {
		if r.group == nil || r.group.owner != r {
			return nil
		}
		return r.group
	}
	for _, g := range s.groups {
		if g.owner != nil && g.owner.c == c {
			return g
		}
	}
	return nil
}

// moved makes the positions go to the file soon.
func (s *stream) moved() {
	if !s.unsaved {
		s.unsaved = true
		s.q.Arm(s.rt.Now() + saveAfter)
	}
}

// savePositions writes the positions on a goroutine, if they have changed.
func (s *stream) savePositions() {
	if !s.unsaved || s.writing || s.t.fs == nil {
		return
	}
	s.writing = true
	s.rt.Go(func() {
		s.saving.Lock()
		defer s.saving.Unlock()
		s.q.Lock()
		positions := make(map[string]uint64, len(s.groups))
		for name, g := range s.groups {
			if g.known {
				positions[name] = g.position()
			}
		}
		unsaved := s.unsaved // not if the stream has been deleted
		s.unsaved = false
		s.q.Unlock()
		var err error
		if unsaved {
			err = streamlog.WritePositions(s.t.fs, s.t.dirOf(s.q.ID()), positions)
		}
		s.q.Lock()
		defer s.q.Unlock()
		s.writing = false
		if err != nil && s.rt.Log.Err() == nil {
			s.rt.Logger.Error("cannot write how far consumers have read a stream", "queue", s.q.Name(), "vhost", s.q.VHostName(), "error", err)
			s.moved()
		} else if s.unsaved && len(s.readers) == 0 {
			s.savePositions() // the last consumer has left meanwhile; see leave
		} else if s.unsaved {
			s.q.Arm(s.rt.Now() + saveAfter)
		}
	})
}

// positions lists the groups for the status, sorted by name.
func (s *stream) positions() (list []status.Position) {
	for name, g := range s.groups {
		if g.known {
			list = append(list, status.Position{Name: name, Next: min(g.position(), s.next), Consumers: len(g.members)})
		}
	}
	slices.SortFunc(list, func(a, b status.Position) int { return strings.Compare(a.Name, b.Name) })
	return list
}

// readPositions is part of a start.
func (s *stream) readPositions() {
	if s.t.fs == nil {
		return
	}
	positions, err := streamlog.ReadPositions(s.t.fs, s.t.dirOf(s.q.ID()))
	if err != nil {
		s.rt.Logger.Error("it is not known how far consumers have read a stream, so they begin anew", "queue", s.q.Name(), "vhost", s.q.VHostName(), "error", err)
	}
	for name, next := range positions {
		s.groups[name] = &group{known: true, next: next, returned: nothing}
	}
}
