package streams

import (
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/storage/streamlog"
)

// A stream's limits apply whenever it writes, when they change, at a start, and when its oldest
// segment becomes too old. They must not wait for a write: in a disk alarm there is none.

// retention returns what a configuration keeps at this moment.
func (s *stream) retention(c *topology.QueueConfig) streamlog.Retention {
	r := streamlog.Retention{Bytes: c.MaxLengthBytes}
	if c.MaxAgeMs >= 0 {
		r.Before = int64(s.rt.Now()) - c.MaxAgeMs*1e6
	}
	return r
}

// Surplus returns how many messages the stream would drop at once with another configuration, and
// the size of their files. Called with the queue's lock held.
func (s *stream) Surplus(c *topology.QueueConfig) (messages int, bytes int64) {
	if s.log == nil {
		return 0, 0
	}
	return s.log.Surplus(s.retention(c))
}

// watchLimits makes store drop what is beyond the limits, or sets the timer for when something will
// be. Called with the queue's lock held.
func (s *stream) watchLimits() {
	if s.log == nil || s.deleted {
		return
	}
	c := s.q.Config()
	if _, bytes := s.Surplus(c); bytes > 0 {
		s.overLimit = true
		if s.rt.Restoring() {
			s.q.Arm(s.rt.Now()) // store does nothing yet
		}
	} else if end, ok := s.log.OldestEnd(); ok && c.MaxAgeMs >= 0 {
		s.q.Arm(queue.Time(end + c.MaxAgeMs*1e6 + 1))
	}
}

// trim drops the segments beyond the limits. A failure keeps no message from being written, so it
// is only logged. Called with s.saving held, and without the queue's lock.
func (s *stream) trim() {
	s.q.Lock()
	r, deleted := s.retention(s.q.Config()), s.deleted
	s.overLimit = false
	first := s.first()
	s.q.Unlock()
	if s.log == nil || deleted {
		return
	}
	err := s.log.Trim(r)
	s.q.Lock()
	defer s.q.Unlock()
	s.countMemory()
	if !s.deleted {
		s.q.Discarded(status.Retention, int(s.first()-first))
	}
	if err == nil {
		s.watchLimits()
		if s.overLimit { // time has passed, or the limits have changed meanwhile
			s.store()
		}
	} else if s.rt.Log.Err() == nil {
		s.rt.Logger.Error("cannot delete the old messages of a stream", "queue", s.q.Name(), "vhost", s.q.VHostName(), "error", err)
		s.q.Arm(s.rt.Now() + retryAfter)
	}
}

// countMemory tells the memory budget how large a stream without files is. Called with the queue's
// lock held.
func (s *stream) countMemory() {
	if s.t.fs == nil && !s.deleted {
		bytes := s.log.Bytes()
		s.rt.Alarm.Budget.Streams.Add(bytes - s.inMemory)
		s.inMemory = bytes
	}
}
