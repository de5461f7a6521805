package demo

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/reliable"
)

const (
	jobs     = 60
	prefetch = 5
	// slowWork is the least time that the slow consumer takes for a job. slowness is how
	// many jobs the fast consumer, which needs no time, does during that time, as long as
	// there are any. So the slow consumer stays slower even on a busy machine.
	slowWork = 40 * time.Millisecond
	slowness = 4
	// aloneFor is how many jobs the slow consumer does before the fast one joins.
	aloneFor = 8
	// settleFor is how long to wait for deliveries that should not arrive.
	settleFor = 150 * time.Millisecond
)

func backpressureStep() step {
	return step{
		name:  "back-pressure",
		title: "Acks and prefetch: a slow consumer is not overloaded",
		why: "The broker sends messages to consumers, and stays responsible for each until the consumer " +
			"acks it. Prefetch limits how many unacked messages a consumer can have. The others wait in " +
			"the queue, where they are safe and can go to a faster consumer.",
		run: runBackpressure,
	}
}

func runBackpressure(ctx context.Context, s *stage) error {
	p, err := s.connect(ctx)
	if err != nil {
		return err
	}
	queue, err := s.workQueue(p, "jobs")
	if err != nil {
		return err
	}
	if err := s.publishJobs(ctx, p, queue); err != nil {
		return err
	}
	limit := prefetch
	if s.sabotage.noPrefetch {
		limit = jobs
	}
	slow, err := s.worker(ctx, queue, limit)
	if err != nil {
		return err
	}
	if err := s.watchPressure(ctx, slow, queue.Name); err != nil {
		return err
	}
	fast, err := s.share(ctx, slow, queue)
	if err != nil {
		return err
	}
	_, slowMost, slowDone := slow.holding()
	_, fastMost, fastDone := fast.holding()
	s.note("shared", map[string]any{"slow": slowDone, "fast": fastDone}, "in the end: slow did %d, fast did %d", slowDone, fastDone)
	s.check(slowMost <= prefetch && fastMost <= prefetch,
		"neither ever held more than its prefetch, %d (slow at most %d, fast %d)", prefetch, slowMost, fastMost)
	s.check(fastDone > slowDone, "the fast consumer took the rest (%d of %d, the slow one %d)", fastDone, jobs, slowDone)
	return nil
}

// job is the body of this step's messages.
type job struct {
	Job int `json:"job"`
}

// worker starts a program that consumes jobs. As many of its handlers can wait as its
// prefetch allows messages, so that everything it holds is visible.
func (s *stage) worker(ctx context.Context, queue reliable.Queue, prefetch int) (*consumer[job], error) {
	p, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	return consume[job](ctx, s, p, queue, reliable.Prefetch(prefetch), reliable.Concurrency(prefetch))
}

func (s *stage) publishJobs(ctx context.Context, p *program, queue reliable.Queue) error {
	out, err := publish[job](ctx, s, p, reliable.ToQueue(queue))
	if err != nil {
		return err
	}
	s.doing = "publishing jobs"
	var receipts []*reliable.Receipt
	for i := range jobs {
		r, err := out.send(ctx, fmt.Sprintf("job-%d", i+1), job{i + 1}, 1)
		if err != nil {
			return err
		}
		receipts = append(receipts, r)
	}
	return out.await(ctx, receipts...)
}

// watchPressure checks how many messages the slow consumer holds and how many are
// waiting. Meanwhile the consumer does nothing, so that the numbers do not change.
func (s *stage) watchPressure(ctx context.Context, slow *consumer[job], queue string) error {
	s.doing = "waiting until the consumer holds its prefetch"
	if _, err := eventually(ctx, s.limits.patience, func() (bool, error) {
		now, _, _ := slow.holding()
		return now >= prefetch, nil
	}); err != nil {
		return err
	}
	if _, err := eventually(ctx, settleFor, func() (bool, error) {
		now, _, _ := slow.holding()
		return now > prefetch, nil
	}); err != nil {
		return err
	}
	held, _, _ := slow.holding()
	waiting, err := s.awaitDepth(ctx, queue, jobs-held)
	if err != nil {
		return err
	}
	s.note("held", map[string]any{"jobs": jobs, "prefetch": prefetch, "held": held, "waiting": waiting},
		"%d jobs, a slow consumer: it holds %s, %d wait", jobs, bar(held, waiting), waiting)
	s.check(held == prefetch && held+waiting == jobs,
		"with nothing acked, the consumer holds %d (prefetch %d) and %d wait: %d of %d", held, prefetch, waiting, held+waiting, jobs)
	return nil
}

