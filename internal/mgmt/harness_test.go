package mgmt

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/admin"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/protocol/amqp091/channel"
	"github.com/warrenmq/warren/internal/server/delivery"
)

// rig is an API over an engine, without sockets.
type rig struct {
	t     *testing.T
	e     *engine.Engine
	api   *API
	users *auth.Users
	conn  *channel.Conn
	ch    *channel.Channel
	node  node
	log   bytes.Buffer
}

// node remembers whether it is in maintenance.
type node struct{ draining bool }

func (n *node) SetDraining(on bool) { n.draining = on }
func (n *node) Draining() bool      { return n.draining }
func (n *node) Suspend()            { n.draining = true }

func newRig(t *testing.T) *rig {
	t.Helper()
	return newRigWith(t, engine.Config{Configured: configured("/", "shop")})
}

// configured is guest and these virtual hosts.
func configured(vhosts ...string) func(engine.LastConfigured) []catalog.Entry {
	return func(engine.LastConfigured) []catalog.Entry {
		entries := []catalog.Entry{auth.Guest()}
		for _, v := range vhosts {
			entries = append(entries, catalog.VHost{}.Entry(v))
		}
		return entries
	}
}

func newRigWith(t *testing.T, c engine.Config) *rig {
	t.Helper()
	e, err := engine.New(c)
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{t: t, e: e, users: auth.New(e.Catalog)}
	r.api = New(Config{
		Topology: e, Lookup: e, Clients: e, Sums: e, Messages: admin.Admin{Engine: e}, Changes: admin.Admin{Engine: e}, Settings: e, Policies: e, Users: r.users, Now: time.Now,
		Maintenance: &r.node, Limits: e, Sync: e.Sync, Logger: slog.New(slog.NewTextHandler(&r.log, nil)),
		Definitions: Definitions{Source: e, Edit: func(change func(definitions.Target) error) error {
			return e.Edit(func(x *engine.Edit) error { return change(x) })
		}},
		Listeners: func() []status.Listener { return []status.Listener{{Protocol: "amqp", Host: "127.0.0.1", Port: 5672}} },
		Identity:  status.Identity{Product: "RabbitMQ", Version: "4.2.7", Warren: "1"}, NodeName: "warren@test", MaxMessageBytes: 1 << 20,
	})
	r.conn, r.ch = r.open("/", "guest", 40000)
	t.Cleanup(func() {
		r.conn.Close()
		if err := e.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

// open makes a connection as a client would have it.
func (r *rig) open(vhost, user string, port int) (*channel.Conn, *channel.Channel) {
	r.t.Helper()
	c, err := channel.Open(r.e, vhost, delivery.Info{User: user, FrameMax: 131072,
		Peer: delivery.Endpoint{Host: "127.0.0.1", Port: port}, Local: delivery.Endpoint{Host: "127.0.0.1", Port: 5672}})
	if err != nil {
		r.t.Fatal(err)
	}
	return c, c.OpenChannel(1)
}

func (r *rig) declare(names ...string) {
	r.t.Helper()
	for _, name := range names {
		if _, err := r.ch.DeclareQueue(&wire.QueueDeclare{Queue: name}); err != nil {
			r.t.Fatal(err)
		}
	}
}

// ask sends a request from a loopback address as user, who has his name as his
// password.
func (r *rig) ask(user, method, path, body string) (int, string) {
	r.t.Helper()
	return r.askFrom("127.0.0.1:1", user, user, method, path, body)
}

func (r *rig) askFrom(peer, user, password, method, path, body string) (int, string) {
	r.t.Helper()
	req := httptest.NewRequest(method, path, strings.NewReader(body))
	req.RemoteAddr = peer
	if user != "" {
		req.SetBasicAuth(user, password)
	}
	w := httptest.NewRecorder()
	r.api.ServeHTTP(w, req)
	if text := w.Body.String(); text != "" && w.Header().Get("Content-Type") == "application/json" && !json.Valid(w.Body.Bytes()) {
		r.t.Fatalf("%s %s: not JSON: %s", method, path, text)
	}
	return w.Code, w.Body.String()
}

// want asks as guest and compares.
func (r *rig) want(method, path, body string, status int, text string) {
	r.t.Helper()
	r.wantAs("guest", method, path, body, status, text)
}

func (r *rig) wantAs(user, method, path, body string, status int, text string) {
	r.t.Helper()
	if code, got := r.ask(user, method, path, body); code != status || got != text {
		r.t.Errorf("%s %s as %s: %d %s\nwant %d %s", method, path, user, code, got, status, text)
	}
}

// publish puts a message in over the API.
func (r *rig) publish(key, text string) {
	r.t.Helper()
	body, err := json.Marshal(map[string]any{"properties": map[string]any{}, "routing_key": key, "payload": text, "payload_encoding": "string"})
	if err != nil {
		r.t.Fatal(err)
	}
	r.want(http.MethodPost, "/api/exchanges/%2F/amq.default/publish", string(body), 200, `{"routed":true}`)
}

func consumeOf(queue string) channel.Consume { return channel.Consume{Queue: queue} }

func publicationTo(queue string) status.Publication {
	return status.Publication{Key: queue, Body: []byte("x")}
}
