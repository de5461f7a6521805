package reliable_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
	"github.com/warrenmq/warren/reliable/dedup"
	"github.com/warrenmq/warren/reliable/dedup/boltstore"
)

// exits ends a function other than by returning, once for each key.
type exits struct {
	how  func()
	mu   sync.Mutex
	done map[any]bool
}

func (e *exits) once(key any) {
	e.mu.Lock()
	before := e.done[key]
	e.done[key] = true
	e.mu.Unlock()
	if !before {
		e.how()
	}
}

func (e *exits) count() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return len(e.done)
}

// exitingError is an error whose text ends the goroutine that asks for it.
type exitingError struct{ how func() }

func (e exitingError) Error() string { e.how(); return "" }

// exitingStore exits once in each method.
type exitingStore struct {
	dedup.Store
	e *exits
}

func (s exitingStore) Begin(ctx context.Context, key dedup.Key, attempt dedup.Attempt, life dedup.Lifetimes) (dedup.Claim, error) {
	s.e.once("begin")
	return s.Store.Begin(ctx, key, attempt, life)
}

func (s exitingStore) Complete(ctx context.Context, c dedup.Claim) error {
	s.e.once("complete")
	return s.Store.Complete(ctx, c)
}

func (s exitingStore) Release(ctx context.Context, c dedup.Claim, next dedup.Attempt) error {
	s.e.once("release")
	return s.Store.Release(ctx, c, next)
}

// exitingHandler is a slog.Handler that exits for every record.
type exitingHandler struct {
	slog.Handler
	how func()
}

func (h exitingHandler) Enabled(context.Context, slog.Level) bool  { return true }
func (h exitingHandler) Handle(context.Context, slog.Record) error { h.how(); return nil }
func (h exitingHandler) WithAttrs([]slog.Attr) slog.Handler        { return h }

// exitingDialer exits instead of connecting, every second time.
type exitingDialer struct {
	*brokertest.Broker
	e *exits
	n func() int
}

func (d exitingDialer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	if n := d.n(); n > 1 && n%2 == 0 {
		d.e.once(n)
	}
	return d.Broker.DialContext(ctx, network, addr)
}

// seen is what a test's handler got: the attempts of each message.
type seen struct {
	mu       sync.Mutex
	attempts map[int][]int
}

func (s *seen) add(m *reliable.Message[order]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attempts[m.Body.ID] = append(s.attempts[m.Body.ID], m.Attempt)
}

func (s *seen) all() map[int][]int {
	s.mu.Lock()
	defer s.mu.Unlock()
	copied := map[int][]int{}
	for id, attempts := range s.attempts {
		copied[id] = slices.Clone(attempts)
	}
	return copied
}

const exitMessages = 24

// exitCase is a consumer that gets exitMessages messages.
type exitCase struct {
	t        *testing.T
	e        *exits
	seen     *seen
	config   reliable.Config
	options  []reliable.ConsumeOption
	handler  reliable.Handler[order]
	consume  func(c *reliable.Client) (*reliable.Consumer, error) // instead of handler and options
	attempts []int                                                // that each message takes until it is handled
}

// exit is a handler that ends the goroutine once for each message.
func (s *exitCase) exit(ctx context.Context, m *reliable.Message[order]) error {
	s.seen.add(m)
	s.e.once(m.Body.ID)
	return nil
}

// fail is a handler that fails once for each message.
func (s *exitCase) fail(ctx context.Context, m *reliable.Message[order]) error {
	s.seen.add(m)
	if m.Attempt == 1 {
		return errors.New("once more")
	}
	return nil
}

// atOnce has a message that failed retried without a delay.
func atOnce() reliable.ConsumeOption {
	return reliable.Retry(reliable.RetryPolicy{Backoff: reliable.Schedule(0)})
}

