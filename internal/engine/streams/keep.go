package streams

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/engine/durable"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/streamlog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

var (
	_ queues.Contents = (*stream)(nil)
	_ durable.Keeper  = (*stream)(nil)
)

// store starts a goroutine that writes the full chunks, and drops what is beyond the limits. Called
// with the queue's lock held.
func (s *stream) store() {
	if s.storing || len(s.full) == 0 && !s.overLimit || s.rt.Restoring() {
		return
	}
	s.storing = true
	s.rt.Go(func() {
		err := s.save()
		s.q.Lock()
		defer s.q.Unlock()
		s.storing = false
		if err == nil {
			s.store() // for chunks that have become full at the last moment
		} else if s.rt.Log.Err() == nil {
			s.rt.Logger.Error("cannot write a stream; its messages stay in the log", "queue", s.q.Name(), "vhost", s.q.VHostName(), "error", err)
			s.q.Arm(s.rt.Now() + retryAfter)
		}
	})
}

// writable is how many parts can be written at once. A large one is written alone, because its body
// is loaded into memory.
func writable(full []*part) int {
	n := min(len(full), streamlog.MaxWrite)
	if i := slices.IndexFunc(full[:n], func(p *part) bool { return p.large }); i >= 0 {
		return max(i, 1)
	}
	return n
}

// save writes full chunks until there are none. After that, all messages in the files are durable. Called
// without locks.
func (s *stream) save() error {
	s.saving.Lock()
	defer s.saving.Unlock()
	for {
		s.trim() // before a write too, which may need the space
		s.q.Lock()
		parts := slices.Clone(s.full[:writable(s.full)])
		c := s.q.Config()
		s.q.Unlock()
		if len(parts) == 0 {
			if s.log == nil {
				return nil
			}
			return s.log.Sync()
		}
		if err := s.rt.Log.WaitDurable(parts[len(parts)-1].pos); err != nil {
			return err
		}
		chunks, err := s.chunksOf(parts)
		if bodyLost(err) { // parts is this message alone
			s.skip(parts[0], err)
			err = nil
		} else if err == nil {
			err = s.log.Write(chunks, c.SegmentBytes)
		}
		if err != nil {
			return err
		}
		s.stored(parts, chunks)
	}
}

// bodyLost reports whether an error says that the body in a blob is missing or damaged. After other errors it may
// still be readable.
func bodyLost(err error) bool {
	var access *fs.PathError
	return errors.Is(err, seglog.ErrDamaged) && (errors.Is(err, fs.ErrNotExist) || !errors.As(err, &access))
}

// skip leaves out a message whose body is lost, so that those behind it can be written.
func (s *stream) skip(p *part, why error) {
	s.log.Skip(p.Next())
	s.q.Lock()
	defer s.q.Unlock()
	if len(s.full) > 0 && s.full[0] == p { // else the stream has been deleted
		s.rt.Logger.Error("a message of a stream is lost, because its body cannot be read", "queue", s.q.Name(), "vhost", s.q.VHostName(),
			"offset", p.First, "error", why)
	}
}

// chunksOf completes the chunks of parts: it copies bodies from blobs into them. After an error it returns none.
func (s *stream) chunksOf(parts []*part) ([]*streamlog.Chunk, error) {
	chunks := make([]*streamlog.Chunk, len(parts))
	for i, p := range parts {
		chunks[i] = p.Chunk
		if !p.large {
			continue
		}
		blob := s.rt.Log.Blob(p.refs[0])
		if blob == nil {
			return nil, fmt.Errorf("%w: the body of message %d is not there", seglog.ErrDamaged, p.First)
		}
		r, err := blob.Open()
		if err != nil {
			return nil, err
		}
		m := p.Message(p.First)
		whole := &streamlog.Chunk{First: p.First}
		b, err := message.Record(m.Record).AppendWhole(whole.Begin(m.Time, m.Filter, m.Filtered), r.Next)
		r.Close()
		if err != nil {
			return nil, err
		}
		whole.End(b)
		chunks[i] = whole
	}
	return chunks, nil
}

// stored makes the log forget messages that are now in the files, and lets consumers go on that
// waited for them.
func (s *stream) stored(parts []*part, chunks []*streamlog.Chunk) {
	w := s.rt.NewWorker()
	w.Begin()
	s.q.Lock()
	if len(s.full) > 0 && s.full[0] == parts[0] { // else the stream has been deleted
		s.full = s.full[len(parts):]
		for i, p := range parts {
			for _, ref := range p.refs {
				w.Release(ref)
			}
			s.rt.Alarm.Budget.Streams.Add(-int64(p.Bytes()))
			if len(s.readers) > 0 && i < len(chunks) {
				s.remember(chunks[i])
			}
		}
		s.countMemory()
		s.Dispatch(&w)
	}
	s.q.Unlock()
	w.Finish()
}

// Recover implements durable.Keeper.
func (s *stream) Recover() error { return s.broken }

// Saved implements durable.Keeper.
func (s *stream) Saved(next queue.Seq) error {
	damaged, err := s.log.Recover(uint64(next))
	s.damaged = damaged
	s.continues()
	return err
}

// Restore implements durable.Keeper.
func (s *stream) Restore(seq queue.Seq, p *store.Published, at store.Ref) (taken bool, err error) {
	if uint64(seq) < s.next {
		return false, nil
	}
	s.next = uint64(seq)
	before := len(s.full)
	s.add(p.Message, int64(p.Time), store.EntryFlags(p.Flags), at, at.Large())
	s.last = uint64(seq)
	if len(s.full) == before || len(s.full) < streamlog.MaxWrite || s.full[0].large {
		return true, nil
	}
	// The log may be larger than the memory, so write what there is.
	n := writable(s.full)
	chunks, err := s.chunksOf(s.full[:n])
	if err != nil {
		return true, err
	}
	if err := s.log.Write(chunks, s.q.Config().SegmentBytes); vfs.IsNoSpace(err) {
		return true, nil // what was never written to the files was in memory before the crash, and fits again
	} else if err != nil {
		return true, err
	}
	for _, p := range s.full[:n] {
		s.held = append(s.held, p.refs...)
		s.rt.Alarm.Budget.Streams.Add(-int64(p.Bytes()))
	}
	s.full = s.full[n:]
	return true, nil
}

// Forget implements durable.Keeper.
func (s *stream) Forget(release func(store.Ref)) {
	s.close()
	for _, p := range s.full {
		for _, ref := range p.refs {
			release(ref)
		}
		s.rt.Alarm.Budget.Streams.Add(-int64(p.Bytes()))
	}
	for _, ref := range s.held {
		release(ref)
	}
	s.full, s.held = nil, nil
}

// Save implements durable.Keeper.
func (s *stream) Save() (queue.Seq, error) {
	s.q.Lock()
	s.close()
	next := queue.Seq(s.next)
	s.q.Unlock()
	return next, s.save()
}

// UnsavedBytes implements durable.Keeper.
func (s *stream) UnsavedBytes() (bytes int64) {
	s.q.Lock()
	defer s.q.Unlock()
	for _, p := range s.full {
		bytes += int64(p.Bytes())
		if p.large {
			bytes += int64(message.Record(p.Message(p.First).Record).BodyBytes())
		}
	}
	if s.open != nil {
		bytes += int64(s.open.Bytes())
	}
	return bytes
}
