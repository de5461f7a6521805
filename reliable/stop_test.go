package reliable_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/testkit/effort"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
)

// freezer is a dialer whose connections can freeze: the broker answers nothing any more,
// and does not hang up.
type freezer struct {
	to     reliable.Dialer
	frozen chan struct{} // closed by freeze
	stuck  bool          // the broker does not even read; without it writes go nowhere
}

func newFreezer(to reliable.Dialer) *freezer { return &freezer{to: to, frozen: make(chan struct{})} }

func (f *freezer) freeze() { close(f.frozen) }

func (f *freezer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := f.to.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &freezing{Conn: conn, f: f, closed: make(chan struct{})}, nil
}

type freezing struct {
	net.Conn
	f      *freezer
	once   sync.Once
	closed chan struct{}
}

func (c *freezing) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

func (c *freezing) isFrozen() bool {
	select {
	case <-c.f.frozen:
		return true
	default:
		return false
	}
}

func (c *freezing) Write(b []byte) (int, error) {
	switch {
	case !c.isFrozen():
		return c.Conn.Write(b)
	case c.f.stuck:
		<-c.closed
		return 0, net.ErrClosed
	}
	return len(b), nil
}

func (c *freezing) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.isFrozen() {
		<-c.closed
		return 0, net.ErrClosed
	}
	return n, err
}

// closeBound is what Close may take longer than its context.
const closeBound = 250 * time.Millisecond

// closes calls f with a context that ends after so long, and checks that f takes no
// longer than that and closeBound. It is for bubbles of synctest, where time is exact.
func closes(t *testing.T, d time.Duration, f func(context.Context) error) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	start := time.Now()
	err := f(ctx)
	if took := time.Since(start); took > max(d, 0)+closeBound {
		t.Errorf("it took %v, with a context of %v", took, d)
	}
	return err
}

// TestCloseHonoursItsContext: whatever keeps a client from coming to its end, Close
// returns when its context ends.
func TestCloseHonoursItsContext(t *testing.T) {
	for name, d := range map[string]time.Duration{"ended before": -1, "2 s": 2 * time.Second} {
		t.Run("inside a handler/"+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.New(t)
				c := open(t, b)
				closed := make(chan error, 1)
				toolkittest.Consume(t, c, orders, func(context.Context, *reliable.Message[order]) error {
					closed <- closes(t, d, c.Close)
					return nil
				})
				publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(orders)), 1)
				if err := <-closed; err == nil {
					t.Error("Close has no error although a handler was running")
				}
				synctest.Wait()
				if n := count(t, plain(t, b), "orders"); n != 1 {
					t.Errorf("%d messages are in the queue, the one that was being handled comes again", n)
				}
			})
		})
		t.Run("a handler that does not end/"+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := open(t, brokertest.New(t))
				began, end := make(chan struct{}), make(chan struct{})
				consumer := toolkittest.Consume(t, c, orders, func(context.Context, *reliable.Message[order]) error {
					close(began)
					<-end
					return nil
				})
				publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(orders)), 1)
				<-began
				if err := closes(t, d, consumer.Stop); err == nil {
					t.Error("Stop has no error although a handler is running")
				}
				closes(t, d, c.Close)
				close(end)
			})
		})
		t.Run("Stop goes on and Close is called/"+name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := open(t, brokertest.New(t))
				began, end := make(chan struct{}), make(chan struct{})
				consumer := toolkittest.Consume(t, c, orders, func(context.Context, *reliable.Message[order]) error {
					close(began)
					<-end
					return nil
				})
				publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(orders)), 1)
				<-began
				stopped := make(chan error, 1)
				go func() { stopped <- consumer.Stop(context.Background()) }()
				synctest.Wait()
				if err := closes(t, d, c.Close); err == nil {
					t.Error("Close has no error although a handler is running")
				}
				if err := <-stopped; err == nil {
					t.Error("Stop has no error although a handler is running")
				}
				close(end)
			})
		})
	}
}

// TestCloseAtAFrozenBroker: nor does a broker that answers nothing hold Close up. The
// clock is the machine's, which may be slow: one of five tries has to be prompt.
func TestCloseAtAFrozenBroker(t *testing.T) {
	var took []time.Duration
	for range 5 {
		d := closeFrozen(t)
		if took = append(took, d); d < time.Second {
			return
		}
	}
	t.Errorf("with a context that had ended it took %v", took)
}

