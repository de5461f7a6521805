package reliable

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/warrenmq/warren/reliable/internal/topology"
)

// Class is what RetryPolicy.Classify decides about an error.
type Class int

// These are the classes of errors.
const (
	ClassRetry     Class = iota // retry after the delay of Backoff
	ClassPermanent              // as if wrapped in Permanent
	ClassDrop                   // as if wrapped in Drop
)

// Backoff returns how long a message waits before the next attempt, after attempt n has failed with
// err. n starts at 1.
type Backoff func(n int, err error) time.Duration

// RetryPolicy decides what happens to a message after its handler has returned an error. The zero
// value means 10 attempts, with delays that start at 1 s and double each time up to 1 h, with
// jitter.
type RetryPolicy struct {
	// MaxAttempts is how often the handler is called for a message, from 1 to 1000. 0 means 10.
	// After that many failures, the message becomes a dead letter.
	MaxAttempts int
	// Backoff returns the delay before the next attempt. Delays above MaxDelay are shortened to it.
	// Nil means Exponential(time.Second, time.Hour).
	Backoff Backoff
	// InProcess is the longest delay that the consumer waits out itself, at most 1 minute. The
	// message then keeps its place before others of its partition, but it occupies one of the
	// consumer's handlers while it waits. Longer delays are spent in the broker. 0 means that all
	// delays are.
	InProcess time.Duration
	// Classify decides about errors that are not wrapped in a decision such as Permanent. Nil means
	// that all of them are retried.
	Classify func(error) Class
}

const (
	defaultAttempts = 10
	maxAttempts     = 1000
	// maxInProcess is well below the time that servers allow for an acknowledgement.
	maxInProcess = time.Minute
)

func (p RetryPolicy) withDefaults() (RetryPolicy, error) {
	p.MaxAttempts = cmp.Or(p.MaxAttempts, defaultAttempts)
	if p.Backoff == nil {
		p.Backoff = standardBackoff()
	}
	switch {
	case p.MaxAttempts < 1 || p.MaxAttempts > maxAttempts:
		return p, fmt.Errorf("reliable: RetryPolicy.MaxAttempts is %d, it has to be 1 to %d", p.MaxAttempts, maxAttempts)
	case p.InProcess < 0 || p.InProcess > maxInProcess:
		return p, fmt.Errorf("reliable: RetryPolicy.InProcess is %v, it has to be 0 to %v", p.InProcess, maxInProcess)
	}
	return p, nil
}

func standardBackoff() Backoff { return Exponential(time.Second, time.Hour) }

// Exponential returns a Backoff whose delay is base after the first attempt, and doubles after each
// further one, up to limit. Each delay is randomly changed by up to a quarter, so that messages
// which failed together do not come back together.
func Exponential(base, limit time.Duration) Backoff {
	return Jitter(0.25, func(n int, _ error) time.Duration {
		if n > 40 || base > limit>>(n-1) {
			return limit
		}
		return base << (n - 1)
	})
}

// Schedule returns a Backoff with a fixed list of delays: the first one follows the first attempt.
// The last one is used for all further attempts.
func Schedule(delays ...time.Duration) Backoff {
	return func(n int, _ error) time.Duration {
		if len(delays) == 0 {
			return 0
		}
		return delays[min(n, len(delays))-1]
	}
}

// Jitter returns a Backoff that randomly lengthens or shortens the delays of b, by up to the given
// fraction (0 to 1). It then rounds each delay to a sum of two powers of two, in DelayUnits, so
// that the broker has little work with it. Rounding changes a delay by at most a sixth.
func Jitter(fraction float64, b Backoff) Backoff {
	fraction = min(max(fraction, 0), 1)
	return func(n int, err error) time.Duration {
		d := b(n, err)
		if d <= 0 || fraction == 0 {
			return d
		}
		shift := time.Duration(float64(d) * fraction * (2*rand.Float64() - 1))
		return topology.TwoHops(d + shift)
	}
}

// judge decides what happens to a message after its attempt has failed with err.
func (p *RetryPolicy) judge(attempt int, err error) decision {
	var d *decision
	var unreadable *DecodeError
	switch {
	case errors.As(err, &d):
		if d.verdict != toRetry {
			return decision{verdict: d.verdict, err: err, delay: d.delay, reason: d.reason}
		}
	case errors.As(err, &unreadable):
		return decision{verdict: toDead, err: err, reason: ReasonUnreadable}
	case p.Classify != nil:
		switch p.Classify(err) {
		case ClassPermanent:
			return decision{verdict: toDead, err: err, reason: ReasonPermanent}
		case ClassDrop:
			return decision{verdict: toDrop, err: err}
		}
	}
	if attempt >= p.MaxAttempts {
		return decision{verdict: toDead, err: err, reason: ReasonAttempts}
	}
	if d != nil && d.exact {
		return decision{verdict: toRetry, err: err, delay: d.delay, exact: true}
	}
	return decision{verdict: toRetry, err: err, delay: p.Backoff(attempt, err)}
}
