package reliable

import (
	"context"
	"fmt"
	"log/slog"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable/internal/ending"
	"github.com/warrenmq/warren/reliable/internal/link"
	"github.com/warrenmq/warren/reliable/internal/topology"
)

// declarer declares what a client needs, and again after each reconnect. Whoever uses a new connection
// first waits until everything is declared on it. Declarations never overlap, so that one that was made
// later wins. Any goroutine may call the methods.
type declarer struct {
	passive bool // only check that exchanges and queues exist
	log     *slog.Logger

	gate     ending.Gate       // held while declaring, so that declarations are ordered
	declared topology.Topology // declared again on each new connection
	renewals map[*link.Link]uint64
}

// declare declares t on a connection of l, and again after each reconnect.
func (d *declarer) declare(ctx context.Context, l *link.Link, t topology.Topology) error {
	if err := d.gate.Enter(ctx); err != nil {
		return fmt.Errorf("reliable: declare: %w", err)
	}
	defer d.gate.Leave()
	err := link.Persist(ctx, 0, func(ctx context.Context, epoch uint64) (*link.Conn, error) {
		conn, err := connection(ctx, l, epoch)
		if err != nil {
			return nil, fmt.Errorf("reliable: declare: %w", err)
		}
		return conn, nil
	}, func(conn *link.Conn) error { return d.on(ctx, conn, t) })
	if err == nil {
		d.declared.Add(t)
	}
	return err
}

// renew declares everything again that was declared before, once for each connection. It only logs
// what the server refuses: messages that need it will fail and show the problem.
func (d *declarer) renew(ctx context.Context, l *link.Link, conn *link.Conn) error {
	if err := d.gate.Enter(ctx); err != nil {
		return err
	}
	defer d.gate.Leave()
	if conn.Epoch == 1 || d.renewals[l] >= conn.Epoch {
		return nil
	}
	err := d.on(ctx, conn, d.declared)
	switch {
	case err == nil:
	case link.Refused(err):
		d.log.Error("cannot declare the topology again", "error", err)
	default:
		return err // the connection was lost; this is repeated on the next one
	}
	d.renewals[l] = conn.Epoch
	return nil
}

// renewed returns a function that waits for a connection of l newer than epoch, on which everything is
// declared.
func (d *declarer) renewed(l *link.Link) func(ctx context.Context, epoch uint64) (*link.Conn, error) {
	return func(ctx context.Context, epoch uint64) (*link.Conn, error) {
		conn, err := connection(ctx, l, epoch)
		if err == nil {
			err = d.renew(ctx, l, conn)
		}
		return conn, err
	}
}

// on declares t on a new channel of conn. It does not remember t.
func (d *declarer) on(ctx context.Context, conn *link.Conn, t topology.Topology) error {
	err := ending.Await(ctx, func() error {
		ch, err := conn.Channel()
		if err != nil {
			return err
		}
		closes := ch.NotifyClose(make(chan *amqp.Error, 1))
		defer ch.Close() // after an error it is closed already
		if d.passive {
			return t.Check(ch)
		}
		conn.Cork()
		err = t.Declare(ch)
		conn.Uncork()
		// Declarations are sent without waiting for answers. The answer to any later request means
		// that the server has accepted them all. Setting the prefetch changes nothing on this
		// channel.
		if err == nil {
			err = ch.Qos(1, 0, false)
		}
		if err != nil && ch.IsClosed() {
			if reason := <-closes; reason != nil {
				return reason
			}
		}
		return err
	}, nil)
	if err != nil {
		return fmt.Errorf("reliable: declare: %w%s", err, topology.Advice(err, d.passive))
	}
	return nil
}
