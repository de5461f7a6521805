package streams

import (
	"errors"
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/streamlog"
)

// reader is a consumer and its position in the stream.
type reader struct {
	c      *queue.Consumer
	next   uint64 // the offset of the next message to deliver, if the filter wants it
	filter filter
	chunk  *streamlog.Chunk // the chunk with next, or one that it has finished
	// since: the consumer wants messages from this time on. It is used until the first of them is
	// found.
	since    int64
	seeking  bool
	finished bool   // its connection is closed
	group    *group // nil without a name
}

const (
	// recentChunks is how many chunks a stream keeps in memory for consumers that follow others.
	recentChunks = 8
	// maxLoads is how many chunks a stream reads at once, for consumers at different offsets.
	maxLoads = 4
	// deliverBatch is how many messages go to a consumer at once.
	deliverBatch = 256
	// retryAfter is the time until a disk that has failed is tried again.
	retryAfter = queue.Time(time.Second)
)

// Subscribe implements queues.Contents.
func (s *stream) Subscribe(w *queues.Worker, c *queue.Consumer) *amqp.Error {
	as := c.Gate.(queues.Consumer).Describe()
	name, vhost := s.q.Name(), s.q.VHostName()
	p, ok := parsePosition(as.Args, time.Unix(0, int64(w.Now())))
	if !ok {
		v, _ := as.Args.Get(offsetArg)
		return s.q.BadArg(offsetArg, badOffset(v))
	}
	if c.NoAck {
		return amqp.ConnectionError(amqp.NotImplemented, "automatic acknowledgement not supported by stream queue '%s' in vhost '%s'", name, vhost)
	}
	if as.Prefetch == 0 && as.GlobalPrefetch == 0 {
		return amqp.ChannelError(amqp.PreconditionFailed, "consumer prefetch count is not set for stream queue '%s' in vhost '%s'", name, vhost)
	}
	if s.log == nil {
		return s.errBroken()
	}
	r := &reader{c: c, filter: parseFilter(as.Args)}
	switch p.at {
	case atNext:
		r.next = s.next
	case atFirst:
		r.next = s.first()
	case atLast:
		r.next = s.last
	case atOffset:
		r.next = p.offset
	case atTime:
		r.next = s.next
		if since := p.time.UnixNano(); since <= int64(w.Now()) { // a later time means: everything from now on
			r.next, r.since, r.seeking = s.first(), since, true
		}
	}
	if err := s.join(r, as.Args); err != nil {
		return err
	}
	c.Admit()
	s.readers[c] = r
	s.consumers = append(s.consumers, c)
	return nil
}

// Unsubscribe implements queues.Contents.
func (s *stream) Unsubscribe(w *queues.Worker, c *queue.Consumer) {
	r := s.readers[c]
	if r == nil {
		return
	}
	s.use(r, nil)
	delete(s.readers, c)
	defer s.leave(w, r)
	s.consumers = slices.DeleteFunc(s.consumers, func(x *queue.Consumer) bool { return x == c })
	if len(s.readers) == 0 {
		s.forgetRecent(len(s.recent))
	}
}

// Unblock implements queues.Contents.
func (s *stream) Unblock(c *queue.Consumer) { c.Admit() }

// Dispatch implements queues.Contents.
func (s *stream) Dispatch(w *queues.Worker) {
	for _, c := range s.consumers {
		s.feed(w, s.readers[c])
	}
}

// Ack implements queues.Contents.
func (s *stream) Ack(w *queues.Worker, from *queues.Source, seqs []queue.Seq) {
	s.counts[status.Ack] += uint64(len(seqs))
	if len(s.groups) > 0 {
		for _, seq := range seqs {
			s.settledBy(from.Consumer, seq, queues.Ack)
		}
	}
	s.settled(w, from, len(seqs))
}

// Settle implements queues.Contents. Whatever a client decides about a delivery, it only gets
// credit back.
func (s *stream) Settle(w *queues.Worker, list []queues.Out, what queues.Decision) {
	if what == queues.Ack {
		s.counts[status.Ack] += uint64(len(list))
	}
	if len(s.groups) > 0 {
		for _, d := range list {
			s.settledBy(d.From.Consumer, d.Seq, what)
		}
	}
	for i := 0; i < len(list); {
		from, first := list[i].From, i
		for i < len(list) && list[i].From == from {
			i++
		}
		s.settled(w, from, i-first)
	}
}