// bar draws the messages that are held, and a shortened bar for those that are waiting.
func bar(held, waiting int) string {
	const most = 20
	b := make([]byte, 0, most+8)
	for range min(held, most) {
		b = append(b, '#')
	}
	for range min(waiting/prefetch, most) {
		b = append(b, '.')
	}
	return fmt.Sprintf("%d [%s]", held, b)
}

// worked is a worker's report about one job.
type worked struct {
	err error
}

// share lets the slow consumer work alone for a while, and then adds a fast one. It ends
// when all jobs are done, or when none has been done for the length of limits.patience.
func (s *stage) share(parent context.Context, slow *consumer[job], queue reliable.Queue) (*consumer[job], error) {
	ctx, cancel := context.WithCancel(parent)
	var workers sync.WaitGroup
	defer workers.Wait()
	defer cancel()
	results := make(chan worked, jobs)
	var other atomic.Pointer[consumer[job]] // the fast consumer, once it is working
	joined := make(chan struct{})           // closed once the fast consumer has connected
	workers.Go(func() {
		workOff(ctx, slow, results, func() {
			// Connecting takes long on a busy machine. Without this wait, the slow
			// consumer would do most of the jobs in the meantime.
			if _, _, done := slow.holding(); done >= aloneFor {
				select {
				case <-joined:
				case <-ctx.Done():
					return
				}
			}
			before, _ := behind(other.Load(), slow)
			_ = clock.Sleep(ctx, slowWork)
			for ctx.Err() == nil {
				done, none := behind(other.Load(), slow)
				if done >= before+slowness || none {
					return
				}
				_ = clock.Sleep(ctx, time.Millisecond)
			}
		})
	})
	if err := s.awaitJobs(ctx, results, aloneFor); err != nil {
		return nil, err
	}
	if err := s.showPressure(ctx, slow, queue.Name); err != nil {
		return nil, err
	}
	fast, err := s.worker(ctx, queue, prefetch)
	if err != nil {
		return nil, err
	}
	s.note("joined", nil, "a fast consumer joins, with the same prefetch")
	if !s.sabotage.everyoneSlow {
		other.Store(fast)
	}
	close(joined)
	workers.Go(func() {
		workOff(ctx, fast, results, func() {
			if s.sabotage.everyoneSlow {
				_ = clock.Sleep(ctx, 2*slowWork)
			}
		})
	})
	return fast, s.awaitJobs(ctx, results, jobs-aloneFor)
}

// behind returns how many jobs the fast consumer has done. none is true if there are no
// jobs for it, because the slow one holds all that are left, or because it has not
// started yet.
func behind(fast, slow *consumer[job]) (done int, none bool) {
	if fast == nil {
		return 0, true
	}
	_, _, done = fast.holding()
	held, _, slowDone := slow.holding()
	return done, done+slowDone+held >= jobs
}

func (s *stage) showPressure(ctx context.Context, slow *consumer[job], queue string) error {
	s.doing = "waiting until the consumer holds its prefetch again"
	if _, err := eventually(ctx, slowWork/2, func() (bool, error) {
		now, _, _ := slow.holding()
		return now == prefetch, nil
	}); err != nil {
		return err
	}
	waiting, err := s.depth(queue)
	if err != nil {
		return err
	}
	held, _, done := slow.holding()
	s.note("held", map[string]any{"done": done, "held": held, "waiting": waiting},
		"it works: %d done, it holds %s, %d wait", done, bar(held, waiting), waiting)
	return nil
}

func (s *stage) awaitJobs(ctx context.Context, results <-chan worked, n int) error {
	s.doing = "waiting for the consumers to do the jobs"
	timer := time.NewTimer(s.limits.patience)
	defer timer.Stop()
	for i := range n {
		select {
		case r := <-results:
			if r.err != nil {
				return r.err
			}
			timer.Reset(s.limits.patience)
		case <-timer.C:
			s.fail("%d of %d jobs were not done within %v", n-i, jobs, s.limits.patience)
			return errMissing
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// workOff handles deliveries one after the other until ctx ends. work decides how long
// each one takes.
func workOff(ctx context.Context, c *consumer[job], results chan<- worked, work func()) {
	for {
		a, ok, err := c.next(ctx, time.Hour) // only ctx ends the wait
		if ctx.Err() != nil {
			return
		}
		if err == nil && ok {
			if work(); ctx.Err() != nil {
				return
			}
			c.finish(a)
		}
		select {
		case results <- worked{err: err}:
		case <-ctx.Done():
			return
		}
		if err != nil {
			return
		}
	}
}
