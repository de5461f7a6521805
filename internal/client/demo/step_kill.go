package demo

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/warrenmq/warren/reliable"
	"github.com/warrenmq/warren/reliable/dedup"
)

const (
	letters        = 60  // published and confirmed before the stream
	readerAcks     = 10  // of these, acked before the kill
	readerPrefetch = 20  // held by a consumer at the kill
	streamWindow   = 200 // publishes of the stream that are unconfirmed at the kill
	streamConfirms = 300 // publishes of the stream that are confirmed before the kill
)

func killStep() step {
	return step{
		name:  "kill",
		title: "The broker is killed: what was confirmed is still there",
		why: "A confirm of a persistent message in a durable queue means that it is on the disk. " +
			"So even if the broker is killed at any moment, each confirmed message is there " +
			"after the restart. An unconfirmed message may or may not be there, so its " +
			"publisher sends it again with the same id.",
		run: runKill,
	}
}

// letter is the state of one message, by its id.
type letter struct {
	acked     bool // before the kill
	held      bool // by the consumer whose connection ends with the broker
	confirmed bool // before the kill
	arrivals  int  // after the restart
}

// post is the body of this step's messages.
type post struct {
	Letter string `json:"letter"`
}

// killing is the state of the step: a program that writes, one that reads, and the state
// of each message.
type killing struct {
	s       *stage
	queue   reliable.Queue
	out     *publisher[post]
	reader  *consumer[post]
	writing *program
	reading *program
	letters map[string]*letter
}

func runKill(ctx context.Context, s *stage) error {
	k := &killing{s: s, letters: map[string]*letter{}}
	var err error
	if k.writing, err = s.connect(ctx); err != nil {
		return err
	}
	if k.queue, err = s.workQueue(k.writing, "letters"); err != nil {
		return err
	}
	if k.out, err = publish[post](ctx, s, k.writing, reliable.ToQueue(k.queue)); err != nil {
		return err
	}
	s.doing = "publishing letters"
	for i := range letters {
		if err := k.publish(ctx, fmt.Sprintf("letter-%d", i+1)); err != nil {
			return err
		}
	}
	if err := k.read(ctx); err != nil {
		return err
	}
	// When a message is confirmed, everything that happened in its queue before is on
	// disk too. That includes the acks, and the fact that the other messages are held by
	// a consumer.
	s.doing = "publishing one more letter"
	if err := k.publish(ctx, "letter-last"); err != nil {
		return err
	}
	unconfirmed, err := k.stream(ctx)
	if err != nil {
		return err
	}
	return k.restart(ctx, unconfirmed)
}

// publish sends a letter and waits for its confirm.
func (k *killing) publish(ctx context.Context, id string) error {
	if err := k.out.publish(ctx, id, post{id}, 1); err != nil {
		return err
	}
	k.letters[id] = &letter{confirmed: true}
	return nil
}

// read acks some letters and holds as many as the prefetch allows. When that many have
// arrived, the broker has processed the acks.
func (k *killing) read(ctx context.Context) (err error) {
	if k.reading, err = k.s.connect(ctx); err != nil {
		return err
	}
	k.reader, err = consume[post](ctx, k.s, k.reading, k.queue, reliable.Prefetch(readerPrefetch), reliable.Concurrency(readerPrefetch),
		reliable.Idempotent("reader", dedup.NewMemory(0, nil)))
	if err != nil {
		return err
	}
	for i := range readerAcks + readerPrefetch {
		a, err := k.reader.await(ctx, k.s, "a letter")
		if err != nil {
			return err
		}
		l := k.letters[a.ID]
		if l.held = i >= readerAcks; l.held {
			continue
		}
		l.acked = true
		k.reader.finish(a)
	}
	return nil
}

// stream publishes letters. Before the last ones it holds back the confirms, so that the
// kill comes between publishes and confirms, however fast the broker is. It returns the
// receipts of the letters that are unconfirmed.
func (k *killing) stream(ctx context.Context) (unconfirmed []*reliable.Receipt, err error) {
	k.s.doing = "publishing a stream of letters"
	send := func(from, n int) (sent []*reliable.Receipt, err error) {
		for i := range n {
			id := fmt.Sprintf("stream-%d", from+i+1)
			r, err := k.out.send(ctx, id, post{id}, 1)
			if err != nil {
				return nil, err
			}
			k.letters[id] = &letter{}
			sent = append(sent, r)
		}
		return sent, nil
	}
	first, err := send(0, streamConfirms)
	if err != nil {
		return nil, err
	}
	if err := k.out.await(ctx, first...); err != nil {
		return nil, err
	}
	for _, r := range first {
		k.letters[r.ID()].confirmed = true
	}
	k.s.hold()
	if unconfirmed, err = send(streamConfirms, streamWindow); err != nil {
		return nil, err
	}
	// Wait until the broker has received them, so that it has something to lose or to
	// keep.
	_, err = k.s.awaitDepth(ctx, k.queue.Name, letters-readerAcks-readerPrefetch+1+streamConfirms+streamWindow)
	return unconfirmed, err
}

