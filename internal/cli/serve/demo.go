package serve

import (
	"context"
	"net"
	"os"
	"sync"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/client/demo"
	"github.com/warrenmq/warren/internal/platform/version"
)

// demoBroker is a broker inside this process. The demo can kill it.
type demoBroker struct {
	dir string
	mu  sync.Mutex
	b   *broker.Broker // nil if it was killed and could not be restarted
}

// DemoCommand is "warren demo".
func DemoCommand() *cobra.Command {
	cmd := demo.Command(os.Getenv, embeddedBroker)
	cmd.Args = command.NoArgs
	return stdio.Streaming(cmd)
}

// embeddedBroker starts a broker inside this process for the demo.
func embeddedBroker(_ context.Context, dir string) (demo.EmbeddedBroker, error) {
	d := &demoBroker{dir: dir}
	if err := d.start(); err != nil {
		return demo.EmbeddedBroker{}, err
	}
	e := demo.EmbeddedBroker{Dial: d.dial, Stop: d.stop}
	if dir != "" {
		e.Kill, e.Hold = d.kill, d.hold
	}
	return e, nil
}

func (d *demoBroker) start() (err error) {
	if d.b, err = broker.Open(broker.Config{Version: version.Number(), Dir: d.dir}); err != nil {
		return openError(d.dir, err)
	}
	return nil
}

func (d *demoBroker) dial(network, addr string) (net.Conn, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.b == nil {
		return nil, broker.ErrClosed
	}
	return d.b.Dial(network, addr)
}

// hold holds back all confirms until the kill.
func (d *demoBroker) hold() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.b.Faults().HoldConfirms()
}

// kill stops the broker as if its process had been killed, and starts it again.
func (d *demoBroker) kill(context.Context) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.b.Faults().Crash()
	return d.start()
}

func (d *demoBroker) stop() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.b == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), drainTimeout)
	defer cancel()
	_ = d.b.Shutdown(ctx) // the demo has its results, and the broker ends with the process
}
