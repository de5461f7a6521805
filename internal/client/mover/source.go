package mover

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	// maxHeldBytes is how much memory the messages of a Pipe may take, besides the latest one.
	maxHeldBytes = 32 << 20
	// messageTakesBytes is the estimate for what a message takes besides its body.
	messageTakesBytes = 1 << 10
	// timeoutArgument replaces the time in which a consumer has to acknowledge.
	timeoutArgument = "x-consumer-timeout"
	// longTimeoutMs stands for no timeout at RabbitMQ: 24 days.
	longTimeoutMs = int64(1<<31 - 1)
	// quiet is how long a new consumer gets nothing before its queue is taken to be empty.
	quiet = 100 * time.Millisecond
	// backWithin is how long a source may take to put back the messages that a Pipe has not moved.
	backWithin = 3 * time.Second
)

// ErrSourceEnded is returned by a Pipe whose source delivers no more.
var ErrSourceEnded = errors.New("the source has ended the consumer or its channel, or the queue is gone")

// source takes the messages of a Pipe as soon as they arrive. Otherwise the library would keep them, however
// large they are, and nobody would count them.
type source struct {
	*Pipe
	channel   *amqp.Channel
	window    int
	arguments amqp.Table      // of the consumer
	consumer  string          // its tag; "" if there is none
	lost      chan struct{}   // closed when the consumer has ended, and all its messages have been seen
	arrived   chan struct{}   // holds a token after a delivery
	settled   uint64          // every tag up to this one is acknowledged or given back
	early     map[uint64]bool // higher tags that are acknowledged

	mu      sync.Mutex
	waiting []*amqp.Delivery
	last    uint64 // the highest tag that has arrived
	count   int    // of the messages in memory
	bytes   int64  // that they take
	// smaller is the window to go on with, if the memory has been full. From then on, what arrives is not kept.
	smaller int
	offsets bool // a message has had an offset
}

func takes(d *amqp.Delivery) int64 { return int64(len(d.Body)) + messageTakesBytes }

// open begins to take messages on a new channel.
func (s *source) open() error {
	// No queue says what type it is, but it refuses the arguments that its type does not have.
	var tries []amqp.Table
	with := func(name string, value any) {
		t := cloned(s.Arguments)
		t[name] = value
		tries = append(tries, t)
	}
	if s.Progress.resume != nil {
		with(offsetHeader, s.Progress.resume)
	}
	begun := time.Now()
	switch { // waiting for the target is no reason to take messages away
	case s.Arguments[timeoutArgument] != nil || s.Arguments[offsetHeader] != nil:
	case Extended(s.Source):
		with(timeoutArgument, int64(0))
	case s.Progress.overdue: // not at first, because RabbitMQ logs an error for a classic queue
		with(timeoutArgument, longTimeoutMs)
	}
	var err error
	for _, arguments := range append(tries, s.Arguments) {
		if s.channel, err = s.Source.Channel(); err != nil || s.Poll {
			break
		}
		s.settled, s.last, s.arguments = 0, 0, arguments
		err = s.consume(s.ConsumerTag)
		if said := (*amqp.Error)(nil); !errors.As(err, &said) || said.Code != amqp.PreconditionFailed {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("at the source: %w", err)
	}
	// A stream that is read from its end must not skip what comes between this consumer and the next one.
	if at := s.Arguments[offsetHeader]; !s.Progress.begun && (at == nil || at == "next") {
		s.Progress.resume = begun
	} else if s.arguments[offsetHeader] == nil {
		s.Progress.resume = nil // it is no stream
	}
	s.Progress.begun = true
	return nil
}

func (s *source) consume(tag string) error {
	tag = cmp.Or(tag, "warren-"+rand.Text())
	if err := s.channel.Qos(s.window, 0, false); err != nil {
		return err
	}
	deliveries, err := s.channel.Consume(s.Queue, tag, false, false, false, false, s.arguments)
	if err != nil {
		return err
	}
	lost := make(chan struct{})
	s.consumer, s.lost = tag, lost
	go func() {
		defer close(lost)
		for d := range deliveries {
			s.add(&d)
		}
	}()
	return nil
}

func (s *source) add(d *amqp.Delivery) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = max(s.last, d.DeliveryTag)
	if _, has := d.Headers[offsetHeader].(int64); has {
		s.offsets = true
	}
	if s.smaller == 0 {
		s.waiting = append(s.waiting, d)
		s.count++
		s.hold(takes(d))
		if s.bytes > maxHeldBytes && s.window > 1 && !s.Poll {
			s.smaller = max(s.count/2, 1)
		}
	}
	select {
	case s.arrived <- struct{}{}:
	default:
	}
}

// hold counts memory, after count has changed. The caller has the lock.
func (s *source) hold(bytes int64) {
	s.Progress.Pending.Store(int64(s.count))
	if s.bytes += bytes; s.Hold != nil {
		s.Hold(bytes)
	}
}

// release stops counting messages that take has returned.
func (s *source) release(count int, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count -= count
	s.hold(-bytes)
}

// take returns up to n messages that have arrived. The caller holds no others.
func (s *source) take(n int) ([]*amqp.Delivery, error) {
	for s.Poll && len(s.waiting) < n && s.bytes <= maxHeldBytes { // no other goroutine adds
		d, ok, err := s.channel.Get(s.Queue, false)
		if err != nil {
			return nil, fmt.Errorf("at the source: %w", err)
		}
		if !ok {
			break
		}
		s.add(&d)
	}
	s.mu.Lock()
	n = min(n, len(s.waiting))
	taken := append([]*amqp.Delivery(nil), s.waiting[:n]...)
	clear(s.waiting[:n])
	s.waiting = s.waiting[n:]
	smaller := s.smaller
	s.mu.Unlock()
	if n == 0 && smaller > 0 {
		if err := s.shrink(smaller); err != nil {
			return nil, fmt.Errorf("at the source: %w", err)
		}
	}
	return taken, nil
}

