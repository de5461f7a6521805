package rights

import (
	"sync"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
)

// The names of the limits, as in the management API.
const (
	MaxConnections = "max-connections" // of a user and of a virtual host
	MaxChannels    = "max-channels"    // of a user
	MaxQueues      = "max-queues"      // of a virtual host
)

// Usage counts the open connections and channels of users and virtual hosts, to enforce
// their limits. The zero value is ready to use. It is safe for concurrent use.
type Usage struct {
	mu                            sync.Mutex
	ofVHost, ofUser, userChannels map[string]int
}

// Connect counts a connection. If the connection would exceed a limit, it returns an
// error and counts nothing.
func (u *Usage) Connect(c *catalog.Catalog, vhost, user string) *amqp.Error {
	u.mu.Lock()
	defer u.mu.Unlock()
	if err := u.full(c, vhost, user); err != nil {
		return err
	}
	add(&u.ofVHost, vhost, 1)
	add(&u.ofUser, user, 1)
	return nil
}

// Full returns the error that Connect would return, and counts nothing.
func (u *Usage) Full(c *catalog.Catalog, vhost, user string) *amqp.Error {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.full(c, vhost, user)
}

func (u *Usage) full(c *catalog.Catalog, vhost, user string) *amqp.Error {
	if n, ok := c.Limit(catalog.VHostLimits, vhost, MaxConnections); ok && int64(u.ofVHost[vhost]) >= n {
		return amqp.ConnectionError(amqp.NotAllowed,
			"access to vhost '%s' refused for user '%s': connection limit (%d) is reached", vhost, user, n)
	}
	if n, ok := c.Limit(catalog.UserLimits, user, MaxConnections); ok && int64(u.ofUser[user]) >= n {
		return amqp.ConnectionError(amqp.NotAllowed,
			"connection refused for user '%s': user connection limit (%d) is reached", user, n)
	}
	return nil
}

// Disconnect undoes a Connect.
func (u *Usage) Disconnect(vhost, user string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	add(&u.ofVHost, vhost, -1)
	add(&u.ofUser, user, -1)
}

// RefusesChannel returns an error if the user may not open one more channel. It counts
// nothing.
func (u *Usage) RefusesChannel(c *catalog.Catalog, user string) *amqp.Error {
	n, ok := c.Limit(catalog.UserLimits, user, MaxChannels)
	if !ok {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if int64(u.userChannels[user]) < n {
		return nil
	}
	return amqp.ConnectionError(amqp.NotAllowed,
		"number of channels opened for user '%s' has reached the maximum allowed user limit of %d", user, n)
}

// CountChannels adds to the number of channels that a user has open.
func (u *Usage) CountChannels(user string, n int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	add(&u.userChannels, user, n)
}

// add changes a count, and deletes names whose count is zero.
func add(counts *map[string]int, name string, n int) {
	if *counts == nil {
		*counts = make(map[string]int)
	}
	if (*counts)[name] += n; (*counts)[name] == 0 {
		delete(*counts, name)
	}
}
