package server

import (
	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/amqp"
)

// expire makes the connection close when the login expires, as RabbitMQ does.
func (c *Conn) expire() {
	if c.unexpire != nil {
		c.unexpire()
		c.unexpire = nil
	}
	if c.who.Expires.IsZero() {
		return
	}
	clock := c.session.Clock()
	c.unexpire = clock.AfterFunc(c.who.Expires.Sub(clock.Now()), func() {
		c.srv.mu.Lock()
		defer c.srv.mu.Unlock()
		c.ask(amqp.ConnectionError(amqp.ConnectionForced, "credential expired"))
	})
}

// Renew takes a new secret of a client that is logged in. Passwords do not expire, so a new one
// changes nothing; the broker only checks again whether the client may use its virtual
// host. A new token replaces the previous one, together with its scopes and its expiry.
func (c *Conn) Renew(secret string) *amqp.Error {
	c.session.Flush()
	goOn := c.session.Waits()
	if !c.who.Token {
		defer goOn()
		return c.srv.cfg.Users.CheckVhost(c.who.User, c.session.VHost())
	}
	who, err := c.srv.cfg.Users.Renew(c.client(auth.AMQP), c.who, secret)
	goOn()
	if err != nil {
		c.srv.logger.Warn("a new token was refused", "peer", c.peer, "user", c.who.Name, "error", err)
		return amqp.ConnectionError(amqp.NotAllowed, "New secret was refused by one of the backends")
	}
	if c.session.FromElsewhere() {
		if err := c.session.Regrant(who.Grants); err != nil {
			return err
		}
	} else if err := c.srv.cfg.Users.CheckVhost(who.User, c.session.VHost()); err != nil {
		return err
	}
	c.who = who
	c.expire()
	return nil
}
