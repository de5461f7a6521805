package streams

import (
	"sync"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/streamlog"
)

// stream is the contents of one queue. Fields are guarded by the queue's lock unless they say
// otherwise.
type stream struct {
	q  *queues.Queue
	rt *queues.Runtime
	t  *Type

	log    *streamlog.Log
	broken error // why the files could not be opened
	// damaged: messages that the last checkpoint knew are missing in the files.
	damaged bool
	saving  sync.Mutex // one goroutine at a time writes to log; taken before the queue's lock

	open *part   // takes new messages; nil if there is none
	full []*part // full chunks that are not in log yet, oldest first
	held []store.Ref
	// recent are the chunks of log that were last read or written, for consumers to share.
	recent []*streamlog.Chunk
	// inUse counts, for each chunk that is also in the files, how many consumers read it, plus one if
	// it is in recent.
	inUse map[*streamlog.Chunk]int

	inMemory int64 // what log takes of the memory budget: everything if there are no files

	next    uint64     // the offset of the next message
	visible uint64     // consumers may see the messages below this offset
	last    uint64     // the offset at which the last batch of messages began
	pos     seglog.LSN // the position below which the engine's log has all messages before next

	consumers []*queue.Consumer // in order of subscription
	readers   map[*queue.Consumer]*reader
	groups    map[string]*group // by the name of their consumers
	out       []queue.Delivery  // scratch of deliver
	loading   []uint64          // the offsets for which goroutines are reading chunks

	storing   bool // a goroutine is writing full parts
	following bool // a goroutine is waiting until messages are durable
	writing   bool // a goroutine is writing the positions of groups
	unsaved   bool // they have changed since they were written
	overLimit bool // log has segments to drop
	deleted   bool
	counts    status.Counts
}

// part is a chunk that is not in the stream's files yet, with the references that keep its messages
// in the engine's log.
type part struct {
	*streamlog.Chunk
	refs []store.Ref
	pos  seglog.LSN // the position below which the log has all of them
	// large: the chunk has a single message whose body is still in a blob, so nobody can read the
	// chunk yet.
	large bool
}

const (
	// chunkBytes is the size at which a chunk is full.
	chunkBytes = 256 << 10
	// maxWaiting is how many full chunks may wait for the disk before messages are refused.
	maxWaiting = 256
)

// Put implements queues.Contents.
func (s *stream) Put(w *queues.Worker, publishes []queues.Publish, place int) {
	first, full := s.next, len(s.full)
	for i := range publishes {
		it := &publishes[i]
		if s.Refuses(it.BodyBytes) {
			w.RefusePublish(s.q, it, place)
			continue
		}
		ref := it.Took(s.q, place, queue.Seq(s.next))
		s.add(it.Rec, int64(w.Now()), it.Flags, ref, it.Blob != nil)
		if s.t.fs == nil {
			w.Release(ref) // it has been copied
		}
	}
	if s.next == first {
		return
	}
	s.last = first
	s.counts[status.Publish] += s.next - first
	s.pos = s.rt.Log.End()
	if s.open != nil {
		s.open.pos = s.pos
	}
	for _, p := range s.full[full:] {
		p.pos = s.pos
	}
	s.store()
	if len(s.full) > streamlog.MaxWrite {
		w.Later(func() { _ = s.save() }) // the goroutine that writes reports errors
	}
	if len(s.readers) > 0 {
		s.Dispatch(w)
	}
}

// add appends a message. ref is the reference that keeps it in the log.
func (s *stream) add(rec message.Record, now int64, flags queue.Flags, ref store.Ref, large bool) {
	if flags&store.FlagBCC != 0 {
		if r, err := rec.WithoutBCC(nil); err == nil { // cannot fail: checked when it was published
			rec = r
		}
	}
	if large || s.open != nil && (s.open.Next() != s.next || s.open.Bytes() > 0 && s.open.Bytes()+len(rec) > chunkBytes) {
		s.close()
	}
	if s.open == nil {
		s.open = &part{Chunk: &streamlog.Chunk{First: s.next}, large: large}
	}
	before := s.open.Bytes()
	value, filtered := rec.FilterValue()
	filtered = filtered && len(value) <= streamlog.MaxFilterBytes
	s.open.End(rec.AppendInStream(s.open.Begin(now, value, filtered), s.next))
	if s.t.fs != nil {
		s.open.refs = append(s.open.refs, ref)
	}
	s.rt.Alarm.Budget.Streams.Add(int64(s.open.Bytes() - before))
	s.next++
	if large || s.open.Bytes() >= chunkBytes {
		s.close()
	}
}

