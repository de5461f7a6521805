package auth

import (
	"slices"
	"sync"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
)

// GuestName is the name and the password of the default user. By default it is the only
// user that is limited to loopback addresses (RabbitMQ's loopback_users).
const GuestName = "guest"

// Guest returns the user of a new broker. Its password is its name, and it may do
// everything.
func Guest() catalog.Entry {
	u, err := NewUser(GuestName)
	if err != nil {
		panic("auth: " + err.Error()) // only an empty password is refused
	}
	u.AllVHosts, u.Tags = true, []string{Administrator}
	return u.Entry(GuestName)
}

// Users checks logins against the users of a catalogue. Make it with New. All
// methods are safe for concurrent use.
type Users struct {
	catalog func() *catalog.Catalog

	mu       sync.RWMutex
	loopback []string // may only log in from a loopback address

	backends []Backend // none means the catalogue alone
	throttle *throttle
	admitted func(password string) (Identity, bool) // nil if Admit was not called
	attempts [protocols]attempts
}

// New returns a Users that checks logins against the current catalogue. current returns
// that catalogue and must be safe for concurrent use. The user guest, if it exists, may
// log in from loopback addresses only.
func New(current func() *catalog.Catalog) *Users {
	return &Users{catalog: current, loopback: []string{GuestName}, throttle: newThrottle()}
}

// Names returns all user names, sorted.
func (u *Users) Names() []string { return u.catalog().UserNames() }

// LimitToLoopback replaces the list of users that may log in from loopback addresses
// only. Without names, every user may log in from anywhere. A name in the list need not
// (yet) be a user.
func (u *Users) LimitToLoopback(names ...string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.loopback = slices.Clone(names)
}

// CheckVhost returns nil if the user may open the vhost, and otherwise RabbitMQ's error
// 530 for connection.open. It does not know which vhosts exist.
func (u *Users) CheckVhost(user rights.User, vhost string) *amqp.Error {
	if u.CanOpen(user, vhost) {
		return nil
	}
	return amqp.ConnectionError(amqp.NotAllowed, "access to vhost '%s' refused for user '%s'", vhost, user.Name)
}

// CanOpen reports whether the user may open the vhost.
func (u *Users) CanOpen(user rights.User, vhost string) bool { return user.Opens(u.catalog(), vhost) }
