package transfer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/client/mover"
	fields "github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
)

// warnEvery is how often a shovel repeats a warning about messages.
const warnEvery = time.Minute

// worker runs one shovel.
type worker struct {
	host   *shovel.Host
	entry  catalog.Entry
	spec   shovel.Spec
	logger *slog.Logger
	stop   chan struct{} // closed by end
	once   sync.Once
	ended  chan struct{} // closed when run has returned
	retry  chan struct{} // holds a token when the shovel has to connect again at once
	cut    chan struct{} // closed when nothing may wait for a broker any more

	// private is nil unless the source is an exchange. If bequeaths is set, it outlasts run: the shovel has only
	// been changed, and its successor goes on with the backlog.
	private   *privateQueue
	bequeaths atomic.Bool
	expired   atomic.Bool          // its lifetime is over
	warned    map[string]time.Time // when each warning was last logged

	progress mover.Progress
	mu       sync.Mutex
	status   shovel.Status // without what progress counts
	target   *link         // the latest connection to the target; only run changes it
	// limit is how many messages the shovel moves in all, negative for no limit. It is known once the shovel
	// has connected for the first time.
	limit   int64
	limited bool
}

func newWorker(h *shovel.Host, e catalog.Entry, cut chan struct{}) *worker {
	return &worker{host: h, entry: e, cut: cut, stop: make(chan struct{}), ended: make(chan struct{}), retry: make(chan struct{}, 1), limit: -1,
		logger: h.Logger.With("shovel", e.Name, "vhost", e.VHost), warned: map[string]time.Time{},
		status: shovel.Status{VHost: e.VHost, Name: e.Name, State: shovel.Starting, Since: h.Now()}}
}

func specOf(e catalog.Entry) (shovel.Spec, error) {
	value, _ := catalog.Value(e.Value).(fields.Table)
	return shovel.ParseStored(e.Name, value)
}

// end makes run return.
func (w *worker) end() { w.once.Do(func() { close(w.stop) }) }

func (w *worker) hasEnded() bool {
	select {
	case <-w.ended:
		return true
	default:
		return false
	}
}

// again makes the shovel connect again.
func (w *worker) again() {
	select {
	case w.retry <- struct{}{}:
	default: // it is about to do so
	}
}

// run moves messages until the shovel has finished, or is ended.
func (w *worker) run(ctx context.Context) {
	defer close(w.ended)
	defer func() {
		if w.private != nil && !w.bequeaths.Load() {
			w.private.hangUp()
			w.private = nil
		}
	}()
	spec, err := specOf(w.entry)
	if err != nil { // imported from a broker that has more protocols, or stored by a release that checked less
		w.set(shovel.Terminated, oneLine(err))
		w.logger.Error("a shovel cannot work, because its parameter is not valid here", "error", oneLine(err))
		select {
		case <-ctx.Done():
		case <-w.stop:
		}
		return
	}
	w.mu.Lock()
	w.spec, w.status.Spec = spec, spec
	begun := w.status.Since
	w.mu.Unlock()
	if spec.Lifetime > 0 {
		go w.expire(begun.Add(spec.Lifetime))
	}
	w.persist(ctx)
	if w.expired.Load() {
		w.logger.Info("a shovel has run for as long as it was to, and is deleted", "messages", w.progress.Moved.Load())
		if err := w.host.Remove(w.entry); err != nil {
			w.logger.Warn("a shovel cannot be deleted", "error", err)
		}
	}
}

// expire ends the shovel at a time of the broker's clock.
func (w *worker) expire(at time.Time) {
	for tick := time.Tick(time.Second); w.host.Now().Before(at); {
		select {
		case <-tick:
		case <-w.ended:
			return
		}
	}
	w.expired.Store(true)
	w.end()
}

// persist starts the shovel again after each failure.
func (w *worker) persist(ctx context.Context) {
	for {
		err := w.work(ctx)
		switch {
		case w.over(ctx):
			return
		case errors.Is(err, errRestart):
		case err == nil:
			w.logger.Info("a shovel has moved all messages that it was for, and is deleted", "messages", w.progress.Moved.Load())
			if err = w.host.Remove(w.entry); err == nil {
				return
			}
			err = fmt.Errorf("it has finished, but cannot be deleted: %w", err)
			fallthrough
		default:
			w.fail(err)
			var pause <-chan time.Time
			if w.spec.ReconnectDelay > 0 && err != errInMemory { //nolint:errorlint // together with another error, it is not certain
				pause = time.After(w.spec.ReconnectDelay)
			}
			select {
			case <-pause:
			case <-w.retry:
			case <-w.stop:
				return
			case <-ctx.Done():
				return
			}
		}
		w.mu.Lock()
		w.status.State, w.status.Since = shovel.Starting, w.host.Now() // the reason stays until it runs
		w.mu.Unlock()
	}
}

// fail notes why the shovel does not run.
func (w *worker) fail(err error) {
	if s := w.describe(); s.Reason == "" || s.State == shovel.Running || errors.Is(err, errInMemory) && s.Reason != err.Error() { // the same failure again is not news
		w.logger.Warn("a shovel was interrupted", "error", err, "next_attempt_after", w.spec.ReconnectDelay)
	}
	w.set(shovel.Terminated, err.Error())
}

// warn logs a warning, unless it has done so recently.
func (w *worker) warn(text string, args ...any) {
	if now := time.Now(); now.Sub(w.warned[text]) >= warnEvery {
		w.warned[text] = now
		w.logger.Warn(text, args...)
	}
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

func (w *worker) over(ctx context.Context) bool {
	select {
	case <-w.stop:
		return true
	default:
		return ctx.Err() != nil
	}
}

func (w *worker) set(state shovel.State, reason string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.status.State != state {
		w.status.Since = w.host.Now()
	}
	w.status.State, w.status.Reason = state, reason
}

func (w *worker) describe() shovel.Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := w.status
	p := &w.progress
	s.Pending, s.Forwarded, s.WithoutUserID = p.Pending.Load(), p.Moved.Load(), p.WithoutUserID.Load()
	s.Unroutable, s.Duplicates, s.Unconfirmed = p.Unroutable.Load(), p.Duplicates.Load(), p.Unconfirmed.Load()
	s.Blocked = s.State == shovel.Running && (s.Reason != "" || w.target != nil && w.target.blocked.Load())
	s.Remaining, s.RemainingUnacked = -1, -1
	if w.limited && w.limit >= 0 {
		s.RemainingUnacked = w.limit - p.Taken()
		s.Remaining = max(s.RemainingUnacked-s.Pending, 0)
	}
	return s
}

var errRestart = errors.New("it was restarted")

// work moves messages until the shovel has finished, has to end, or meets an error.
func (w *worker) work(parent context.Context) error {
	ctx, cancel := context.WithCancelCause(parent)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		select {
		case <-w.stop:
			cancel(nil)
		case <-w.retry:
			cancel(errRestart)
		case <-ctx.Done():
		}
	}()
	err := w.move(ctx)
	cause := context.Cause(ctx)
	cancel(nil)
	<-watched
	if errors.Is(cause, errRestart) {
		return errRestart
	}
	return err
}