// close closes the chunk that takes new messages.
func (s *stream) close() {
	if s.open != nil {
		s.full = append(s.full, s.open)
		s.open = nil
	}
}

// Refuses implements queues.Contents. A stream refuses messages only if too many chunks wait for
// the disk, or if its files cannot be opened.
func (s *stream) Refuses(uint32) bool { return s.log == nil || len(s.full) >= maxWaiting }

// Purge implements queues.Contents. It is never needed, because Type.CheckPurge refuses.
func (s *stream) Purge(*queues.Worker, *queue.Cursor) (int, bool) { return 0, false }

// Close implements queues.Contents.
func (s *stream) Close(w *queues.Worker) {
	s.deleted = true
	s.close()
	for _, p := range s.full {
		for _, ref := range p.refs {
			w.Release(ref)
		}
		s.rt.Alarm.Budget.Streams.Add(-int64(p.Bytes()))
	}
	for _, ref := range s.held {
		w.Release(ref)
	}
	for _, r := range s.readers {
		s.use(r, nil)
	}
	s.forgetRecent(len(s.recent))
	s.full, s.held, s.consumers = nil, nil, nil
	clear(s.readers)
	clear(s.groups)
	s.unsaved = false
	if s.log == nil {
		return
	}
	if s.t.fs == nil {
		s.rt.Alarm.Budget.Streams.Add(-s.inMemory)
		return
	}
	gone := s.rt.Log.End()
	s.rt.Go(func() {
		// As long as the log may still say that the stream exists, its files have to exist, too.
		if s.rt.Log.WaitDurable(gone) != nil {
			return // the next start removes them
		}
		s.saving.Lock()
		defer s.saving.Unlock()
		if err := streamlog.Remove(s.t.fs, s.t.dirOf(s.q.ID())); err != nil {
			s.rt.Logger.Warn("cannot delete the files of a deleted stream; the next start tries again", "queue", s.q.Name(), "error", err)
		}
	})
}

// Reconfigured implements queues.Contents.
func (s *stream) Reconfigured(*queues.Worker) {
	s.watchLimits()
	s.store()
}

// Opened implements queues.Contents.
func (s *stream) Opened() {
	if s.broken != nil {
		s.rt.Logger.Error("the files of a stream cannot be opened, so it takes no messages", "queue", s.q.Name(), "vhost", s.q.VHostName(), "error", s.broken)
	}
	if s.damaged { // if the stream had been deleted, its files would be gone for that reason
		s.rt.Logger.Error("the files of a stream are damaged: some messages are missing", "queue", s.q.Name(), "vhost", s.q.VHostName())
	}
	s.visible = s.next
	if len(s.held) > 0 {
		for _, ref := range s.held {
			s.rt.Log.Release(ref, 1)
		}
		s.held = nil
	}
	s.watchLimits()
	s.store()
}

// Tick implements queues.Contents. It writes the positions of consumers, drops segments that have become too
// old, and tries again to write messages that the disk has not taken.
func (s *stream) Tick(w *queues.Worker) {
	s.savePositions()
	s.watchLimits()
	s.store()
	s.Dispatch(w)
}

// Touch implements queues.Contents.
func (s *stream) Touch(queue.Time) {}

// first is the offset of the oldest message.
func (s *stream) first() uint64 {
	if s.log != nil && s.log.Segments() > 0 {
		return s.log.First()
	}
	if len(s.full) > 0 {
		return s.full[0].First
	}
	if s.open != nil {
		return s.open.First
	}
	return s.next
}

// Ready implements queues.Contents.
func (s *stream) Ready() int { return int(s.next - s.first()) }

// Describe implements queues.Contents.
func (s *stream) Describe(d *status.Queue) {
	d.Ready, d.ReadyBytes, d.Counts, d.Positions = s.Ready(), s.bytes(), s.counts, s.positions()
}

func (s *stream) bytes() (bytes int64) {
	if s.log != nil {
		bytes = s.log.Bytes()
	}
	for _, p := range s.full {
		bytes += int64(p.Bytes())
	}
	if s.open != nil {
		bytes += int64(s.open.Bytes())
	}
	return bytes
}

// AddTo implements queues.Contents.
func (s *stream) AddTo(v *status.VHost) {
	v.Ready += s.Ready()
	v.ReadyBytes += s.bytes()
}

// Consumers implements queues.Contents.
func (s *stream) Consumers() []*queue.Consumer { return s.consumers }

// errBroken is the error for a stream whose files cannot be read.
func (s *stream) errBroken() *amqp.Error {
	return amqp.ConnectionError(amqp.InternalError, "the files of queue '%s' in vhost '%s' cannot be read", s.q.Name(), s.q.VHostName())
}
