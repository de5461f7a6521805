package streams

import (
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/streamlog"
)

// Browse implements queues.Browser. A message's id is its offset.
func (s *stream) Browse(from status.MessageID, bodyBytes int, each func(*status.Browsed) bool) (next status.MessageID, more bool, err error) {
	offset := uint64(from)
	for {
		s.q.Lock()
		first, end := s.first(), s.next
		if from == queues.BrowseStart {
			offset, from = first, 0
		}
		offset = max(offset, first)
		var c *streamlog.Chunk
		for _, p := range s.full {
			if p.Has(offset) {
				c = p.Chunk
			}
		}
		if s.open != nil && s.open.Has(offset) {
			open := *s.open.Chunk // the messages that it has now do not change
			c = &open
		}
		s.q.Unlock()
		if offset >= end || s.log == nil {
			return 0, false, nil
		}
		if c == nil {
			var next uint64
			if c, next, err = s.log.Read(offset, nil); err != nil {
				return 0, false, err
			} else if c == nil {
				offset = max(next, offset+1)
				continue
			}
			offset = max(offset, c.First)
		}
		for ; c.Has(offset); offset++ {
			m := c.Message(offset)
			if !each(browsed(offset, &m, bodyBytes)) {
				return queue.Seq(offset + 1), offset+1 < end, nil
			}
		}
	}
}

func browsed(offset uint64, m *streamlog.Message, bodyBytes int) *status.Browsed {
	rec := message.Record(m.Record)
	b := &status.Browsed{ID: queue.Seq(offset), State: queue.Ready, BodyBytes: int64(rec.BodyBytes()),
		Exchange: string(rec.Exchange()), Key: string(rec.Key())}
	var err error
	if b.Properties, err = rec.Properties(); err != nil {
		b.Unreadable = err.Error()
		return b
	}
	if bodyBytes > 0 {
		b.Body = rec.AppendBody(nil)
		b.Body = b.Body[:min(len(b.Body), bodyBytes)]
	}
	return b
}
