package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	// FinishWithin is how long a Pipe that has to end waits for the confirms of copies on their way.
	FinishWithin = 5 * time.Second
	// The pause before another attempt doubles from the first to the second.
	minPause, maxPause = 2 * time.Millisecond, 500 * time.Millisecond
	// An exchange that has refused a copy because of one full queue may have given it to others, and does so again at
	// each attempt. So that pause begins higher, and grows for longer.
	minExchangePause, maxExchangePause = 100 * time.Millisecond, time.Minute
	// carefulFor is how long a Pipe publishes one message at a time after a failure. A queue that is nearly full
	// can refuse one copy of a batch and accept the next, which changes their order.
	carefulFor = 2 * time.Second
	// slowAfter is how long a confirm may take before the target counts as stalled.
	slowAfter = time.Second
	// pollEvery is the pause of a Pipe that polls an empty queue.
	pollEvery = 50 * time.Millisecond
)

// ErrSlow is the reason for a stall while the target neither confirms nor refuses.
var ErrSlow = errors.New("the target does not confirm: it is slow, or blocked by an alarm")

// errFullBehindExchange is ErrFull for a copy that an exchange routes anew, to however many queues.
var errFullBehindExchange = fmt.Errorf("%w; other queues of the exchange get another copy at each attempt, so the pause between attempts grows to a minute", ErrFull)

// NotStoredError is the reason for a stall after a copy was not stored.
type NotStoredError struct{ Outcome }

func (e *NotStoredError) Error() string { return e.Err.Error() }
func (e *NotStoredError) Unwrap() error { return e.Err }

// Pipe moves the messages of one queue, in order. It closes no connection.
type Pipe struct {
	Source      *amqp.Connection
	Queue       string
	ConsumerTag string // "" for a random one
	Arguments   amqp.Table
	// Poll takes messages with basic.get. That is slower, and does not work for streams, but an auto-delete
	// queue outlasts it, and it takes no message beyond Most.
	Poll bool
	// Window is how many messages may be on their way. For large messages, the pipe makes it smaller.
	Window int
	// Most is how many messages to take, negative for no limit.
	Most int64

	// Target returns the connection to publish on. It is called before the first message is taken, and after
	// each failure that a new connection or a declaration may mend.
	Target func(context.Context) (*amqp.Connection, error)
	// Copy decides where a message goes and what it looks like there. An error ends Run, after the earlier
	// messages.
	Copy func(*amqp.Delivery) (Copy, error)
	// Stalled is told why and for how long the target has taken nothing: before each further attempt, and
	// every second while a confirm is missing. why is a *NotStoredError, ErrSlow, or says why there is no target; it is
	// nil when the stall is over. An error from Stalled ends Run. It may be nil.
	Stalled func(why error, since time.Duration) error
	// Drop decides whether an original goes although its copy is Unroutable or a Duplicate. Nil means never.
	Drop func(Outcome) bool
	// AckFirst removes each original before its copy is published, and does not repeat a copy whose outcome is
	// Unknown. Messages can then be lost, but none arrives twice.
	AckFirst bool
	// Idle is called after every pause of IdleEvery without a message, when none is on its way. It can end Run.
	// Nil means that the pipe waits for more.
	Idle      func(since time.Duration) (done bool, err error)
	IdleEvery time.Duration
	// Hold is told how much memory the messages in the pipe take: more, or less if bytes is negative. It may
	// be nil.
	Hold     func(bytes int64)
	Progress *Progress
}

