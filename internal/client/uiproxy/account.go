package uiproxy

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"sync"
	"time"

	client "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/client/samebroker"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/mgmt/desk"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

const (
	// start is the id with which Browse begins at the head of the queue.
	start = status.MessageID(1<<64 - 1)
	// askWithin limits the time of a request to RabbitMQ's API that a handler needs, and
	// dialWithin that of connecting.
	askWithin  = 10 * time.Second
	dialWithin = 10 * time.Second
	// checkWithin limits the check that both addresses are one broker.
	checkWithin = time.Minute
	// vhostsFor is how long the list of virtual hosts is used before it is read again.
	vhostsFor = 10 * time.Second
)

// account is a user of RabbitMQ who has logged in, in one browser or several.
type account struct {
	server         *Server
	name, password string
	tags           []string
	api            *mgmtclient.Client
	router         *httpapi.Router // handles the paths that RabbitMQ's API does not have
	desk           *desk.Desk

	opening sync.Mutex // held while a connection is opened; taken before mu

	mu          sync.Mutex
	used        time.Time
	catalog     *catalog.Catalog
	asked       time.Time // when the catalog was read
	connections map[string]*client.Connection
	holds       map[[2]string]*hold // by virtual host and queue
	users       map[[2]string]int   // requests and jobs that work on a hold, which stays meanwhile
}

// newAccount logs in to RabbitMQ, which checks the password.
func (s *Server) newAccount(ctx context.Context, name, password string) (*account, error) {
	a := &account{server: s, name: name, password: password, api: s.api.As(name, password), used: s.Now(),
		connections: make(map[string]*client.Connection), holds: make(map[[2]string]*hold), users: make(map[[2]string]int)}
	who, err := a.api.Whoami(ctx)
	if err != nil {
		return nil, err
	}
	a.tags = who.Tags
	if err := a.refresh(ctx); err != nil {
		return nil, err
	}
	users := auth.New(a.Catalog)
	users.LimitToLoopback() // RabbitMQ has already decided
	a.router = httpapi.New(httpapi.Config{Users: users, Catalog: a.Catalog, Now: s.Now, Logger: s.Logger, Hosts: s.Hosts,
		HoldMemory: func(context.Context, int64) (func(), bool) { return func() {}, true }, Title: "warren ui"})
	a.desk = desk.New(a.router, desk.Config{Broker: a, Jobs: s.jobs, Start: start, Now: s.Now, Logger: s.Logger,
		KeepsRoutes: a.keepsRoutes, Hold: func(vhost, queue string) func() { return a.use(vhost, queue, true) },
		NewMover: func(vhost string, _ rights.User) (desk.Mover, error) {
			return &jobMover{account: a, vhost: vhost, taken: make(map[uint64]*held)}, nil
		}})
	return a, nil
}

// refresh reads the list of virtual hosts. In our own catalogue the user gets every
// permission, because RabbitMQ checks the permissions for each request and each AMQP
// method.
func (a *account) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	vhosts, err := a.api.Names(ctx, "vhosts", "", "")
	if err != nil {
		return err
	}
	user, err := auth.NewUser(a.password)
	if err != nil {
		return err
	}
	user.Tags = a.tags
	c := catalog.New()
	entries := []catalog.Entry{user.Entry(a.name)}
	for _, v := range vhosts {
		entries = append(entries, catalog.VHost{}.Entry(v), catalog.Permission{Configure: ".*", Write: ".*", Read: ".*"}.Entry(v, a.name))
	}
	for _, e := range entries {
		if err := c.Put(e); err != nil {
			return err
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.catalog, a.asked = c, a.server.Now()
	return nil
}

// Catalog implements desk.Broker.
func (a *account) Catalog() *catalog.Catalog {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.catalog
}

// Queues implements desk.Broker. The desk needs it only to find dead letters in all
// queues. Here server.go does that, without taking messages.
func (a *account) Queues(string) []status.Handle[status.Queue] { return nil }

// queueHandle is the state of a queue that was just read from RabbitMQ.
type queueHandle struct{ status.Queue }

func (q queueHandle) Name() string         { return q.Def.Name }
func (q queueHandle) Status() status.Queue { return q.Queue }

// Queue implements desk.Broker. It asks over AMQP, because the management API's numbers
// are some seconds old.
func (a *account) Queue(vhost, name string) status.Handle[status.Queue] {
	now := status.Queue{Def: &topology.Queue{Name: name}, VHost: vhost, Ready: a.countHeld(vhost, name)}
	q, err := a.inspect(vhost, name)
	var refused *client.Error
	switch {
	case err == nil:
		now.Ready += q.Messages
		now.Consumers = q.Consumers
	case errors.As(err, &refused) && refused.Code == client.NotFound:
		return nil
	case errors.As(err, &refused) && refused.Code != client.ConnectionForced:
		// The queue exists; Browse will get the same error.
	default:
		a.server.Logger.Warn("RabbitMQ does not say how a queue is", "vhost", vhost, "queue", name, "error", err)
	}
	return queueHandle{now}
}

func (a *account) inspect(vhost, queue string) (client.Queue, error) {
	c, err := a.connection(vhost)
	if err != nil {
		return client.Queue{}, err
	}
	ch, err := c.Channel()
	if err != nil {
		return client.Queue{}, err
	}
	defer ch.Close() // after an error, the channel is already closed
	return ch.QueueDeclarePassive(queue, false, false, false, false, nil)
}

func (a *account) countHeld(vhost, queue string) int {
	if h := a.holdOf(vhost, queue); h != nil {
		return h.count()
	}
	return 0
}

// holdOf returns the hold of a queue, or nil if there is none or its channel has ended.
func (a *account) holdOf(vhost, queue string) *hold {
	a.mu.Lock()
	defer a.mu.Unlock()
	if h := a.holds[[2]string{vhost, queue}]; h != nil && !h.channel.IsClosed() {
		return h
	}
	return nil
}

// use keeps the hold of a queue until done is called. With giveBack, done returns its messages at once,
// unless somebody else works on them.
func (a *account) use(vhost, queue string, giveBack bool) (done func()) {
	key := [2]string{vhost, queue}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.users[key]++
	return func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.users[key]--; a.users[key] > 0 {
			return
		}
		delete(a.users, key)
		if h := a.holds[key]; h != nil && giveBack {
			h.release()
			delete(a.holds, key)
		}
	}
}