// seen returns the highest tag that has arrived, and whether the messages are those of a stream.
func (s *source) seen() (last uint64, stream bool) {
	s.mu.Lock()
	last, offsets := s.last, s.offsets
	s.mu.Unlock()
	return last, offsets && !s.Poll && (s.arguments[offsetHeader] != nil || !s.refusesOffset())
}

// refusesOffset reports whether the queue says that it is no stream. An offset in a message does not show that it is one:
// any publisher can set that header, and other shovels pass it on.
func (s *source) refusesOffset() bool {
	ch, err := s.Source.Channel()
	if err != nil {
		return false
	}
	defer ch.Close()
	if err = ch.Qos(1, 0, false); err == nil {
		_, err = ch.Consume(s.Queue, "", false, false, false, false, amqp.Table{offsetHeader: "next"})
	}
	said, ok := errors.AsType[*amqp.Error](err)
	return ok && said.Code == amqp.PreconditionFailed
}

// shrink goes on with a smaller window, and gives back the messages that were not kept.
func (s *source) shrink(window int) error {
	s.mu.Lock()
	s.window = window
	s.mu.Unlock()
	if _, stream := s.seen(); stream {
		s.close()
		s.smaller = 0 // no other goroutine is left
		return s.open()
	}
	// The new consumer comes first, because an auto-delete queue goes with its last one. What it gets now is
	// behind what the old one has, so that is given back, too.
	old, oldLost := s.consumer, s.lost
	tag := ""
	if s.ConsumerTag != "" {
		tag = s.ConsumerTag[:min(len(s.ConsumerTag), 240)] + "." + strconv.Itoa(window)
	}
	if err := s.consume(tag); err != nil {
		return err
	}
	if err := s.channel.Cancel(old, false); err != nil {
		return err
	}
	<-oldLost
	for more := true; more; {
		select {
		case <-s.arrived:
		case <-time.After(quiet):
			more = false
		}
	}
	s.mu.Lock()
	last := s.last
	s.smaller = 0
	s.mu.Unlock()
	return s.giveBack(last)
}

// ack acknowledges messages, whose tags ascend.
func (s *source) ack(tags []uint64) error {
	var upTo uint64
	for len(tags) > 0 && tags[0] == s.settled+1 {
		upTo, tags = tags[0], tags[1:]
		for s.settled++; s.early[s.settled+1]; s.settled++ {
			delete(s.early, s.settled+1)
		}
	}
	if upTo > 0 {
		if err := s.channel.Ack(upTo, true); err != nil {
			return err
		}
	}
	for _, tag := range tags {
		if err := s.channel.Ack(tag, false); err != nil {
			return err
		}
		s.early[tag] = true
	}
	return nil
}

// giveBack returns the messages up to a tag. Unlike the end of a channel, basic.nack does not count towards a
// delivery limit, in WarrenMQ and from RabbitMQ 4.3 on.
func (s *source) giveBack(last uint64) error {
	open := last
	for s.early[open] { // a broker does not accept the tag of a message that is acknowledged
		open--
	}
	settled := s.settled
	s.settled = last
	clear(s.early)
	if open <= settled {
		return nil
	}
	return s.channel.Nack(open, true, true)
}

// giveBackForGood is giveBack for a channel that is about to close. RabbitMQ passes only some thirty messages at a
// time on to a quorum queue, and takes those that are left when the channel closes for failed deliveries. So this
// waits until the queue has them, or its length says nothing because others consume.
func (s *source) giveBackForGood(last uint64) {
	count := int(last-s.settled) - len(s.early)
	if count == 0 || Extended(s.Source) {
		_ = s.giveBack(last) // if the channel is lost, they are back already
		return
	}
	before, known := s.ready()
	if s.giveBack(last) != nil {
		return
	}
	for end := time.Now().Add(backWithin); ; {
		now, ok := s.ready()
		<-time.After(quiet) // also after the last look, since new messages may have made up the number
		if !known || !ok || now >= before+count || time.Now().After(end) {
			return
		}
	}
}

// ready asks how many messages the queue has, on a channel that a refusal may close.
func (s *source) ready() (messages int, ok bool) {
	ch, err := s.Source.Channel()
	if err != nil {
		return 0, false
	}
	defer ch.Close()
	q, err := ch.QueueDeclarePassive(s.Queue, true, false, false, false, nil)
	return q.Messages, err == nil
}

// stop ends the consumer, and waits for what was on its way.
func (s *source) stop() {
	if s.consumer == "" {
		return
	}
	if s.channel.Cancel(s.consumer, false) != nil {
		s.channel.Close()
	}
	<-s.lost
	s.consumer, s.lost = "", nil
}

// close gives back all that is not acknowledged, and waits until the broker has seen that.
func (s *source) close() {
	if s.channel == nil {
		return
	}
	s.stop()
	if last, stream := s.seen(); !stream { // a stream keeps its messages anyway
		s.giveBackForGood(last)
	}
	s.channel.Close()
	clear(s.early)
	s.waiting = nil
	s.release(s.count, s.bytes)
}
