package subscription

import (
	"context"
	"sync"
	"sync/atomic"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable/internal/ending"
	"github.com/warrenmq/warren/reliable/internal/link"
)

// Subscription is a consumer's channel on one connection, from basic.consume until the channel is
// lost or the server cancels the consumer. Its deliveries are settled on it or not at all.
type Subscription struct {
	Conn       *link.Conn
	Deliveries <-chan amqp.Delivery

	ch      *amqp.Channel
	settler *settler

	over      chan struct{} // closed when the channel is lost or closed
	finished  chan struct{} // closed by End
	ending    sync.Once
	cancelled chan struct{} // closed when no more deliveries will come
	cancelOne sync.Once
	open      atomic.Int64  // number of deliveries taken and not settled
	all       *atomic.Int64 // Config.Unsettled
}

// Take counts a delivery as taken. Ack, Reject or Leave has to follow.
func (s *Subscription) Take() { s.open.Add(1); s.all.Add(1) }

// Leave leaves a delivery unsettled. The broker delivers it again when the channel has ended.
func (s *Subscription) Leave() { s.open.Add(-1); s.all.Add(-1) }

const consumerTag = "reliable" // unique on its channel, which has one consumer

// Config configures a subscription.
type Config struct {
	Queue     string
	Prefetch  int // largest number of open deliveries; 0 means no limit
	Exclusive bool
	Arguments amqp.Table    // of basic.consume
	Unsettled *atomic.Int64 // counts the open deliveries of all subscriptions that share it
}

// Open opens a channel on conn and starts to consume. It waits until ctx ends.
func Open(ctx context.Context, conn *link.Conn, c Config) (*Subscription, error) {
	s := &Subscription{Conn: conn, all: c.Unsettled, over: make(chan struct{}), finished: make(chan struct{}), cancelled: make(chan struct{})}
	err := ending.Await(ctx, func() (err error) {
		if s.ch, err = conn.Channel(); err != nil {
			return err
		}
		if err = s.consume(c); err != nil {
			go s.ch.Close() // returns an error if the server has already closed it
		}
		return err
	}, func() { s.ch.Close() })
	if err != nil {
		return nil, err
	}
	go s.settler.run(s.over)
	return s, nil
}

// Over returns a channel that is closed when the AMQP channel is lost or closed.
func (s *Subscription) Over() <-chan struct{} { return s.over }

// Finished returns a channel that is closed when no more messages will be delivered: after a cancel
// by the server, the end of the AMQP channel, or End.
func (s *Subscription) Finished() <-chan struct{} { return s.finished }

// Cancelled returns a channel that is closed when Cancel has taken effect, so that no more messages
// will be delivered.
func (s *Subscription) Cancelled() <-chan struct{} { return s.cancelled }

// Unsettled returns the number of this subscription's open deliveries.
func (s *Subscription) Unsettled() int64 { return s.open.Load() }

// Ack acknowledges a delivery. The acknowledgement is sent soon, together with others.
func (s *Subscription) Ack(tag uint64) {
	s.settler.ack(tag)
	s.Leave()
}

// Reject returns a delivery to its queue, or makes it a dead letter.
func (s *Subscription) Reject(tag uint64, requeue bool) {
	s.settler.reject(tag, requeue)
	s.Leave()
}

// Fail returns a delivery to its queue, which counts a failed delivery.
func (s *Subscription) Fail(tag uint64) {
	s.settler.fail(tag)
	s.Leave()
}

// Flush sends the acknowledgements that have gathered.
func (s *Subscription) Flush() { s.settler.flush() }

// consume starts the deliveries.
func (s *Subscription) consume(c Config) (err error) {
	if err = s.ch.Qos(c.Prefetch, 0, false); err != nil {
		return err
	}
	closes := s.ch.NotifyClose(make(chan *amqp.Error, 1))
	cancels := s.ch.NotifyCancel(make(chan string, 1))
	s.settler = newSettler(s.Conn, s.ch)
	s.Deliveries, err = s.ch.ConsumeWithContext(context.Background(), c.Queue, consumerTag, false, c.Exclusive, false, false, c.Arguments)
	if err != nil {
		if s.ch.IsClosed() {
			if reason := <-closes; reason != nil {
				return reason
			}
		}
		return err
	}
	go s.follow(closes, cancels)
	return nil
}

// follow notices the end of the channel, and a cancel by the server.
func (s *Subscription) follow(closes chan *amqp.Error, cancels chan string) {
	for {
		select {
		case <-closes: // the server has closed the channel, with a reason, or we have
			close(s.over)
			s.End()
			return
		case _, ok := <-cancels:
			if !ok {
				cancels = nil // closing the channel also closes cancels
				continue
			}
			s.End()
		}
	}
}

// Gone reports whether the channel is lost, so that nothing can be settled any more.
func (s *Subscription) Gone() bool {
	select {
	case <-s.over:
		return true
	default:
		return false
	}
}

// End records that no more messages will be delivered.
func (s *Subscription) End() { s.ending.Do(func() { close(s.finished) }) }

// Ended reports whether End was called or the channel is lost.
func (s *Subscription) Ended() bool {
	select {
	case <-s.finished:
		return true
	default:
		return false
	}
}

// Cancel stops the deliveries. Those that have already arrived can still be read from s.Deliveries,
// which is then closed.
func (s *Subscription) Cancel() {
	s.cancelOne.Do(func() {
		ctx, stop := context.WithTimeout(context.Background(), ending.Goodbye)
		defer stop()
		if ending.Await(ctx, func() error { return s.ch.Cancel(consumerTag, false) }, nil) != nil {
			s.Close() // no more deliveries come after that, either
		}
		close(s.cancelled)
	})
}

// Close sends the acknowledgements that have gathered and closes the channel. Unsettled messages
// return to their queue.
func (s *Subscription) Close() {
	ctx, stop := context.WithTimeout(context.Background(), ending.Goodbye)
	defer stop()
	_ = ending.Await(ctx, func() error { // it ends with its connection at the latest
		s.settler.flush()
		return s.ch.Close()
	}, nil)
}
