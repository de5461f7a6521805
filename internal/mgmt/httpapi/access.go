package httpapi

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/auth"
)

// Access is the tag that a path requires of the caller.
type Access int

const (
	Anybody     Access = iota // no login
	Manage                    // any tag that gives access to this API
	Monitor                   // monitoring or administrator
	Policymaker               // policymaker or administrator
	Administer                // administrator
)

// Caller is the user who has logged in.
type Caller struct {
	auth.Identity
	// Address is the host and port from which the request came.
	Address string
	users   *auth.Users
}

// Internal tells whether the caller's permissions come from the catalogue.
func (c *Caller) Internal() bool { return c.Grants == nil }

func (c *Caller) is(tags ...string) bool {
	return slices.ContainsFunc(c.Tags, func(t string) bool { return slices.Contains(tags, t) })
}

// manages tells whether the caller may use this API at all. Other tags, such as
// impersonator, are for applications.
func (c *Caller) manages() bool {
	return c.is(auth.Management, auth.Policymaker, auth.Monitoring, auth.Administrator)
}

// Administers tells whether the caller may do everything.
func (c *Caller) Administers() bool { return c.is(auth.Administrator) }

// Monitors tells whether the caller may see all connections and the node.
func (c *Caller) Monitors() bool { return c.is(auth.Administrator, auth.Monitoring) }

// Policymakes tells whether the caller may change policies and parameters.
func (c *Caller) Policymakes() bool { return c.is(auth.Policymaker, auth.Administrator) }

// Opens tells whether the caller may open a virtual host.
func (c *Caller) Opens(vhost string) bool { return c.users.CanOpen(c.User, vhost) }

// Remains tells whether the login is still valid: the user must still exist and have the
// same tags. For users who are not in the catalogue, only the expiry of the login is
// known.
func (c *Caller) Remains(now time.Time) bool {
	if !c.Expires.IsZero() && now.After(c.Expires) {
		return false
	}
	if !c.Internal() {
		return true
	}
	d, ok := c.users.Describe(c.Name)
	return ok && slices.Equal(d.Tags, c.Tags)
}

// Sees tells whether the caller may know about connections that a user has opened in a
// virtual host.
func (c *Caller) Sees(user, vhost string) bool {
	return c.Monitors() || c.Name == user && c.Opens(vhost)
}

// authorize logs the caller in, with HTTP basic authentication or the browser's session,
// and checks its tags.
func (q *Request) authorize(need Access) error {
	if need == Anybody {
		return nil
	}
	c, err := q.router.login(q.HTTP)
	if err != nil {
		return err
	}
	q.Caller = c
	switch {
	case !c.manages():
		return NotAuthorised("Not management user")
	case need == Monitor && !c.Monitors():
		return NotAuthorised("Not monitor user")
	case need == Policymaker && !c.Policymakes():
		return NotAuthorised("User not authorised to access object")
	case need == Administer && !c.Administers():
		return NotAuthorised("Not administrator user")
	}
	return nil
}

// NotAuthorised is the answer to a caller who is logged in but not allowed to do this.
// RabbitMQ spells it with an s here, and with a z for a failed login.
func NotAuthorised(reason string) *Failure {
	return &Failure{Status: http.StatusUnauthorized, Err: "not_authorised", Reason: reason}
}

func (a *Router) login(r *http.Request) (Caller, error) {
	name, password, given := r.BasicAuth()
	if given {
		return a.loginWith(r, name, password)
	}
	if token, ok := bearer(r); ok {
		return a.loginWith(r, "", token)
	}
	if c, ok := a.sessionCaller(r); ok {
		return c, nil
	}
	if a.Certified != nil && r.TLS != nil {
		if x := a.Certified(r.TLS); x.Offered {
			return a.loginCertified(r, x)
		}
	}
	return Caller{}, &Failure{Status: http.StatusUnauthorized}
}

// loginCertified logs in the user that a certificate names, as SASL EXTERNAL does.
func (a *Router) loginCertified(r *http.Request, x auth.External) (Caller, error) {
	from := a.from(r)
	from.External = x
	who, f := a.Users.Authenticate("EXTERNAL", nil, from)
	if f != nil {
		return Caller{}, a.loginFailure(&auth.Refusal{Reason: f.Error()}, x.User, r.RemoteAddr)
	}
	return Caller{Identity: who, Address: r.RemoteAddr, users: a.Users}, nil
}

// from returns where a request comes from.
func (a *Router) from(r *http.Request) auth.From {
	from := auth.From{Protocol: auth.HTTP, Loopback: isLoopback(r.RemoteAddr), Now: a.Now()}
	if at, err := netip.ParseAddrPort(r.RemoteAddr); err == nil {
		from.Peer = at.Addr()
	}
	return from
}

// bearer returns the token of a request. The same token is the password when logging in
// over AMQP.
func bearer(r *http.Request) (token string, ok bool) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return strings.TrimSpace(token), strings.EqualFold(scheme, "Bearer")
}

func (a *Router) loginWith(r *http.Request, name, password string) (Caller, error) {
	if name != "" && a.rulesFor(r).NoPasswords { // a token comes without a name
		return Caller{}, errNoPasswords()
	}
	who, refused := a.Users.Login(a.from(r), name, password)
	if refused != nil {
		return Caller{}, a.loginFailure(refused, name, r.RemoteAddr)
	}
	return Caller{Identity: who, Address: r.RemoteAddr, users: a.Users}, nil
}

// loginFailure answers a wrong password, after a delay. After too many wrong ones it
// answers 429, because the password was not checked.
func (a *Router) loginFailure(refused *auth.Refusal, name, peer string) *Failure {
	f := &Failure{http.StatusUnauthorized, "not_authorized", "Not_Authorized", refused.Delay}
	if refused.Unread {
		f.Status, f.Err = http.StatusTooManyRequests, "too_many_requests"
		f.Reason = fmt.Sprintf("too many wrong passwords for this user from this address: try again in %d s",
			int(refused.RetryAfter.Seconds())+1)
		return f // not logged, because a client that guesses passwords would fill the log
	}
	a.Logger.Warn("management login refused", "user", auth.ForLog(name), "peer", peer, "reason", refused.Reason)
	return f
}

func isLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
