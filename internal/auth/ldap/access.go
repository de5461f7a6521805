package ldap

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// pause is how long the directory is not asked about a login after a time-out. Otherwise a caller
// with many questions, such as which virtual hosts a user may open, would wait for each of them.
const pause = time.Second

// grants are the permissions of a user who has logged in.
type grants struct {
	b            *Backend
	user         question // the part that all questions share
	password     string   // kept only if the queries run as the user
	impersonator bool
	again        atomic.Int64 // the end of the pause, in Unix nanoseconds
}

// In implements rights.Grants.
func (g *grants) In(vhost string, waits rights.Waits) rights.Access {
	a := &access{grants: g, vhost: vhost, waits: waits}
	if !a.allows(&g.b.vhost, variables{}) {
		return nil
	}
	return a
}

type access struct {
	*grants
	vhost string
	waits rights.Waits
}

// Allows implements rights.Access.
func (a *access) Allows(what rights.Permission, kind exchange.DestKind, name string) bool {
	resource := "queue"
	if kind == exchange.Exchange {
		resource = "exchange"
	}
	return a.allows(&a.b.resource, variables{resource: resource, name: name, permission: string(what)})
}

// AllowsTopic implements rights.Access.
func (a *access) AllowsTopic(what rights.Permission, name, key string) bool {
	if !a.b.asksForKey {
		key = "" // one answer serves all keys
	}
	return a.allows(&a.b.topic, variables{resource: "topic", name: name, permission: string(what), routingKey: key})
}

// Impersonates implements rights.Access.
func (a *access) Impersonates() bool { return a.impersonator }

// allows runs a query, unless the cache has its result.
func (a *access) allows(about *query, v variables) bool {
	v.username, v.userDN, v.vhost = a.user.username, a.user.userDN, a.vhost
	q, now := question{about: about, secret: a.user.secret, variables: v}, a.b.c.Now()
	if said, known := a.b.cache.Get(q, now); known {
		return said.refused == ""
	}
	return now.UnixNano() >= a.again.Load() && a.ask(q)
}

// ask binds even for a constant query, so that a user whose password has changed loses access.
// Without an answer nothing is allowed; the reason is in the log.
func (a *access) ask(q question) bool {
	if a.waits != nil {
		defer a.waits()()
	}
	said, err := a.b.ask(context.Background(), q, func(c *conn) (said answer, err error) {
		if other := a.b.c.OtherBind; other.asUser() {
			err = c.bindUser(q.userDN, a.password)
		} else {
			err = c.bindBroker(other)
		}
		if err != nil {
			return said, err
		}
		allowed, err := decide(*q.about, c, &q.variables)
		if !allowed {
			said.refused = "the query says no"
		}
		return said, err
	})
	if errors.Is(err, context.DeadlineExceeded) {
		a.again.Store(a.b.c.Now().Add(pause).UnixNano())
	}
	return err == nil && said.refused == ""
}
