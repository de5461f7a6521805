package desk

import (
	"slices"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// Inspector is the tag of users who may look at messages without being allowed to consume
// them.
const Inspector = "inspector"

// mayLook tells whether the caller may see the content of a queue's messages. This takes
// the permission to read from the queue, or the tag inspector. Other users see only that
// there are messages, and how large they are.
//
// Jobs need no rights of their own, because a Mover takes and publishes messages with the
// caller's permissions.
func (d *Desk) mayLook(c *httpapi.Caller, vhost, queue string) bool {
	if slices.Contains(c.Tags, Inspector) {
		return true
	}
	return d.mayRead(c, vhost, queue)
}

// mayRead tells whether the caller may take the messages of a queue. An exclusive queue
// belongs to one connection, whatever permissions others have. Only administrators may
// look into it.
func (d *Desk) mayRead(c *httpapi.Caller, vhost, queue string) bool {
	h := d.Broker.Queue(vhost, queue)
	if h == nil || h.Status().Def.Exclusive && !c.Administers() {
		return false
	}
	return d.rightsOf(c.User, vhost).Read(exchange.Queue, queue) == nil
}

// rightsOf returns what a user may currently do in a virtual host.
func (d *Desk) rightsOf(user rights.User, vhost string) *rights.Rights {
	return rights.NewBook(d.Broker.Catalog()).OfUser(vhost, user)
}

// keepsUserIDs tells whether the caller's copies of messages may have the user ids of others.
func (d *Desk) keepsUserIDs(c *httpapi.Caller, vhost string) bool {
	return rights.Impersonates(c.Tags) || c.Administers() && c.Internal() && d.KeepsRoutes(vhost)
}

func errMayNotRead(queue string) error {
	return httpapi.NotAuthorised("this needs the permission to read from the queue '" + queue + "'")
}
