package transfer

import (
	"context"
	"crypto/rand"
	"net"
	"net/url"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
)

// idProperty is the client property by which a broker recognizes a connection of its own shovels.
const idProperty = "shovel_connection_id"

// link is a connection of a shovel.
type link struct {
	*amqp.Connection
	socket  net.Conn
	uri     string
	own     bool        // it leads to the broker that runs the shovel; for a URI with a host, only known if that is InMemory
	blocked atomic.Bool // by an alarm
}

func (l *link) hangUp() {
	wait := mover.FinishWithin
	if l.blocked.Load() {
		wait = 0 // the broker does not read
	}
	defer time.AfterFunc(wait, func() { l.socket.Close() }).Stop()
	l.Close() // it may be lost already
}

// guard cuts a connection if the shovel has to end and the broker does not answer in time. The result ends the
// guard.
func (w *worker) guard(ctx context.Context, l *link, within time.Duration) (done func()) {
	finished, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		select {
		case <-ctx.Done():
		case <-finished:
			return
		}
		select {
		case <-finished:
			return
		case <-time.After(within):
		case <-w.cut:
		}
		l.socket.Close()
	}()
	return func() { close(finished); <-ended }
}

// connect tries the URIs of one end in order.
func (w *worker) connect(ctx context.Context, e *shovel.End) (l *link, err error) {
	for _, uri := range e.URIs {
		if l, err = w.dial(ctx, uri); err == nil || ctx.Err() != nil {
			break
		}
	}
	return l, err
}

func (w *worker) dial(ctx context.Context, uri string) (*link, error) {
	c, err := Config(ctx, uri, "Shovel "+w.entry.Name)
	if err != nil {
		return nil, err
	}
	address, local, id := uri, shovel.IsLocal(uri), rand.Text()
	if local {
		address, c.Vhost, c.Dial, c.SASL = "amqp://local", shovel.VHost(uri), w.host.Dial, []amqp.Authentication{w.localUser(uri)}
	} else if w.host.InMemory {
		c.Properties[idProperty] = id
	}
	l, err := login(ctx, address, c)
	if err != nil {
		return nil, err
	}
	l.uri, l.own = uri, local || w.host.InMemory && w.host.HasClient(idProperty, id)
	alarms := l.NotifyBlocked(make(chan amqp.Blocking, 1))
	go func() { // until the connection ends
		for b := range alarms {
			l.blocked.Store(b.Active)
		}
	}()
	return l, nil
}

// localUser returns the login for a URI without a host. As in RabbitMQ, a user in it needs no password, since
// it could do more without a user; but a password that is there has to be right.
func (w *worker) localUser(uri string) *amqp.PlainAuth {
	u, _ := url.Parse(uri) // IsLocal has done so
	if password, has := u.User.Password(); has {
		return &amqp.PlainAuth{Username: u.User.Username(), Password: password}
	}
	if name := u.User.Username(); name != "" {
		return &amqp.PlainAuth{Username: w.host.ActAs + name, Password: w.host.Password}
	}
	return &amqp.PlainAuth{Username: w.host.User, Password: w.host.Password}
}

// login connects to a broker and logs in there. The end of ctx ends that, even if the broker does not answer: whoever ends a
// shovel waits for it.
func login(ctx context.Context, uri string, c amqp.Config) (l *link, err error) {
	l = &link{}
	dial, done := c.Dial, func() bool { return true }
	c.Dial = func(network, address string) (net.Conn, error) {
		nc, err := dial(network, address)
		if err == nil {
			l.socket, done = nc, context.AfterFunc(ctx, func() { nc.Close() })
		}
		return nc, err
	}
	l.Connection, err = mover.Dial(uri, c)
	done()
	return l, err
}
