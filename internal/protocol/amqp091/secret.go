package amqp091

import "github.com/warrenmq/warren/internal/core/amqp"

// expire makes the connection close when the login expires, as RabbitMQ does.
func (c *conn) expire() {
	if c.unexpire != nil {
		c.unexpire()
		c.unexpire = nil
	}
	if c.who.Expires.IsZero() {
		return
	}
	clock := c.eng.Clock()
	c.unexpire = clock.AfterFunc(c.who.Expires.Sub(clock.Now()), func() {
		c.srv.mu.Lock()
		defer c.srv.mu.Unlock()
		c.ask(amqp.ConnectionError(amqp.ConnectionForced, "credential expired"))
	})
}

// updateSecret executes connection.update-secret. Passwords do not expire, so a new one
// changes nothing; the broker only checks again whether the client may use its virtual
// host. A new token replaces the previous one, together with its scopes and its expiry.
func (c *conn) updateSecret(secret string) *amqp.Error {
	c.eng.Flush()
	goOn := c.eng.Waits()
	if !c.who.Token {
		defer goOn()
		return c.srv.cfg.Users.CheckVhost(c.who.User, c.eng.VHost())
	}
	who, err := c.srv.cfg.Users.Renew(c.client(), c.who, secret)
	goOn()
	if err != nil {
		c.srv.logger.Warn("a new token was refused", "peer", c.peer, "user", c.who.Name, "error", err)
		return amqp.ConnectionError(amqp.NotAllowed, "New secret was refused by one of the backends")
	}
	if c.eng.FromElsewhere() {
		if err := c.eng.Regrant(who.Grants); err != nil {
			return err
		}
	} else if err := c.srv.cfg.Users.CheckVhost(who.User, c.eng.VHost()); err != nil {
		return err
	}
	c.who = who
	c.expire()
	return nil
}
