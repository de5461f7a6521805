package rights

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// User is a user who has logged in.
type User struct {
	Name string
	// Grants decides what the user may do. If it is nil, the permissions in the catalogue
	// do.
	Grants Grants
}

// Grants decides what a user may do whose permissions are not in the catalogue. They come
// from the scopes of a token, or from an HTTP server. It is safe for concurrent use, and
// may block for some seconds.
type Grants interface {
	// In returns what the user may do in a virtual host, or nil if it may not open it.
	// The Access keeps waits, which may be nil.
	In(vhost string, waits Waits) Access
}

// Waits is called before another service is asked for a decision. It returns a function
// to call after the answer. It is not called if the decision is already known.
type Waits func() (goOn func())

// Access is what a user may do in one virtual host.
type Access interface {
	// Allows checks a permission for a queue or an exchange. The default exchange is
	// amq.default.
	Allows(p Permission, kind exchange.DestKind, name string) bool
	// AllowsTopic checks a routing key at a topic exchange, in addition to Allows.
	AllowsTopic(p Permission, name, key string) bool
	// Impersonates reports whether the user may publish messages with another user's name
	// in user-id.
	Impersonates() bool
}

// Permission is one of the three kinds of permissions. Its value is the name in error
// texts.
type Permission string

// The permissions.
const (
	Configure Permission = "configure"
	Write     Permission = "write"
	Read      Permission = "read"
)

// With returns the rights of a user whose permissions are not in the catalogue. The
// virtual host's settings for new queues still come from the catalogue. A nil access
// allows nothing.
func (b *Book) With(vhost, user string, access Access) *Rights {
	r := &Rights{vhost: vhost, user: user, queues: SettingsOf(b.catalog, vhost)}
	if access != nil {
		r.open, r.access, r.impersonator = true, access, access.Impersonates()
	}
	return r
}

// OfUser returns what a user may do in a virtual host, wherever its permissions come
// from.
func (b *Book) OfUser(vhost string, u User) *Rights {
	if u.Grants == nil {
		return b.Of(vhost, u.Name)
	}
	return b.With(vhost, u.Name, u.Grants.In(vhost, nil))
}

// Opens reports whether a user may open a virtual host.
func (u User) Opens(c *catalog.Catalog, vhost string) bool {
	if u.Grants != nil {
		return u.Grants.In(vhost, nil) != nil
	}
	_, ok := c.Permission(vhost, u.Name)
	return ok
}

// Impersonator is the tag of users who may publish with another user's name in user-id.
const Impersonator = "impersonator"

// Impersonates reports whether one of the tags is Impersonator.
func Impersonates(tags []string) bool { return slices.Contains(tags, Impersonator) }