func (s *stream) settled(w *queues.Worker, from *queues.Source, n int) {
	if from.Consumer == nil {
		return
	}
	if waits := from.Consumer.Gate.(queues.Consumer).Credit(n); waits {
		return
	}
	from.Consumer.Admit()
	if r := s.readers[from.Consumer]; r != nil {
		s.feed(w, r)
	}
}

// feed delivers messages to a consumer until it takes no more.
func (s *stream) feed(w *queues.Worker, r *reader) {
	if r.group != nil && r.group.owner != r {
		return // another consumer with its name has its turn
	}
	for !r.c.Blocked() && !r.finished {
		if r.next = max(r.next, s.first()); r.next >= s.visible && !s.follow() {
			return
		}
		if r.next >= s.visible {
			return // follow will dispatch again when there are new messages
		}
		c := s.chunkFor(r)
		if c == nil {
			return
		}
		s.deliver(w, r, c)
	}
}

// deliver hands out messages of one chunk.
func (s *stream) deliver(w *queues.Worker, r *reader, c *streamlog.Chunk) {
	out := s.out[:0]
	for end := min(c.Next(), s.visible); r.next < end && len(out) < deliverBatch; r.next++ {
		m := c.Message(r.next)
		if r.seeking && m.Time < r.since || !r.filter.wants(m.Filter, m.Filtered) {
			continue
		}
		r.seeking = false
		bytes := message.Record(m.Record).BodyBytes()
		if !r.c.Offer(int(bytes)) {
			break
		}
		out = append(out, queue.Delivery{Consumer: r.c, Seq: queue.Seq(r.next), Entry: queue.Entry{BodyBytes: uint32(bytes)}})
	}
	if len(out) > 0 {
		if r.group != nil {
			r.group.sent(out)
		}
		refused := w.Deliver(s.q, out, records{c})
		r.finished = refused > 0
		s.counts[status.Deliver] += uint64(len(out) - refused)
	}
	if r.next >= c.Next() {
		s.use(r, nil)
	}
	clear(out)
	s.out = out[:0]
}

// records has the messages that are delivered from one chunk.
type records struct{ *streamlog.Chunk }

// Record implements queues.Records.
func (c records) Record(d *queue.Delivery) message.Record { return c.Message(uint64(d.Seq)).Record }

// chunkFor returns the chunk with the message that a consumer gets next. If the chunk is not in
// memory, it returns nil, and the consumer goes on once the chunk is there.
func (s *stream) chunkFor(r *reader) *streamlog.Chunk {
	if r.chunk != nil && r.chunk.Has(r.next) {
		return r.chunk
	}
	s.use(r, nil)
	stored := s.next
	for i := 0; i <= len(s.full); i++ {
		p := s.open
		if i < len(s.full) {
			p = s.full[i]
		}
		if p == nil {
			continue
		}
		stored = min(stored, p.First)
		if p.Has(r.next) {
			if p.large {
				s.store()  // after a start, nobody may have begun to write it
				return nil // the consumer goes on when it is written
			}
			return p.Chunk
		}
	}
	for _, c := range s.recent {
		if c.Has(r.next) {
			s.use(r, c)
			return c
		}
	}
	if r.next < stored && s.t.fs == nil {
		var c *streamlog.Chunk
		c, r.next, _ = s.readMemory(r.next)
		s.use(r, c)
		return c
	} else if r.next < stored {
		s.load(r)
	} else if r.next = s.nextPart(r.next); r.next < s.next { // there was a gap, left by a damaged file
		return s.chunkFor(r)
	}
	return nil
}

// readMemory finds a chunk of a stream that has no files. next is the offset to go on from.
func (s *stream) readMemory(offset uint64) (c *streamlog.Chunk, next uint64, err error) {
	c, next, err = s.log.Read(offset, nil)
	if c != nil {
		next = max(offset, c.First)
	}
	return c, next, err
}

func (s *stream) nextPart(offset uint64) uint64 {
	for _, p := range s.full {
		if p.First > offset {
			return p.First
		}
	}
	if s.open != nil && s.open.First > offset {
		return s.open.First
	}
	return s.next
}

