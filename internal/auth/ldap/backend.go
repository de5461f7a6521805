// Package ldap asks a directory who may log in and what they may do, with the settings and
// queries of RabbitMQ's plugin rabbitmq_auth_backend_ldap. A login is a simple bind.
//
// Without a complete answer nothing is allowed, whatever a query negates. A value that a
// client chose never becomes syntax of a DN, a filter or a regular expression. The
// goroutines of clients call it and wait for the answer. Decisions are cached for a while.
package ldap

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	goldap "github.com/go-ldap/ldap/v3"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
)

// Config says which directory to ask, and what.
type Config struct {
	Servers         []string // host:port, tried in turn
	LDAPS, StartTLS bool
	TLS             *tls.Config   // nil: the authorities that the system trusts
	Timeout         time.Duration // for a login or a decision; 0 means DefaultTimeout
	IdleTimeout     time.Duration // of an unused connection; 0 means DefaultIdleTimeout
	MaxConnections  int           // 0 means DefaultMaxConnections

	UserDNPattern   string // "" means ${username}
	UserBindPattern string // "" means UserDNPattern
	// LookupAttribute, if set, finds the user's entry below LookupBase, with the value that
	// UserDNPattern gives.
	LookupAttribute, LookupBase string
	GroupBase                   string // of nested groups; "" means LookupBase
	LookupBind, OtherBind       Bind   // who finds the user's entry, and who runs the queries

	// The queries are Erlang terms. An empty one allows everything, or gives no tags.
	VhostQuery, ResourceQuery, TopicQuery, TagQueries string

	CacheTTL      time.Duration // how long a decision is cached; 0 means not at all
	CacheRefusals bool
	Logger        *slog.Logger // nil discards the log
	Now           func() time.Time
}

// Bind says as whom the directory is asked. The zero value means the user who logs in.
type Bind struct {
	Anonymous    bool
	DN, Password string
}

func (b Bind) asUser() bool { return b == Bind{} }

// The defaults of Config.
const (
	DefaultTimeout        = 15 * time.Second
	DefaultIdleTimeout    = 5 * time.Minute
	DefaultMaxConnections = 64
)

// refusal is the directory's no to a login. Any other error is the lack of an answer.
type refusal string

func (r refusal) Error() string { return string(r) }

// Backend is an auth.Source. Make it with New.
type Backend struct {
	c                      Config
	userDN, bindName       template
	vhost, resource, topic query
	tags                   []tagQuery
	asksForKey             bool // a query refers to the routing key
	pool                   *pool
	cache                  *auth.Cache[question, answer]
	down                   atomic.Bool // the last question got no answer; logged once
}

// question is the key of an answer in the cache.
type question struct {
	about  *query      // nil for a login
	secret auth.Sealed // zero for a login without a password
	variables
}

type answer struct {
	refused refusal // "" if it is allowed
	dn      string
	tags    []string
}

// New checks the configuration and the queries. It does not ask the directory.
func New(c Config) (*Backend, error) {
	c.Timeout, c.GroupBase = cmp.Or(c.Timeout, DefaultTimeout), cmp.Or(c.GroupBase, c.LookupBase)
	c.IdleTimeout, c.MaxConnections = cmp.Or(c.IdleTimeout, DefaultIdleTimeout), cmp.Or(c.MaxConnections, DefaultMaxConnections)
	c.UserDNPattern = cmp.Or(c.UserDNPattern, "${username}")
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Now == nil {
		c.Now = time.Now
	}
	b := &Backend{c: c, cache: auth.NewCache[question, answer]()}
	if err := cmp.Or(c.check(), b.parse()); err != nil {
		return nil, fmt.Errorf("LDAP: %w", err)
	}
	b.pool = newPool(&b.c)
	return b, nil
}

func (c *Config) check() error {
	switch {
	case len(c.Servers) == 0:
		return errors.New("there are no servers")
	case c.LDAPS && c.StartTLS:
		return errors.New("use_ssl and use_starttls exclude each other")
	case c.Timeout < 0 || c.IdleTimeout < 0 || c.MaxConnections < 0:
		return errors.New("a time-out or the number of connections is negative")
	case c.LookupAttribute != "" && c.LookupBase == "":
		return errors.New("dn_lookup_attribute needs dn_lookup_base")
	case c.LookupAttribute != "" && !isAttribute(c.LookupAttribute):
		return fmt.Errorf("dn_lookup_attribute: %.60q is not the name of an attribute", c.LookupAttribute)
	}
	for _, b := range []Bind{c.LookupBind, c.OtherBind} {
		if (b.DN == "") != (b.Password == "") || b.Anonymous && b.DN != "" {
			return errors.New("dn_lookup_bind and other_bind are each as_user, anon, or both a user_dn and a password")
		}
	}
	return nil
}

func (b *Backend) parse() (err error) {
	c := &b.c
	if b.userDN, err = parseUserTemplate(c.UserDNPattern); err != nil {
		return fmt.Errorf("user_dn_pattern: %w", err)
	}
	if b.bindName, err = parseUserTemplate(cmp.Or(c.UserBindPattern, c.UserDNPattern)); err != nil {
		return fmt.Errorf("user_bind_pattern: %w", err)
	}
	p := parser{groupBase: c.GroupBase}
	for _, q := range []struct {
		name, text string
		into       *query
	}{{"vhost_access", c.VhostQuery, &b.vhost}, {"resource_access", c.ResourceQuery, &b.resource}, {"topic_access", c.TopicQuery, &b.topic}} {
		if *q.into, err = p.parse(cmp.Or(q.text, "{constant, true}")); err != nil {
			return fmt.Errorf("queries.%s: %w", q.name, err)
		}
	}
	if b.tags, err = p.parseTags(cmp.Or(c.TagQueries, "[]")); err != nil {
		return fmt.Errorf("queries.tags: %w", err)
	}
	b.asksForKey = p.usesKey
	return nil
}

