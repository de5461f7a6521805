package httpapi

import (
	"encoding/base64"
	"net/http"
	"net/url"
)

// pageHeader marks the requests of the web page. After a 401 with WWW-Authenticate, a
// browser opens its own login dialog, which the page does not want.
const pageHeader = "X-Requested-With"

// sessionCaller returns the caller who is logged in with this browser.
func (a *Router) sessionCaller(r *http.Request) (Caller, bool) {
	who, ok := a.sessions.User(r, a.Now())
	return Caller{Identity: who, Address: r.RemoteAddr, users: a.Users}, ok
}

// login is RabbitMQ's login: a form with a name and a password. The returned token is
// simply the credentials for basic authentication.
func (q *Request) login() error {
	raw, err := q.ReadBody()
	if err != nil {
		return err
	}
	form, err := url.ParseQuery(string(raw))
	if err != nil {
		return BadRequest("the body is not a form")
	}
	name, password := form.Get("username"), form.Get("password")
	c, err := q.router.loginWith(q.HTTP, name, password)
	if err != nil {
		return err
	}
	return q.Reply(Object{
		{"user", Object{{"name", c.Name}, {"tags", c.Tags}, {"is_internal_user", c.Internal()}}},
		{"token", Object{{"type", "basic"}, {"value", base64.StdEncoding.EncodeToString([]byte(name + ":" + password))}}},
	})
}

func (q *Request) startSession() error {
	if q.router.Provider != nil && q.router.rulesFor(q.HTTP).NoPagePasswords {
		return errNoPasswords()
	}
	body, err := q.Body("username", "password")
	if err != nil {
		return err
	}
	name, _ := body["username"].(string)
	password, _ := body["password"].(string)
	c, err := q.router.loginWith(q.HTTP, name, password)
	if err != nil {
		return err
	}
	if !q.beginSession(c) {
		return NotAuthorised("Not management user")
	}
	return q.Reply(Object{{"name", c.Name}, {"tags", c.Tags}})
}

// getSession returns who is logged in, and where users can log in with a provider. It
// answers null if there is neither.
func (q *Request) getSession() error {
	var o Object
	if c, ok := q.router.sessionCaller(q.HTTP); ok {
		o = Object{{"name", c.Name}, {"tags", c.Tags}}
	}
	if q.router.Provider != nil {
		o = o.With("provider", providerPath)
	}
	if o == nil {
		return q.Reply(nil)
	}
	return q.Reply(o)
}

func (q *Request) endSession() error {
	q.router.sessions.End(q.W, q.HTTP, q.HTTP.URL.Query().Get("everywhere") == "true")
	return q.NoContent()
}
