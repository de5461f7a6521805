package reliable

import (
	"context"
	"runtime/debug"

	"github.com/warrenmq/warren/reliable/internal/isolate"
)

// ErrGoexit is the Value of a PanicError if a handler or middleware has called runtime.Goexit.
// t.FailNow does that, and so do many assertion libraries.
var ErrGoexit = isolate.ErrGoexit

// contain returns a handler that turns a panic of handle into an error.
func contain(handle HandlerFunc) HandlerFunc {
	return func(ctx context.Context, d *Delivery) (err error) {
		defer func() {
			if v := recover(); v != nil {
				err = &PanicError{Value: v, Stack: debug.Stack()}
			}
		}()
		return handle(ctx, d)
	}
}

// apart returns a handler that calls handle in a new goroutine and turns a panic or runtime.Goexit
// into an error. It is for callers that must continue after the handler has ended.
func apart(handle HandlerFunc) HandlerFunc {
	return func(ctx context.Context, d *Delivery) (err error) {
		if exit := isolate.Call(func() { err = handle(ctx, d) }); exit != nil {
			return &PanicError{Value: exit.Value, Stack: exit.Stack}
		}
		return err
	}
}

// slot is one of the goroutines in which a consumer handles messages. It calls the handler
// directly, because a new goroutine for each call would cost a quarter more processor time per
// message. If the handler ends the goroutine with runtime.Goexit, another goroutine takes over the
// slot and continues as if the handler had panicked.
type slot struct {
	consumer *Consumer
	from     func(handle func(task)) // calls handle for each message, until there are no more

	task     task // being handled
	handling bool // the handler is running
}

// run handles messages until there are no more.
func (s *slot) run() {
	defer s.takeOver()
	s.from(s.process)
}

// takeOver continues in another goroutine if the handler has ended this one.
func (s *slot) takeOver() {
	if !s.handling {
		return
	}
	s.handling = false
	exit := &PanicError{Value: ErrGoexit, Stack: debug.Stack()}
	s.consumer.handlers.Go(func() {
		defer s.takeOver()
		s.conclude(exit)
		s.from(s.process)
	})
}

// process handles one message. It makes sure that the message is settled, either on the
// subscription that delivered it or not at all.
func (s *slot) process(t task) {
	if t.sub.Gone() {
		t.leave() // the broker delivers it again
		return
	}
	if s.consumer.unwanted(t) {
		return
	}
	s.task = t
	s.conclude(s.attempt())
}

// attempt calls the handler.
func (s *slot) attempt() error {
	s.handling = true
	err := s.consumer.attempt(&s.task)
	s.handling = false
	return err
}

// conclude settles the message after an attempt. If the policy says so, it first makes further
// attempts in this slot.
func (s *slot) conclude(err error) {
	c := s.consumer
	defer func() { s.task = task{} }() // the message may be large, so do not keep it
	for err != nil && err != errNotOurs {
		next := c.decide(s.task.d, err)
		if !c.inProcess(s.task.sub, next) {
			t := s.task
			// The slot can handle other messages meanwhile. The prefetch bounds how many goroutines
			// there are.
			c.steps.Go(func() { c.settle(&t, next) })
			return
		}
		s.task.d = again(s.task.d, next.err, c.client.config.Clock.Now())
		err = s.attempt()
	}
	if err == nil {
		if c.config.breaker != nil {
			c.config.breaker.succeeded()
		}
		s.task.ack()
		c.settled(&s.task, OutcomeDone)
	}
}