// Close implements auth.Source.
func (b *Backend) Close() { b.pool.close() }

// Recognizes implements auth.Source. This backend has only passwords.
func (b *Backend) Recognizes(string) bool { return false }

// Login implements auth.Source.
func (b *Backend) Login(ctx context.Context, a auth.Attempt) (auth.Identity, error) {
	switch {
	case a.Name == "" || len(a.Name) > auth.MaxNameBytes:
		return auth.Identity{}, errors.New("the user's name is empty or too long")
	case a.NoPassword && b.c.OtherBind.asUser():
		return auth.Identity{}, errors.New("a login without a password needs other_bind in the settings of LDAP")
	case !a.NoPassword && a.Password == "":
		// Servers take such a bind for an anonymous one, and report success.
		return auth.Identity{}, errors.New("LDAP takes no empty password")
	}
	q := question{variables: variables{username: a.Name}}
	if !a.NoPassword {
		q.secret = b.cache.Seal(a.Password)
	}
	said, known := b.cache.Get(q, b.c.Now())
	if !known {
		var err error
		if said, err = b.ask(ctx, q, func(c *conn) (answer, error) { return b.login(c, a) }); err != nil {
			return auth.Identity{}, err
		}
	}
	if said.refused != "" {
		return auth.Identity{}, said.refused
	}
	q.userDN = said.dn
	g := &grants{b: b, user: q, impersonator: rights.Impersonates(said.tags)}
	if b.c.OtherBind.asUser() {
		g.password = a.Password
	}
	return auth.Identity{User: rights.User{Name: a.Name, Grants: g}, Tags: slices.Clone(said.tags)}, nil
}

// Authorize implements auth.Source. The directory has to accept the user's login too, as in
// RabbitMQ.
func (b *Backend) Authorize(ctx context.Context, who auth.Identity, a auth.Attempt) (rights.Grants, error) {
	a.Name = who.Name
	of, err := b.Login(ctx, a)
	return of.Grants, err
}

// login checks the password, finds the user's DN and runs the queries for tags.
func (b *Backend) login(c *conn, a auth.Attempt) (said answer, err error) {
	v := variables{username: a.Name}
	if v.userDN, err = b.identify(c, a, &v); err != nil {
		return said, err
	}
	if !b.c.OtherBind.asUser() {
		if err := c.bindBroker(b.c.OtherBind); err != nil {
			return said, err
		}
	}
	said = answer{dn: v.userDN, tags: []string{}}
	for _, t := range b.tags {
		has, err := decide(t.query, c, &v)
		if err != nil {
			return answer{}, err
		}
		if has {
			said.tags = append(said.tags, t.tag)
		}
	}
	return said, nil
}

// identify returns the user's DN. If there is a password, it leaves c bound as the user.
func (b *Backend) identify(c *conn, a auth.Attempt, v *variables) (dn string, err error) {
	dn, ok := b.userDN.dn(v)
	name, nameOK := b.bindName.dn(v)
	if !ok || !nameOK {
		return "", refusal(`the patterns for LDAP need a name of the form DOMAIN\user`)
	}
	lookup, finder := b.c.LookupAttribute != "", b.c.LookupBind
	if a.NoPassword && finder.asUser() {
		finder = b.c.OtherBind
	}
	if lookup && !finder.asUser() {
		if err := c.bindBroker(finder); err != nil {
			return "", err
		}
		if dn, err = b.lookUp(c, v); err != nil {
			return "", err
		}
		name, lookup = dn, false
	}
	if a.NoPassword {
		return dn, nil
	}
	if err := c.bindUser(name, a.Password); err != nil || !lookup {
		return dn, err
	}
	return b.lookUp(c, v)
}

// lookUp finds the one entry that is the user's.
func (b *Backend) lookUp(c *conn, v *variables) (string, error) {
	value, _ := b.userDN.fill(v, verbatim)
	found, err := c.search(b.c.LookupBase, goldap.ScopeWholeSubtree, equality(b.c.LookupAttribute, value), noAttributes)
	switch {
	case errors.Is(err, errUndecided):
		return "", errors.New("dn_lookup_base is not there, or may not be read")
	case err != nil:
		return "", err
	case len(found) != 1 || found[0].DN == "":
		return "", refusal(fmt.Sprintf("LDAP has %d entries for the user, want one", len(found)))
	}
	return found[0].DN, nil
}

// ask runs work on a connection and caches its answer.
func (b *Backend) ask(ctx context.Context, q question, work func(*conn) (answer, error)) (said answer, err error) {
	now := b.c.Now()
	err = b.pool.use(ctx, func(c *conn) (err error) {
		said, err = work(c)
		if no, ok := errors.AsType[refusal](err); ok {
			said, err = answer{refused: no}, nil
		}
		return err
	})
	if err != nil {
		if !b.down.Swap(true) {
			b.c.Logger.Error("the LDAP server does not answer properly; the broker refuses logins and permissions until it does", "error", err)
		}
		return answer{}, fmt.Errorf("%w from LDAP: %w", auth.ErrUnavailable, err)
	}
	if b.down.Swap(false) {
		b.c.Logger.Info("the LDAP server answers again")
	}
	if b.c.CacheTTL > 0 && (said.refused == "" || b.c.CacheRefusals) {
		b.cache.Put(q, said, now, b.c.CacheTTL)
	}
	return said, nil
}
