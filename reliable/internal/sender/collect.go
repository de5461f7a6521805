package sender

import (
	"maps"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mover"
)

// collect sets the outcomes of written messages until no more confirms can come. It works in order
// as long as the confirms come in order. Messages without a confirm end up in s.lost.
//
// The AMQP client puts a return into s.returns before it completes the confirm that follows. So a
// confirmed message is unroutable exactly if its return has arrived by then.
func (s *channel) collect() {
	defer close(s.collected)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for s.take() {
		for len(s.waiting) > 0 {
			m := s.waiting[0]
			if !s.confirmed(m, timer) {
				s.lose()
				break
			}
			s.waiting[0] = nil
			s.waiting = s.waiting[1:]
			s.settle(m)
		}
	}
}

// lose ends the waiting. Messages that the broker has neither confirmed nor refused are lost.
func (s *channel) lose() {
	waiting := s.waiting
	s.waiting = nil
	for _, m := range waiting {
		if m.confirm != nil && m.confirmedNow() && s.known(m) {
			s.settle(m)
		} else {
			s.lost = append(s.lost, m)
		}
	}
}

// take waits for written messages. It returns false if there are none, and there will be no more.
func (s *channel) take() bool {
	for {
		s.mu.Lock()
		s.waiting, s.inflight = s.inflight, s.waiting[:0]
		complete := s.complete
		s.mu.Unlock()
		switch {
		case len(s.waiting) > 0:
			return true
		case complete:
			return false
		}
		<-s.arrived
	}
}

func (s *channel) stray(ret amqp.Return, ok bool) {
	if !ok {
		s.returns = nil // the channel is closed
		return
	}
	s.strays = append(s.strays, ret)
}

// confirmed waits for the broker's answer about m. Meanwhile it settles later messages that already
// have theirs. It returns false if no answer can come any more.
func (s *channel) confirmed(m *Message, timer *time.Timer) bool {
	if m.confirm == nil {
		return false // writing it has failed halfway
	}
	if m.confirmedNow() {
		return s.known(m)
	}
	timer.Reset(sweepEvery)
	for {
		select {
		case <-m.confirm.Done():
			return s.known(m)
		case ret, ok := <-s.returns:
			s.stray(ret, ok)
		case <-timer.C:
			s.sweep()
			timer.Reset(sweepEvery)
		case <-s.sender.life.Done():
			return false
		}
	}
}

// confirmedNow reports whether the confirm of m has arrived, without waiting.
func (m *Message) confirmedNow() bool {
	select {
	case <-m.confirm.Done():
		return true
	default:
		return false
	}
}

// known distinguishes a real confirm or nack from the end of the channel, when the AMQP client
// completes all open confirms as if they were nacks.
func (s *channel) known(m *Message) bool { return m.confirm.Acked() || !s.ch.IsClosed() }

// sweep settles messages whose confirm has arrived before that of the first one. The caller is
// still waiting for the first one.
func (s *channel) sweep() {
	s.mu.Lock()
	s.waiting = append(s.waiting, s.inflight...)
	s.inflight = s.inflight[:0]
	s.mu.Unlock()
	behind := slices.DeleteFunc(s.waiting[1:], func(m *Message) bool {
		if m.confirm == nil || !m.confirmedNow() || !s.known(m) {
			return false
		}
		s.settle(m)
		return true
	})
	s.waiting = s.waiting[:1+len(behind)]
}

// judge returns the outcome of m, whose confirm has arrived.
func (s *channel) judge(m *Message) error {
	for range len(s.returns) {
		ret, ok := <-s.returns
		s.stray(ret, ok)
	}
	if len(s.strays) > 0 {
		if err := s.returned(m); err != nil {
			return err
		}
	}
	if !m.confirm.Acked() {
		return s.sender.config.Failure(m, ErrNacked, true, nil)
	}
	return nil
}

// settle sets the outcome of m.
func (s *channel) settle(m *Message) {
	s.sender.resolve(m, s.judge(m))
	if s.unsettled.Add(-1) == 0 {
		select {
		case s.settled <- struct{}{}:
		default:
		}
	}
}

// returned looks for the return of m. Messages are returned in the order in which they were sent,
// so the first match belongs to m.
func (s *channel) returned(m *Message) error {
	at := slices.IndexFunc(s.strays, m.returnedAs)
	if at < 0 {
		return nil
	}
	ret := s.strays[at]
	s.strays = slices.Delete(s.strays, at, at+1)
	return s.sender.config.Failure(m, ErrUnroutable, true, &amqp.Error{Code: int(ret.ReplyCode), Reason: ret.ReplyText, Server: true})
}

// returnedAs reports whether ret is m. If the return of a copy were taken for that of another, the
// original of the returned one would be removed. So copies are compared in everything but what
// RabbitMQ's interceptors may add or overwrite.
func (m *Message) returnedAs(ret amqp.Return) bool {
	if same := ret.MessageId == m.Publishing.MessageId && ret.Exchange == m.Exchange && ret.RoutingKey == m.Key; !same || !m.Copy {
		return same
	}
	returned := ret.Headers
	ret.Timestamp, ret.Headers = m.Publishing.Timestamp, maps.Clone(m.Publishing.Headers)
	for name := range ret.Headers {
		if name != "timestamp_in_ms" && name != "x-routed-by" {
			ret.Headers[name] = returned[name]
		}
	}
	return mover.Fits(&ret, &mover.Copy{To: mover.Route{Exchange: m.Exchange, Key: m.Key}, Message: m.Publishing})
}
