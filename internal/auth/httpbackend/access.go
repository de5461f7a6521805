package httpbackend

import (
	"context"
	"net/url"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// grants are the permissions of a user who has logged in.
type grants struct {
	b                *Backend
	user, tags, peer string
	impersonator     bool
	again            atomic.Int64 // when the server may be asked again after a time-out, in Unix nanoseconds
}

// In implements rights.Grants.
func (g *grants) In(vhost string, waits rights.Waits) rights.Access {
	a := &access{grants: g, vhost: vhost, waits: waits}
	if !a.ask(question{about: aboutVhost, peer: g.peer}) {
		return nil
	}
	return a
}

type access struct {
	*grants
	vhost string
	waits rights.Waits
}

// ask fills in the rest of a question and asks it. Without an answer nothing is allowed;
// the reason is in the log.
func (a *access) ask(q question) bool {
	q.user, q.tags, q.vhost = a.user, a.tags, a.vhost
	said, err := a.b.ask(context.Background(), q, "", a.waits, &a.again) // no deadline: the backend has a time-out
	return err == nil && said.allowed
}

// Allows implements rights.Access.
func (a *access) Allows(what rights.Permission, kind exchange.DestKind, name string) bool {
	resource := "queue"
	if kind == exchange.Exchange {
		resource = "exchange"
	}
	return a.ask(question{about: aboutResource, permission: what, resource: resource, name: name})
}

// AllowsTopic implements rights.Access.
func (a *access) AllowsTopic(what rights.Permission, name, key string) bool {
	return a.ask(question{about: aboutTopic, permission: what, resource: "topic", name: name, key: key})
}

// Impersonates implements rights.Access.
func (a *access) Impersonates() bool { return a.impersonator }

// about is the subject of a question. Each subject has its own path.
type about uint8

const (
	aboutUser about = iota
	aboutVhost
	aboutResource
	aboutTopic
)

// question is a question to the server, and also the key of its answer in the cache.
type question struct {
	about               about
	secret              auth.Sealed // stands for the password; zero for a login without one
	user, tags          string
	vhost, peer         string
	permission          rights.Permission
	resource, name, key string
}

// form returns the parameters that RabbitMQ sends.
func (q *question) form(password string) url.Values {
	f := url.Values{"username": {q.user}}
	if q.about == aboutUser {
		if q.secret != (auth.Sealed{}) {
			f.Set("password", password)
		}
		return f
	}
	f.Set("vhost", q.vhost)
	f.Set("tags", q.tags)
	if q.about == aboutVhost {
		f.Set("ip", q.peer)
		return f
	}
	f.Set("resource", q.resource)
	f.Set("name", q.name)
	f.Set("permission", string(q.permission))
	if q.about == aboutTopic {
		f.Set("routing_key", q.key)
		f.Set("variable_map.username", q.user)
		f.Set("variable_map.vhost", q.vhost)
	}
	return f
}
