package demo

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// step is one part of the lesson.
type step struct {
	name  string // one or two words, for tables and errors
	title string
	why   string // what the step shows
	run   func(ctx context.Context, s *stage) error
}

// steps lists the lesson in order.
func (l *lesson) steps() []step {
	list := []step{
		routingStep(),
		confirmsStep(),
		backpressureStep(),
		crashStep(),
		deadLetterStep(),
		retryStep(),
		duplicateStep(),
	}
	if l.kill != nil {
		list = append(list, killStep())
	}
	return list
}

// stage is the state of one step: its counts, its connections, its queues.
type stage struct {
	*lesson
	limits     limits // of this step
	number     int
	step       step
	ledger     *ledger
	programs   []*program
	queues     []string
	mismatches []Mismatch
	doing      string // what the step is waiting for, for the text of a time-out
}

// errMissing ends a step that cannot continue. The mismatch gives the reason.
var errMissing = errors.New("what the step waited for did not happen")

// play runs the step within its time limit. Then it checks that the numbers balance and
// the queues are empty.
func (s *stage) play(parent context.Context) error {
	ctx, cancel := context.WithTimeout(parent, s.limits.step)
	defer cancel()
	// The client's calls have no context, so closing the connection is the way to make
	// them return.
	stop := context.AfterFunc(ctx, s.control.close)
	defer stop()

	s.tell.step(s.number, len(s.steps()), s.step)
	err := s.step.run(ctx, s)
	if errors.Is(err, errMissing) {
		err = nil
	}
	if err == nil {
		err = s.checkConnections()
	}
	s.closePrograms(ctx)
	if err == nil {
		s.checkBalances()
		err = s.checkQueuesEmpty(ctx)
	}
	if err == nil {
		return nil
	}
	where := fmt.Sprintf("step %d (%s)", s.number, s.step.name)
	switch {
	case parent.Err() != nil:
		return fmt.Errorf("%s: interrupted: %w", where, context.Cause(parent))
	case ctx.Err() != nil:
		return fmt.Errorf("%s: no answer from the broker within %v while %s%s",
			where, s.limits.step, s.doing, s.blockedReason())
	}
	return fmt.Errorf("%s: %s: %w", where, s.doing, plain(err))
}

// blockedReason returns the reason if the broker has blocked publishers, which explains
// why it does not answer.
func (s *stage) blockedReason() string {
	for _, p := range s.programs {
		if text := p.blocked(); text != "" {
			return text
		}
	}
	return ""
}

// checkConnections returns an error if a program has unexpectedly lost its connection.
func (s *stage) checkConnections() error {
	for _, p := range s.programs {
		if err := p.lost(); err != nil {
			return err
		}
	}
	return nil
}

// closePrograms ends all programs in parallel. If the step's time is over, they do not
// wait for the broker.
func (s *stage) closePrograms(ctx context.Context) {
	var closing sync.WaitGroup
	for _, p := range s.programs {
		if ctx.Err() != nil {
			p.die()
		}
		closing.Go(func() { p.close(ctx) })
	}
	closing.Wait()
}

// depth returns the number of ready messages in a queue, as counted by the broker.
func (s *stage) depth(queue string) (int, error) {
	s.doing = "asking how many messages wait in " + queue
	q, err := s.control.ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	if err != nil {
		return 0, err
	}
	return q.Messages, nil
}

// awaitDepth polls until exactly want messages are ready, and returns the last number. On
// every broker, the counts change shortly after messages are settled.
func (s *stage) awaitDepth(ctx context.Context, queue string, want int) (int, error) {
	var got int
	_, err := eventually(ctx, s.limits.patience, func() (bool, error) {
		var err error
		got, err = s.depth(queue)
		return got == want, err
	})
	return got, err
}

// checkQueuesEmpty finds messages that were not settled. They are ready again, because
// all connections of the step are closed.
func (s *stage) checkQueuesEmpty(ctx context.Context) error {
	for _, queue := range s.queues {
		left, err := s.awaitDepth(ctx, queue, 0)
		if err != nil {
			return err
		}
		if left != 0 {
			s.fail("%d left in %s that nobody settled", left, queue)
		}
	}
	return nil
}

func (s *stage) checkBalances() {
	t := s.ledger.snapshot()
	for _, b := range balances() {
		if !b.holds(t) {
			s.fail("%s", b.render(t))
		}
	}
}

// note reports one event. data is for programs.
func (s *stage) note(kind string, data map[string]any, format string, args ...any) {
	s.tell.note(s.number, kind, data, fmt.Sprintf(format, args...))
}

// check reports that something is true, or records a mismatch if it is not. The text must
// contain the numbers, so that it explains both cases.
func (s *stage) check(ok bool, format string, args ...any) {
	if !ok {
		s.fail(format, args...)
		return
	}
	s.tell.check(s.number, true, fmt.Sprintf(format, args...))
}

func (s *stage) fail(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	s.mismatches = append(s.mismatches, Mismatch{Step: s.number, Name: s.step.name, Text: text})
	s.tell.check(s.number, false, text)
}

// eventually polls cond every few milliseconds until it is true, returns an error, or the
// time is over. If the time is over, the error is nil.
func eventually(ctx context.Context, within time.Duration, cond func() (bool, error)) (bool, error) {
	deadline := time.NewTimer(within)
	defer deadline.Stop()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		if ok, err := cond(); ok || err != nil {
			return ok, err
		}
		select {
		case <-tick.C:
		case <-deadline.C:
			return cond()
		case <-ctx.Done():
			return false, context.Cause(ctx)
		}
	}
}