// exitsOfHandlers are consumers whose handlers end the goroutine.
func exitsOfHandlers() map[string]func(s *exitCase) {
	pass := func(next reliable.HandlerFunc) reliable.HandlerFunc { return next }
	return map[string]func(s *exitCase){
		"handler":                 func(s *exitCase) { s.handler = s.exit },
		"handler with middleware": func(s *exitCase) { s.handler, s.options = s.exit, []reliable.ConsumeOption{reliable.Use(pass)} },
		"handler with a timeout": func(s *exitCase) {
			s.handler, s.options = s.exit, []reliable.ConsumeOption{reliable.Timeout(time.Minute)}
		},
		"handler, attempts in place": func(s *exitCase) {
			s.handler = s.exit
			s.options = []reliable.ConsumeOption{reliable.Retry(reliable.RetryPolicy{Backoff: reliable.Schedule(0), InProcess: time.Second})}
		},
		"handler of a partition": func(s *exitCase) {
			s.handler = s.exit
			s.options = []reliable.ConsumeOption{reliable.PartitionBy(func(d *reliable.Delivery) string { return d.ID })}
		},
		"handler, idempotent": func(s *exitCase) {
			s.handler = s.exit
			s.options = []reliable.ConsumeOption{reliable.Idempotent("x", dedup.NewMemory(0, nil))}
		},
		"handler in a transaction": func(s *exitCase) {
			db, err := bbolt.Open(filepath.Join(s.t.TempDir(), "x"), 0o600, &bbolt.Options{NoSync: true})
			if err != nil {
				s.t.Fatal(err)
			}
			s.t.Cleanup(func() { db.Close() })
			store, err := boltstore.New(db, boltstore.Options{})
			if err != nil {
				s.t.Fatal(err)
			}
			s.handler = s.exit
			s.options = []reliable.ConsumeOption{reliable.InTx("x", store)}
		},
		"handler of a Mux": func(s *exitCase) {
			s.consume = func(c *reliable.Client) (*reliable.Consumer, error) {
				mux := reliable.NewMux(c)
				reliable.Handle(mux, "", s.exit)
				return mux.Consume(within(s.t, patience), orders, reliable.Concurrency(2), atOnce())
			}
		},
		"handler of batches": func(s *exitCase) {
			s.consume = func(c *reliable.Client) (*reliable.Consumer, error) {
				handle := func(ctx context.Context, batch []*reliable.Message[order]) error {
					for _, m := range batch {
						s.seen.add(m)
					}
					if batch[0].Attempt == 1 {
						s.e.how()
					}
					return nil
				}
				return reliable.ConsumeBatch(within(s.t, patience), c, orders, reliable.Batch{Size: exitMessages, Wait: time.Minute}, handle,
					reliable.Prefetch(2*exitMessages), atOnce())
			}
		},
	}
}

// exitsOfOthers are consumers whose other functions end the goroutine.
func exitsOfOthers() map[string]func(s *exitCase) {
	return map[string]func(s *exitCase){
		"middleware": func(s *exitCase) {
			s.handler = func(ctx context.Context, m *reliable.Message[order]) error { s.seen.add(m); return nil }
			s.options = []reliable.ConsumeOption{reliable.Use(func(next reliable.HandlerFunc) reliable.HandlerFunc {
				return func(ctx context.Context, d *reliable.Delivery) error {
					err := next(ctx, d)
					s.e.once(d.ID)
					return err
				}
			})}
		},
		"key of a partition": func(s *exitCase) {
			s.handler, s.attempts = s.fail, []int{1, 2}
			s.options = []reliable.ConsumeOption{reliable.PartitionBy(func(d *reliable.Delivery) string { s.e.once(d.ID); return d.ID })}
		},
		"key to recognize by": func(s *exitCase) {
			s.handler = s.fail
			s.options = []reliable.ConsumeOption{reliable.Idempotent("x", dedup.NewMemory(0, nil), reliable.AcceptNoID(),
				reliable.DedupKey(func(d *reliable.Delivery) string { s.e.once(d.ID); return d.ID }))}
		},
		"backoff": func(s *exitCase) {
			s.handler = s.fail
			s.options = []reliable.ConsumeOption{reliable.Retry(reliable.RetryPolicy{Backoff: func(int, error) time.Duration { s.e.how(); return 0 }})}
		},
		"classifier": func(s *exitCase) {
			s.handler = s.fail
			s.options = []reliable.ConsumeOption{reliable.Retry(reliable.RetryPolicy{Classify: func(error) reliable.Class { s.e.how(); return 0 }})}
		},
		"text of the error": func(s *exitCase) {
			s.handler = func(ctx context.Context, m *reliable.Message[order]) error {
				s.seen.add(m)
				if m.Attempt == 1 {
					return exitingError{s.e.how}
				}
				return nil
			}
		},
		"observer": func(s *exitCase) {
			s.config.Observer = reliable.Observer{
				Publish: func(ctx context.Context, p *reliable.Publishing) func(error) { return func(error) { s.e.how() } },
				Settled: func(d *reliable.Delivery, o reliable.Outcome) { s.e.how() },
			}
			s.handler = s.fail
		},
		"logger": func(s *exitCase) {
			s.config.Logger = slog.New(exitingHandler{slog.DiscardHandler, s.e.how})
			s.handler = s.fail
		},
	}
}

// TestExits has every function that a user gives to a consumer end its goroutine, by
// runtime.Goexit and by a panic, more often than there are slots. All messages are
// handled all the same, the client says that it is ready, and Stop has nothing to report.
func TestExits(t *testing.T) {
	t.Parallel()
	ways := map[string]func(){"Goexit": runtime.Goexit, "panic": func() { panic("bang") }}
	if testing.Short() {
		delete(ways, "panic")
	}
	cases := exitsOfHandlers()
	maps.Copy(cases, exitsOfOthers())
	for name, prepare := range cases {
		for how, exit := range ways {
			t.Run(name+"/"+how, func(t *testing.T) {
				t.Parallel()
				s := &exitCase{t: t, e: &exits{how: exit, done: map[any]bool{}}, seen: &seen{attempts: map[int][]int{}}, attempts: []int{1, 2}}
				prepare(s)
				s.check()
			})
		}
	}
}