// restart kills the broker and starts it again. The programs reconnect by themselves, but
// only after the messages on the broker have been counted.
func (k *killing) restart(ctx context.Context, unconfirmed []*reliable.Receipt) error {
	s := k.s
	letWrite, letRead := k.writing.shut(), k.reading.shut()
	defer letWrite()
	defer letRead()
	s.doing = "killing the broker and starting it again"
	if err := s.restart(ctx); err != nil {
		return fmt.Errorf("start the broker again: %w", err)
	}
	open := 0
	for _, r := range unconfirmed {
		select {
		case <-r.Done():
			k.letters[r.ID()].confirmed = r.Err() == nil
		default:
			open++
		}
	}
	if err := s.bringDown(ctx, k.reading, func() { k.reader.abandon(errBrokerGone) }); err != nil {
		return err
	}
	if err := k.awaitCutOff(ctx); err != nil {
		return err
	}
	s.ledger.count(func(t *Counts) { t.Unconfirmed += open })
	s.note("killed", map[string]any{"streamed": streamConfirms + streamWindow, "unconfirmed": open, "unacked": readerPrefetch},
		"the broker is killed with %d publishes unconfirmed and %d deliveries unacked, and started again on the same directory", open, readerPrefetch)
	s.check(open == streamWindow, "this was in the middle of a stream: %d letters were sent, and %d of them confirmed", streamConfirms+streamWindow, streamConfirms+streamWindow-open)
	ready, err := k.count(ctx, open)
	if err != nil {
		return err
	}
	letWrite()
	s.doing = "waiting for confirms of what is published again"
	if err := k.out.await(ctx, unconfirmed...); err != nil {
		return err
	}
	s.note("resent", map[string]any{"letters": open}, "the publisher reconnects by itself, and sends these %d again", open)
	letRead()
	if err := k.takeAll(ctx, ready+open); err != nil {
		return err
	}
	k.judge()
	return nil
}

// errBrokerGone is returned by the handlers after the broker was killed.
var errBrokerGone = errors.New("the broker is gone")

// awaitCutOff waits until the reader has given up the messages that it held. Then its
// record of handled messages accepts their next delivery.
func (k *killing) awaitCutOff(ctx context.Context) error {
	k.s.doing = "waiting for the reader to give up what it held"
	_, err := eventually(ctx, k.s.limits.patience, func() (bool, error) {
		return k.s.ledger.snapshot().CutOff >= readerPrefetch, nil
	})
	return err
}

// count compares the number of messages in the queue after the restart with the expected
// number.
func (k *killing) count(ctx context.Context, unconfirmed int) (ready int, err error) {
	s := k.s
	if err := s.reconnect(ctx); err != nil {
		return 0, err
	}
	if s.sabotage.loseConfirmed {
		if _, _, err := s.control.ch.Get(k.queue.Name, true); err != nil {
			return 0, err
		}
	}
	if ready, err = s.depth(k.queue.Name); err != nil {
		return 0, err
	}
	due := 0
	for _, l := range k.letters {
		if l.confirmed && !l.acked {
			due++
		}
	}
	s.check(ready >= due && ready <= due+unconfirmed,
		"the queue has %d letters: the %d that were confirmed and not acked, and %d of the %d that were not confirmed",
		ready, due, ready-due, unconfirmed)
	return ready, nil
}

// takeAll handles all messages that arrive. The reader itself drops an id that it has
// already handled.
func (k *killing) takeAll(ctx context.Context, deliveries int) error {
	heldBack := 0
	for range deliveries {
		a, err := k.reader.await(ctx, k.s, "a letter after the restart")
		if err != nil {
			return err
		}
		l := k.letters[a.ID]
		if l == nil {
			k.s.fail("%s arrived, which nobody had sent", a.ID)
			l = &letter{}
			k.letters[a.ID] = l
		}
		l.arrivals++
		if !a.duplicate {
			k.reader.finish(a)
		}
		if l.held && a.Redelivered {
			heldBack++
		}
	}
	k.s.check(heldBack == readerPrefetch, "the %d letters that its consumer held came back, marked redelivered: %d", readerPrefetch, heldBack)
	return nil
}

// judge compares the messages that arrived with those that had to arrive.
func (k *killing) judge() {
	var confirmed, lost, again, survived int
	for _, l := range k.letters {
		switch {
		case l.acked && l.arrivals > 0:
			again++
		case l.acked:
		case l.confirmed:
			confirmed++
			if l.arrivals == 0 {
				lost++
			}
		case l.arrivals > 1:
			survived++
		}
	}
	k.s.ledger.count(func(t *Counts) { t.Survived += survived })
	k.s.check(lost == 0, "%d letters were confirmed, and %d of them lost", confirmed, lost)
	k.s.check(again == 0, "%d letters were acked, and %d of them came again", readerAcks, again)
}

// reconnect replaces the control connection, which ended when the broker was killed.
func (s *stage) reconnect(ctx context.Context) error {
	s.doing = "connecting to the broker again"
	fresh, err := s.dial.open(ctx)
	if err != nil {
		return err
	}
	s.control = fresh
	return nil
}

// restartWithin limits the time for the kill and the restart.
const restartWithin = time.Minute

func (l *lesson) restart(parent context.Context) error {
	ctx, cancel := context.WithTimeout(parent, restartWithin)
	defer cancel()
	return l.kill(ctx)
}
