package serve

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"strconv"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/cli/config"
)

// errStopApp is why the context of a broker ends if the process is to stay.
var errStopApp = errors.New("stop_app")

// app runs the broker, or the node of a cluster, inside the process. "rabbitmqctl stop_app" ends it as SIGTERM does, but the
// process and its local socket stay, and "start_app" starts it again.
type app struct {
	c      *config.Config
	logger *slog.Logger
	// serve runs until ctx ends. It calls ready when clients can connect, and closes the listeners.
	serve func(ctx context.Context, open *listeners, ready func()) error

	orders chan order
	door   atomic.Pointer[door] // to the broker; nil while it is stopped
}

// order is stop_app or start_app.
type order struct {
	start bool
	done  chan error // has room for the answer
}

// life is one run of the broker.
type life struct {
	stop  context.CancelCauseFunc
	ended chan error
}

// run returns when ctx has ended or the broker has failed.
func (a *app) run(ctx context.Context, open *listeners) error {
	a.orders = make(chan order)
	a.door.Store(newDoor())
	defer a.serveSocket(open)()
	l, err := a.begin(ctx, open)
	for err == nil {
		select {
		case err := <-l.ended:
			return err
		case o := <-a.orders:
			if o.start {
				o.done <- nil // it runs already
				continue
			}
			if refused := a.mayStop(); refused != nil {
				o.done <- refused
				continue
			}
			a.door.Store(nil)
			l.stop(errStopApp)
			err = <-l.ended
			o.done <- err
			if err == nil {
				if l = a.rest(ctx, open); l == nil {
					return nil
				}
			}
		}
	}
	return err
}

// mayStop says why the broker could not come back as it was.
func (a *app) mayStop() error {
	switch {
	case a.c.Data == "":
		return errors.New("this broker has no data directory, so it would lose all queues, users and messages")
	case os.Getenv("LISTEN_PID") == strconv.Itoa(os.Getpid()):
		return errors.New("the service manager holds the ports of this broker: use systemctl restart")
	}
	return nil
}

// begin starts the broker, and waits until it is ready.
func (a *app) begin(ctx context.Context, open *listeners) (*life, error) {
	running, stop := context.WithCancelCause(ctx)
	l, ready := &life{stop: stop, ended: make(chan error, 1)}, make(chan struct{})
	mine, d := *open, a.door.Load()
	mine.local = []net.Listener{d}
	go func() {
		defer stop(nil)
		defer d.Close()
		l.ended <- a.serve(running, &mine, func() { close(ready) })
	}()
	select {
	case <-ready:
	case err := <-l.ended:
		l.ended <- err
		return l, err
	}
	return l, nil
}

// rest waits until start_app has succeeded. It returns nil if ctx ends before.
func (a *app) rest(ctx context.Context, was *listeners) *life {
	a.logger.Info("the broker is stopped until rabbitmqctl start_app")
	manager := findSupervisor(a.logger)
	defer manager.close()
	resting, end := context.WithCancel(ctx)
	defer end()
	go manager.feedWatchdog(resting, watchdogInterval(), func(context.Context) error { return nil })
	for {
		var o order
		select {
		case <-ctx.Done():
			return nil
		case o = <-a.orders:
		}
		if !o.start {
			o.done <- nil
			continue
		}
		open, err := was.again(ctx)
		if err == nil {
			var l *life
			a.door.Store(newDoor())
			if l, err = a.begin(ctx, open); err == nil {
				o.done <- nil
				return l
			}
			a.door.Store(nil)
		}
		a.logger.Error("start_app has failed", "error", err)
		o.done <- err
	}
}

// again opens the addresses of listeners that have been closed.
func (o listeners) again(ctx context.Context) (*listeners, error) {
	var opened []net.Listener
	var failed error
	o.each(func(_ string, closed net.Listener) net.Listener {
		l, err := listen(ctx, &activated{}, []string{closed.Addr().String()}, "a restart of the process")
		if err != nil {
			failed = err
			return closed
		}
		opened = append(opened, l[0])
		return l[0]
	})
	if failed != nil {
		closeAll(opened)
	}
	return &o, failed
}

// tellStopping tells the service manager that the process ends, unless only the broker does.
func tellStopping(ctx context.Context, manager *supervisor) {
	if !errors.Is(context.Cause(ctx), errStopApp) {
		manager.tell("STOPPING=1")
	}
}