func (s *exitCase) check() {
	t := s.t
	b := brokertest.New(t)
	c := open(t, b, s.config)
	publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(orders)), exitMessages)
	if s.consume == nil {
		s.consume = func(c *reliable.Client) (*reliable.Consumer, error) {
			return reliable.Consume(within(t, patience), c, orders, s.handler, append([]reliable.ConsumeOption{reliable.Concurrency(2), atOnce()}, s.options...)...)
		}
	}
	consumer, err := s.consume(c)
	if err != nil {
		t.Fatal(err)
	}
	ch := plain(t, b)
	done := func() bool {
		all := s.seen.all()
		for id := range exitMessages {
			if !slices.Equal(all[id], s.attempts) {
				return false
			}
		}
		return count(t, ch, "orders") == 0
	}
	for deadline := time.Now().Add(patience); !done(); <-time.After(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("not within %v: the attempts are %v, each has to be %v; %d messages are left", patience, s.seen.all(), s.attempts, count(t, ch, "orders"))
		}
	}
	if err := c.Ready(); err != nil {
		t.Error(err)
	}
	if err := consumer.Stop(within(t, patience)); err != nil {
		t.Error(err)
	}
	if n := count(t, ch, "orders") + count(t, ch, "orders.dlq"); n != 0 {
		t.Errorf("%d messages are left", n)
	}
}

// A handler that ends its goroutine each time has as many attempts as any other, and
// the dead letter says why it failed.
func TestGoexitBecomesADeadLetter(t *testing.T) {
	b := brokertest.New(t)
	c := open(t, b)
	var middleware error
	toolkittest.Consume(t, c, orders, func(ctx context.Context, m *reliable.Message[order]) error {
		runtime.Goexit()
		return nil
	}, reliable.Retry(reliable.RetryPolicy{MaxAttempts: 3, Backoff: reliable.Schedule(0)}), reliable.Use(func(next reliable.HandlerFunc) reliable.HandlerFunc {
		return func(ctx context.Context, d *reliable.Delivery) error {
			middleware = next(ctx, d)
			return middleware
		}
	}))
	publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(orders)), 1)
	ch := plain(t, b)
	until(t, "it is a dead letter", func() bool { return count(t, ch, "orders.dlq") == 1 })
	for d, err := range c.DeadLetters(orders).Scan(within(t, patience), reliable.Filter{}) {
		if err != nil || d.Attempts != 3 || d.Reason != reliable.ReasonAttempts || d.Error != "runtime.Goexit was called" {
			t.Errorf("%+v, %v", d, err)
		}
	}
	var exit *reliable.PanicError
	if !errors.As(middleware, &exit) || exit.Value != reliable.ErrGoexit || len(exit.Stack) == 0 {
		t.Errorf("middleware saw %v", middleware)
	}
}

// A store whose methods end the goroutine is one that does not answer: nothing is lost
// and nobody waits for it for ever.
func TestStoreExits(t *testing.T) {
	t.Parallel()
	b := brokertest.New(t)
	c := open(t, b, reliable.Config{Clock: b.Clock})
	e := &exits{how: runtime.Goexit, done: map[any]bool{}}
	got := &seen{attempts: map[int][]int{}}
	consumer := toolkittest.Consume(t, c, orders, func(ctx context.Context, m *reliable.Message[order]) error {
		got.add(m)
		if m.Attempt == 1 {
			return errors.New("once more")
		}
		return nil
	}, reliable.Idempotent("x", exitingStore{dedup.NewMemory(0, b.Clock.Now), e}), reliable.Retry(reliable.RetryPolicy{Backoff: reliable.Schedule(0)}))
	publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(orders)), 3)
	ch := plain(t, b)
	until(t, "all are handled", func() bool {
		b.Clock.Advance(time.Second) // the consumer pauses when its store fails
		all := got.all()
		return len(all) == 3 && slices.Equal(all[2], []int{1, 2}) && count(t, ch, "orders") == 0 && waiting(t, b) == 0
	})
	if err := consumer.Stop(within(t, patience)); err != nil {
		t.Error(err)
	}
	if e.count() != 3 {
		t.Errorf("%d methods of the store have ended their goroutine, expected 3", e.count())
	}
}

// A dialer that ends the goroutine has failed to connect.
func TestDialerExits(t *testing.T) {
	b := brokertest.New(t)
	var mu sync.Mutex
	dials := 0
	e := &exits{how: runtime.Goexit, done: map[any]bool{}}
	c := open(t, exitingDialer{b, e, func() int { mu.Lock(); defer mu.Unlock(); dials++; return dials }})
	p := toolkittest.Publisher[order](t, c, reliable.ToQueue(orders))
	for i := range 5 {
		b.CutConnections()
		if err := p.Publish(within(t, patience), order{i}); err != nil {
			t.Fatal(err)
		}
	}
	if e.count() == 0 {
		t.Error("the dialer was not asked again")
	}
	if err := c.WaitReady(within(t, patience)); err != nil {
		t.Error(err)
	}
	if _, err := reliable.Open(within(t, patience), reliable.Via(exitingDialer{b, e, func() int { return 1000 + e.count()*2 }}), reliable.Config{}); err == nil {
		t.Error("opened over a dialer that does not connect")
	}
}