// keepsRoutes reports whether the broker is a WarrenMQ after all.
func (a *account) keepsRoutes(vhost string) bool {
	c, err := a.connection(vhost)
	return err == nil && mover.Extended(c)
}

// Browse implements desk.Broker. It holds the messages that it shows.
func (a *account) Browse(vhost, queue string, from status.MessageID, _ int, each func(*status.Browsed) bool) (status.MessageID, bool, error) {
	defer a.use(vhost, queue, false)()
	h, err := a.hold(vhost, queue)
	if err != nil {
		return 0, false, serverError(err)
	}
	next, more, err := h.browse(from, each)
	return next, more, serverError(err)
}

// serverError converts an error from RabbitMQ to the type that the desk expects.
func serverError(err error) error {
	if errors.Is(err, samebroker.ErrDifferent) {
		return amqp.ChannelError(amqp.PreconditionFailed, "%s", err)
	}
	var e *client.Error
	if errors.As(err, &e) {
		return amqp.ChannelError(uint16(e.Code), "%s", e.Reason)
	}
	return err
}

// connection returns an open connection to a virtual host, for taking messages. It refuses another
// broker than the one whose API the page shows.
func (a *account) connection(vhost string) (*client.Connection, error) {
	a.opening.Lock()
	defer a.opening.Unlock()
	a.mu.Lock()
	c := a.connections[vhost]
	a.mu.Unlock()
	if c != nil && !c.IsClosed() {
		return c, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), checkWithin)
	defer cancel()
	url, config := a.login(vhost)
	if err := samebroker.Check(ctx, a.api, url, config); err != nil {
		return nil, fmt.Errorf("nothing is changed unless --url and --api of warren ui are the same broker: %w", err)
	}
	c, err := mover.Dial(url, config)
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.connections[vhost] = c
	return c, nil
}

// login returns how the user connects to a virtual host.
func (a *account) login(vhost string) (url string, config client.Config) {
	uri := a.server.amqp
	uri.Username, uri.Password, uri.Vhost = a.name, a.password, vhost
	config = client.Config{TLSClientConfig: a.server.AMQPTLS, Heartbeat: 10 * time.Second, Dial: client.DefaultDial(dialWithin),
		SASL: []client.Authentication{&client.PlainAuth{Username: a.name, Password: a.password}}, Vhost: vhost, Properties: client.NewConnectionProperties()}
	config.Properties.SetClientConnectionName("warren ui")
	return uri.String(), config
}

// hold returns the hold of a queue, which is empty at first. The caller has called use.
func (a *account) hold(vhost, queue string) (*hold, error) {
	if h := a.holdOf(vhost, queue); h != nil {
		return h, nil
	}
	c, err := a.connection(vhost)
	if err != nil {
		return nil, err
	}
	h, err := a.newHold(c, vhost, queue)
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	key := [2]string{vhost, queue}
	if h := a.holds[key]; h != nil && !h.channel.IsClosed() { // another request was quicker
		return h, nil
	}
	if h.channel, err = c.Channel(); err != nil {
		return nil, err
	}
	a.holds[key] = h
	return h, nil
}

// tidy returns messages to their queues: those that nobody has looked at lately, or all
// of them. It skips queues on which a job is working. left is how many messages are still
// held.
func (a *account) tidy(all bool) (left int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for key, h := range a.holds {
		if a.users[key] == 0 && (all || h.idle()) {
			h.release()
			delete(a.holds, key)
			continue
		}
		a.used = a.server.Now()
		left += h.count()
	}
	return left
}

// idle reports whether nobody has looked at the messages lately.
func (h *hold) idle() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.used) > holdIdle
}

// close ends the jobs, returns all messages, and disconnects.
func (a *account) close() {
	a.desk.Close()
	a.tidy(true)
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, c := range a.connections {
		_ = c.CloseDeadline(time.Now().Add(dialWithin)) // no messages are held any more, so nothing can be lost
	}
	a.api.Close()
}

// amqpAddress parses a URL and removes the parts that belong to a user.
func amqpAddress(raw string) (client.URI, error) {
	uri, err := client.ParseURI(raw)
	if err != nil {
		return uri, errors.New("not an AMQP URL; want amqp://host:5672 (or amqps://)")
	}
	if u, err := url.Parse(raw); err == nil && u.RawQuery != "" {
		uri.CACertFile, uri.CertFile, uri.KeyFile, uri.ServerName = "", "", "", "" // they are already in AMQPTLS
	}
	return uri, nil
}