// load reads the chunk that a consumer needs, on a goroutine of its own.
func (s *stream) load(r *reader) {
	if len(s.loading) >= maxLoads || slices.Contains(s.loading, r.next) {
		return // a goroutine that is loading dispatches afterwards
	}
	s.loading = append(s.loading, r.next)
	offset, since, seeking, f := r.next, r.since, r.seeking, r.filter
	s.rt.Go(func() {
		var err error
		from := offset
		if seeking {
			from, err = s.log.Since(since)
			from = max(from, offset)
		}
		var skip func(mayMatch func([]string, bool) bool) bool
		if f.on {
			skip = func(mayMatch func([]string, bool) bool) bool { return !mayMatch(f.values, f.unfiltered) }
		}
		var c *streamlog.Chunk
		next := from
		if err == nil {
			c, next, err = s.log.Read(from, skip)
		}
		w := s.rt.NewWorker()
		w.Begin()
		s.q.Lock()
		s.loading = slices.DeleteFunc(s.loading, func(o uint64) bool { return o == offset })
		if c != nil {
			s.remember(c)
			next = max(c.First, from)
			if s.readers[r.c] == r { // else the consumer has gone
				s.use(r, c)
			}
		}
		if err != nil && !errors.Is(err, streamlog.ErrDamaged) {
			s.rt.Logger.Error("a stream cannot be read", "queue", s.q.Name(), "vhost", s.q.VHostName(), "error", err)
			s.q.Arm(w.Now() + retryAfter)
		} else {
			if err != nil {
				s.rt.Logger.Error("a part of a stream is damaged, and consumers do not get it", "queue", s.q.Name(), "vhost", s.q.VHostName(), "error", err)
			}
			if r.next == offset {
				r.next = next
			}
			s.Dispatch(&w)
		}
		s.q.Unlock()
		w.Finish()
	})
}

// remember keeps a chunk for other consumers that will soon need it, unless the chunk is a single
// large message, or all consumers have gone.
func (s *stream) remember(c *streamlog.Chunk) {
	if c.Bytes() > 2*chunkBytes || len(s.readers) == 0 {
		return
	}
	if len(s.recent) >= recentChunks {
		s.forgetRecent(1)
	}
	s.recent = append(s.recent, c)
	s.count(c, 1)
}

// forgetRecent drops the oldest n chunks of recent.
func (s *stream) forgetRecent(n int) {
	for _, c := range s.recent[:n] {
		s.count(c, -1)
	}
	s.recent = slices.Delete(s.recent, 0, n)
}

// use makes a chunk the one that a consumer reads, nil for none.
func (s *stream) use(r *reader, c *streamlog.Chunk) {
	if c == r.chunk {
		return
	}
	if r.chunk != nil {
		s.count(r.chunk, -1)
	}
	if r.chunk = c; c != nil {
		s.count(c, 1)
	}
}

// count counts the memory of chunks that are also in the files. users is how many more, or fewer,
// consumers and lists refer to the chunk.
func (s *stream) count(c *streamlog.Chunk, users int) {
	if s.t.fs == nil {
		return // this memory is the only place of the chunk, and log counts it
	}
	before := s.inUse[c]
	if before == 0 {
		s.rt.Alarm.Budget.StreamReads.Add(int64(c.Bytes()))
	}
	if s.inUse[c] = before + users; s.inUse[c] == 0 {
		delete(s.inUse, c)
		s.rt.Alarm.Budget.StreamReads.Add(-int64(c.Bytes()))
	}
}

// follow makes messages visible that have become durable, and reports whether there were any. If
// more are to come, a goroutine waits for them.
func (s *stream) follow() (more bool) {
	if s.visible == s.next {
		return false
	}
	if s.rt.Log.Durable() >= s.pos {
		s.visible = s.next
		return true
	}
	if s.following {
		return false
	}
	s.following = true
	s.rt.Go(func() {
		w := s.rt.NewWorker()
		for again := true; again; {
			s.q.Lock()
			pos, next := s.pos, s.next
			s.q.Unlock()
			err := s.rt.Log.WaitDurable(pos)
			w.Begin()
			s.q.Lock()
			if err == nil {
				s.visible = max(s.visible, next)
			}
			s.Dispatch(&w)
			again = err == nil && s.visible < s.next && len(s.readers) > 0
			s.following = again
			s.q.Unlock()
			w.Finish()
		}
	})
	return false
}