// Progress counts messages. It may be read while a Pipe runs. A later Run with the same Progress goes on in a
// stream where the earlier one has ended.
type Progress struct {
	// Moved is how many messages the target has stored and the source has been told to remove.
	Moved atomic.Int64
	// Redelivered is how many of them had been delivered before. If an interrupted move did that, the target
	// may have them twice. WithoutUserID is how many of them have lost their user-id.
	Redelivered, WithoutUserID atomic.Int64
	// Unroutable and Duplicates count the originals that went because of Drop, and Unconfirmed those that went
	// because of AckFirst.
	Unroutable, Duplicates, Unconfirmed atomic.Int64
	// Pending is how many messages are on their way.
	Pending atomic.Int64

	begun bool // there has been a consumer
	// resume is where to go on if the source is a stream: the offset of its first message that is not moved, or a
	// time before any has come. It is nil if the source is known to be none.
	resume  any
	overdue bool // the source has taken messages back while the target was stalled
}

// Taken returns how many originals have gone, for whatever reason.
func (p *Progress) Taken() int64 {
	return p.Moved.Load() + p.Unroutable.Load() + p.Duplicates.Load() + p.Unconfirmed.Load()
}

// Run moves messages until Most are moved, ctx or a callback ends it, or the source fails. Then it gives back
// what it has not moved. The end of ctx is no error.
func (p *Pipe) Run(ctx context.Context) error {
	if p.Most == 0 {
		return nil
	}
	r := &run{Pipe: p, left: p.Most, batch: maxBatch}
	r.source = &source{Pipe: p, window: max(p.Window, 1), arrived: make(chan struct{}, 1), early: map[uint64]bool{}}
	if p.Most > 0 {
		r.source.window = int(min(int64(r.source.window), p.Most))
	}
	defer r.end()
	if err := r.connect(ctx); err != nil || ctx.Err() != nil {
		return err
	}
	if err := r.flows(); err != nil {
		return err
	}
	if err := r.source.open(); err != nil {
		return err
	}
	for ctx.Err() == nil {
		var err error
		switch {
		case r.sourceEnded(): // it delivers what is held again
			p.Progress.overdue = p.Progress.overdue || len(r.held) > 0
			err = ErrSourceEnded
		case len(r.held) > 0:
			err = r.attempt(ctx)
		case r.left == 0:
			return r.failure
		default:
			err = r.fill(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// run is the part of a Pipe that exists while it runs.
type run struct {
	*Pipe
	source *source
	target *Target
	// targetLost says when the connection of target has ended.
	targetLost chan *amqp.Error
	held       []original // taken from the source and not moved yet, in order
	copies     []Copy     // one for each of them
	left       int64      // how many more to take; negative for no limit
	// failure is what Run returns when it has moved what it holds.
	failure error

	batch     int       // how many copies to publish at a time
	failedAt  time.Time // of the latest attempt that failed
	stalledAt time.Time // zero while messages flow
	pause     time.Duration
}

type original struct {
	tag         uint64
	bytes       int64
	offset      int64 // in a stream, otherwise -1
	redelivered bool
	acked       bool
}

func (r *run) end() {
	r.source.close()
	if r.target != nil {
		r.target.Close()
	}
	for _, o := range r.held {
		if o.acked {
			r.Progress.Unconfirmed.Add(1)
		}
	}
}

func (r *run) sourceEnded() bool {
	select {
	case <-r.source.lost:
		return true
	default:
		return r.Source.IsClosed() || r.source.channel != nil && r.source.channel.IsClosed()
	}
}

// connect gets a target, however long that takes.
func (r *run) connect(ctx context.Context) error {
	for ctx.Err() == nil {
		if r.sourceEnded() {
			return ErrSourceEnded
		}
		conn, err := r.Target(ctx)
		if err == nil {
			if r.target != nil && r.target.conn != conn {
				r.target.Close()
				r.target = nil
			}
			if r.target == nil {
				r.target, r.targetLost = NewTarget(conn), conn.NotifyClose(make(chan *amqp.Error, 1))
			}
			return nil
		}
		if err := r.wait(ctx, err); err != nil {
			return err
		}
	}
	return nil
}

// reconnect replaces a target that was lost while nothing was on its way.
func (r *run) reconnect(ctx context.Context, said *amqp.Error) error {
	err := r.wait(ctx, fmt.Errorf("the connection to the target has ended: %w", said))
	if err == nil {
		err = r.connect(ctx)
	}
	if err != nil || ctx.Err() != nil {
		return err
	}
	return r.flows()
}

// stalls tells the caller that the target takes nothing.
func (r *run) stalls(why error, from time.Time) error {
	if r.stalledAt.IsZero() {
		r.stalledAt = from
	}
	if r.Stalled == nil {
		return nil
	}
	return r.Stalled(why, time.Since(r.stalledAt))
}

// flows ends a stall.
func (r *run) flows() error {
	from := r.stalledAt
	if r.stalledAt, r.pause = (time.Time{}), 0; from.IsZero() || r.Stalled == nil {
		return nil
	}
	return r.Stalled(nil, time.Since(from))
}

// wait makes the pause after a failure.
func (r *run) wait(ctx context.Context, why error) error {
	if ctx.Err() != nil {
		return nil
	}
	if err := r.stalls(why, time.Now()); err != nil {
		return err
	}
	r.pause = nextPause(r.pause, why)
	select {
	case <-time.After(r.pause):
	case <-ctx.Done():
	}
	return nil
}

func nextPause(last time.Duration, why error) time.Duration {
	if errors.Is(why, errFullBehindExchange) {
		return min(max(2*last, minExchangePause), maxExchangePause)
	}
	return min(max(2*last, minPause), maxPause)
}

// fill waits until there are messages to hold, or a reason to end.
func (r *run) fill(ctx context.Context) error {
	begun := time.Now()
	var idle, poll <-chan time.Time
	if r.Idle != nil {
		idle = time.Tick(r.IdleEvery)
	}
	if r.Poll {
		poll = time.Tick(pollEvery)
	}
	for {
		n := int64(r.source.window+1) / 2 // the source sends the other half meanwhile
		if r.left > 0 {
			n = min(n, r.left)
		}
		taken, err := r.source.take(int(n))
		if err != nil || len(taken) > 0 {
			r.keep(taken)
			return err
		}
		select {
		case <-r.source.arrived:
		case <-poll:
		case <-r.source.lost:
			return ErrSourceEnded
		case said := <-r.targetLost:
			return r.reconnect(ctx, cmp.Or(said, amqp.ErrClosed))
		case <-ctx.Done():
			return nil
		case <-idle:
			if len(r.source.arrived) > 0 {
				continue
			}
			if done, err := r.Idle(time.Since(begun)); done || err != nil {
				r.left = 0
				return err
			}
		}
	}
}

// keep makes the copies of messages.
func (r *run) keep(taken []*amqp.Delivery) {
	for _, d := range taken {
		o := original{tag: d.DeliveryTag, bytes: takes(d), offset: -1, redelivered: d.Redelivered}
		if offset, ok := d.Headers[offsetHeader].(int64); ok {
			o.offset = offset
		}
		c, err := r.Copy(d)
		if err != nil {
			r.left, r.failure = 0, err
			break
		}
		if r.held, r.copies = append(r.held, o), append(r.copies, c); r.left > 0 {
			r.left--
		}
	}
	r.note(-1)
}

// note remembers the place in a stream. lastOffset is that of the last message that was held, or -1.
func (r *run) note(lastOffset int64) {
	switch p := r.Progress; {
	case len(r.held) > 0 && r.held[0].offset >= 0:
		p.resume = r.held[0].offset
	case lastOffset >= 0:
		p.resume = lastOffset + 1
	case len(r.held) > 0:
		p.resume = nil
	}
}

// attempt publishes the first copies once, and lets go of the originals that it may.
func (r *run) attempt(ctx context.Context) error {
	n := min(len(r.held), r.batch)
	if r.AckFirst {
		var tags []uint64
		for i := range r.held[:n] {
			if o := &r.held[i]; !o.acked {
				tags, o.acked = append(tags, o.tag), true
			}
		}
		if err := r.source.ack(tags); err != nil {
			return fmt.Errorf("acknowledge at the source: %w", err)
		}
	}
	outcomes, ended := r.publish(ctx, r.copies[:n])
	before := len(r.held)
	failed, err := r.settle(outcomes)
	if err = errors.Join(ended, err); err == nil && len(r.held) < before {
		err = r.flows()
	}
	switch {
	case err != nil:
		return err
	case failed == nil:
		if time.Since(r.failedAt) > carefulFor && n == r.batch {
			r.batch = min(2*r.batch, maxBatch)
		}
		return nil
	}
	if err = r.wait(ctx, failed); err == nil && !errors.Is(failed, ErrFull) {
		err = r.connect(ctx)
	}
	r.batch, r.failedAt = 1, time.Now()
	return err
}

// publish waits for the outcomes of some copies. The error is that of Stalled.
func (r *run) publish(ctx context.Context, copies []Copy) (outcomes []Outcome, err error) {
	waiting, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	defer giveUp()
	answered := make(chan []Outcome, 1)
	go func() { answered <- r.target.publishSome(waiting, copies) }()
	begun, slow, ending := time.Now(), time.NewTicker(slowAfter), ctx.Done()
	defer slow.Stop()
	var late <-chan time.Time
	for {
		select {
		case outcomes = <-answered:
			return outcomes, err
		case <-slow.C:
			if err == nil {
				if err = r.stalls(ErrSlow, begun); err != nil {
					giveUp()
				}
			}
		case <-ending:
			ending, late = nil, time.After(FinishWithin)
		case <-late:
			giveUp()
		}
	}
}

// settle lets go of the originals that need no other attempt. It returns why the first one stays, or nil.
func (r *run) settle(outcomes []Outcome) (failed *NotStoredError, err error) {
	var tags []uint64
	var counters []*atomic.Int64
	var bytes int64
	p, kept, lastOffset := r.Progress, 0, r.held[len(r.held)-1].offset
	for i, o := range r.held {
		var counter *atomic.Int64
		if i < len(outcomes) {
			if counter = r.counterOf(outcomes[i]); counter == nil && failed == nil {
				failed = &NotStoredError{outcomes[i]}
				if c := &r.copies[i]; errors.Is(failed, ErrFull) && c.To.Exchange != "" && c.Seen == nil {
					failed.Err = errFullBehindExchange
				}
			}
		}
		if counter == nil {
			r.held[kept], r.copies[kept] = o, r.copies[i]
			kept++
			continue
		}
		if counters, bytes = append(counters, counter), bytes+o.bytes; !o.acked {
			tags = append(tags, o.tag)
		}
		if counter == &p.Moved && o.redelivered {
			counters = append(counters, &p.Redelivered)
		}
		if outcomes[i].Changed&ChangedUserID != 0 {
			counters = append(counters, &p.WithoutUserID)
		}
	}
	r.source.release(len(r.held)-kept, bytes)
	clear(r.copies[kept:])
	r.held, r.copies = r.held[:kept], r.copies[:kept]
	r.note(lastOffset)
	if r.left == 0 && kept == 0 {
		r.source.stop() // or it would send more in place of these
	}
	if err := r.source.ack(tags); err != nil {
		return failed, fmt.Errorf("acknowledge at the source, which keeps messages that the target has, too: %w", err)
	}
	for _, c := range counters {
		c.Add(1)
	}
	return failed, nil
}

// counterOf returns what counts an original that goes after this outcome, or nil if it stays.
func (r *run) counterOf(o Outcome) *atomic.Int64 {
	switch {
	case o.Result == Stored:
		return &r.Progress.Moved
	case o.Result == Unknown && r.AckFirst:
		return &r.Progress.Unconfirmed
	case o.Result == Unroutable && r.Drop != nil && r.Drop(o):
		return &r.Progress.Unroutable
	case o.Result == Duplicate && r.Drop != nil && r.Drop(o):
		return &r.Progress.Duplicates
	}
	return nil
}