func closeFrozen(t *testing.T) time.Duration {
	f := newFreezer(brokertest.New(t))
	c := open(t, f)
	consumer := toolkittest.Consume(t, c, orders, func(context.Context, *reliable.Message[order]) error { return nil })
	p := toolkittest.Publisher[order](t, c, reliable.ToQueue(orders))
	publishAll(t, p, 10)
	f.freeze()
	r, err := p.PublishAsync(t.Context(), order{})
	if err != nil {
		t.Fatal(err)
	}
	declaring := make(chan error, 1)
	go func() { declaring <- c.Declare(context.Background(), reliable.Topology{}) }()
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	start := time.Now()
	if err := c.Declare(ended, reliable.Topology{}); err == nil { // behind the other one
		t.Error("Declare has no error at a broker that does not answer")
	}
	consumer.Stop(ended)
	if err := p.Close(ended); err == nil {
		t.Error("the publisher's Close has no error although a message is unconfirmed")
	}
	c.Close(ended)
	took := time.Since(start)
	if err := r.Wait(within(t, patience)); !errors.Is(err, reliable.ErrUnconfirmed) {
		t.Errorf("the receipt says %v", err)
	}
	select {
	case err := <-declaring:
		if err == nil {
			t.Error("Declare has no error although the client was closed")
		}
	case <-time.After(patience):
		t.Error("Declare does not return after Close")
	}
	return took
}

// TestCloseWhileWritesHang: a broker that does not even read cannot hold Close up. The
// connections would be given up only after three heartbeats.
func TestCloseWhileWritesHang(t *testing.T) {
	t.Parallel()
	f := newFreezer(brokertest.New(t))
	f.stuck = true
	c := open(t, f, reliable.Config{Heartbeat: time.Hour})
	consumer := toolkittest.Consume(t, c, orders, func(context.Context, *reliable.Message[order]) error { return nil })
	p := toolkittest.Publisher[order](t, c, reliable.ToQueue(orders))
	publishAll(t, p, 1)
	f.freeze()
	r, err := p.PublishAsync(t.Context(), order{})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for _, end := range []func(context.Context) error{consumer.Stop, p.Close, c.Close} {
			end(within(t, 10*time.Millisecond))
		}
	}()
	select {
	case <-ended:
	case <-time.After(patience):
		t.Fatal("Close does not return")
	}
	if err := r.Wait(within(t, patience)); !errors.Is(err, reliable.ErrUnconfirmed) {
		t.Errorf("the receipt says %v", err)
	}
}

// TestScanAtAFrozenBroker: a scan ends with its context, wherever it is.
func TestScanAtAFrozenBroker(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	for name, first := range map[string]bool{"before the first": true, "in between": false} {
		t.Run(name, func(t *testing.T) {
			b := brokertest.New(t)
			f := newFreezer(b)
			c := open(t, f, reliable.Config{Heartbeat: time.Hour})
			if err := toolkittest.Consume(t, c, orders, func(context.Context, *reliable.Message[order]) error { return nil }).Stop(within(t, patience)); err != nil {
				t.Fatal(err)
			}
			ch := plain(t, b)
			for range 3 {
				publishPlain(t, ch, "orders.dlq", "x")
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			freeze := sync.OnceFunc(func() {
				f.freeze()
				time.AfterFunc(20*time.Millisecond, cancel) // at any moment: the scan cannot end well without the broker
			})
			if first {
				freeze()
			}
			ended := make(chan error, 1)
			go func() {
				var last error
				for _, err := range c.DeadLetters(orders).Scan(ctx, reliable.Filter{}) {
					if last = err; err == nil {
						freeze()
					}
				}
				ended <- last
			}()
			select {
			case err := <-ended:
				if err == nil {
					t.Error("the scan has no error")
				}
			case <-time.After(patience):
				t.Fatal("the scan does not end")
			}
		})
	}
}

// slow is a dialer whose connections wait before they deliver what they have read.
type slow struct {
	reliable.Dialer
	wait func()
}

func (s slow) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := s.Dialer.DialContext(ctx, network, addr)
	return slowConn{conn, s.wait}, err
}

type slowConn struct {
	net.Conn
	wait func()
}

func (c slowConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.wait()
	return n, err
}

// TestStopAtASlowBroker: a consumer that stops waits for the broker's answers. Otherwise each message that it
// gives back would be in the queue twice.
func TestStopAtASlowBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.New(t)
		c := open(t, slow{b, func() { time.Sleep(400 * time.Millisecond) }})
		const messages = 10
		toolkittest.Interrupt[order](t, c, orders, messages, 1, func() {
			publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(orders)), messages)
		})
		if err := c.Close(within(t, patience)); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Second) // until the last reads have ended
		if n := count(t, plain(t, b), "orders"); n != messages {
			t.Errorf("%d messages are in the queue, want %d", n, messages)
		}
	})
}

