package server

import (
	"runtime/debug"
	"strings"
)

// guard runs f, which handles bytes of the client, and returns its result. If f panics, guard logs and
// counts that and returns false, so that only this connection ends.
//
// That is safe only if f was changing nothing that other connections share. If the panic has passed through
// the engine, locks may be held and a queue may be half changed, so it goes on and ends the process. The
// stack tells the two cases apart, which costs nothing until there is a panic.
func (c *Conn) guard(f func() bool) (ok bool) {
	returned := false
	defer func() {
		if returned {
			return
		}
		stack := string(debug.Stack())
		for _, shared := range [...]string{"engine", "storage", "server/delivery", "server/output"} {
			if strings.Contains(stack, "\ngithub.com/warrenmq/warren/internal/"+shared) {
				return
			}
		}
		cause := recover()
		c.srv.cfg.Engine.CountDecoderPanic(c.protocol.ID())
		if n, ok := c.srv.said.Allow("panic", sayAgain); ok {
			c.srv.logger.Error("connection closed: a panic while its input was decoded; this is a bug", "peer", c.peer,
				"protocol", c.protocol.ID().String(), "panic", cause, "times", n, "stack", stack)
		}
	}()
	ok = f()
	returned = true
	return ok
}