// TestCloseWithAnEndedContext: who has nothing left to wait for has nothing to report.
func TestCloseWithAnEndedContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for range effort.Of(t, 10, 50) { // a select chooses by chance
			b := brokertest.New(t)
			c := open(t, b)
			consumer := toolkittest.Consume(t, c, orders, func(context.Context, *reliable.Message[order]) error { return nil })
			p := toolkittest.Publisher[order](t, c, reliable.ToQueue(orders))
			publishAll(t, p, 5)
			ch := plain(t, b)
			for count(t, ch, "orders") > 0 {
				time.Sleep(time.Millisecond)
			}
			synctest.Wait()
			ended, cancel := context.WithCancel(context.Background())
			cancel()
			for name, end := range map[string]func(context.Context) error{"consumer": consumer.Stop, "publisher": p.Close} {
				if err := end(ended); err != nil {
					t.Fatalf("%s: %v", name, err)
				}
			}
			if err := c.Close(ended); err != nil {
				t.Fatal(err)
			}
			if n := count(t, ch, "orders"); n != 0 {
				t.Fatalf("%d handled messages came back", n)
			}
		}
	})
}

// TestCloseCountsWhatIsUnconfirmed: the error says how many publishes were cut off.
func TestCloseCountsWhatIsUnconfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.New(t)
		c := open(t, b)
		p := toolkittest.Publisher[order](t, c, reliable.ToQueue(orders))
		b.HoldConfirms()
		for i := range 3 {
			if _, err := p.PublishAsync(t.Context(), order{i}); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		err := closes(t, time.Second, c.Close)
		if !errors.Is(err, context.DeadlineExceeded) || err.Error() != "reliable: 3 publishes were left unconfirmed: context deadline exceeded" {
			t.Errorf("the error is %v", err)
		}
	})
}

// TestStopFlushesBatches: messages that wait for others are handled when the consumer
// stops, however long they would wait, and however short its drain timeout is.
func TestStopFlushesBatches(t *testing.T) {
	for _, end := range []string{"Stop", "Close", "Run"} {
		t.Run(end, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := brokertest.New(t)
				c := open(t, b)
				var sizes []int
				consumer, err := reliable.ConsumeBatch(within(t, patience), c, orders, reliable.Batch{Size: 10, Wait: 6 * time.Second}, func(ctx context.Context, batch []*reliable.Message[order]) error {
					sizes = append(sizes, len(batch))
					return ctx.Err()
				}, reliable.DrainTimeout(time.Second))
				if err != nil {
					t.Fatal(err)
				}
				publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(orders)), 13)
				synctest.Wait()
				start := time.Now()
				switch end {
				case "Stop":
					err = consumer.Stop(context.Background())
				case "Close":
					err = c.Close(context.Background())
				case "Run":
					ctx, cancel := context.WithCancel(t.Context())
					cancel()
					err = c.Run(ctx)
				}
				if took := time.Since(start); err != nil || took > 500*time.Millisecond {
					t.Errorf("it took %v: %v", took, err)
				}
				if n := count(t, plain(t, b), "orders"); n != 0 || len(sizes) != 2 || sizes[1] != 3 {
					t.Errorf("batches of %v were handled, %d messages are left", sizes, n)
				}
			})
		})
	}
}

// TestBatchAtTheDrainTimeout: a batch whose context has ended is not handled any more,
// and its messages come again, uncounted.
func TestBatchAtTheDrainTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := brokertest.New(t)
		c := open(t, b)
		handled := 0
		consumer, err := reliable.ConsumeBatch(within(t, patience), c, orders, reliable.Batch{Size: 2, Wait: time.Minute}, func(ctx context.Context, batch []*reliable.Message[order]) error {
			handled++
			<-ctx.Done()
			return context.Cause(ctx)
		}, reliable.DrainTimeout(time.Second))
		if err != nil {
			t.Fatal(err)
		}
		publishAll(t, toolkittest.Publisher[order](t, c, reliable.ToQueue(orders)), 5)
		synctest.Wait()
		if err := closes(t, 10*time.Second, consumer.Stop); err != nil {
			t.Error(err)
		}
		ch := plain(t, b)
		got := drain(t, ch, "orders")
		for _, d := range got {
			if n, counted := d.Headers["wrn-attempt"]; counted && n != int64(1) {
				t.Errorf("a message that was given back has the attempt %v", n)
			}
		}
		if len(got) != 5 || handled != 1 {
			t.Errorf("%d messages are left, %d batches were handled", len(got), handled)
		}
	})
}

func TestBatchTimeoutIsLongerThanItsWait(t *testing.T) {
	c := open(t, brokertest.New(t))
	_, err := reliable.ConsumeBatch(within(t, patience), c, orders, reliable.Batch{Size: 10, Wait: time.Second}, func(context.Context, []*reliable.Message[order]) error { return nil }, reliable.Timeout(time.Second))
	if err == nil {
		t.Error("accepted a batch that can only be handled when its time is over")
	}
}
