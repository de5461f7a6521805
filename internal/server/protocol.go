package server

import (
	"errors"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
)

// Protocol is what the clients of a listener speak.
type Protocol interface {
	ID() status.Protocol
	// Handshake logs the client in and opens its session, with Conn.Authenticate and Conn.Open. It may block,
	// until Config.HandshakeTimeout has passed. It returns nil if the client is refused.
	Handshake(c *Conn) Handler
}

// Handler is the protocol's side of one connection. Only the reader calls it. The reader may be an event
// loop, so a Handler calls Conn.WillBlock before it does anything that can take long.
type Handler interface {
	// Handle takes the complete frames in buf, which may be empty, and returns their length. need is the length
	// of the frame that follows, 0 if that is not known yet. Handle has to bound it, because the buffer grows
	// until the frame fits. Any error but ErrBlocked ends the connection. buf is valid until Detach.
	Handle(buf []byte) (used, need int, err error)
	// Detach is called after Handle, once the session has been flushed. It copies what still points into the
	// buffer, and returns how much memory the handler holds for incomplete messages.
	Detach() (heldBytes int64)
	// Blocked is called with the reason when an alarm begins to hold the reader, and with "" when that ends.
	Blocked(reason string)
	// Shutdown tells the client that the broker closes the connection, and calls Conn.BeginClose.
	Shutdown(why *amqp.Error)
}

// Outliver is a Handler whose clients may send and leave without waiting for an answer. Its input is handled to the
// end although the client has gone: neither a failed write nor an alarm ends the connection before that.
type Outliver interface {
	// Holds reports whether the connection may have something that others need, such as unacked messages.
	Holds() bool
	// Gone is called when the client has left while an alarm holds the reader. It gives up all such things.
	Gone()
}

// ErrBlocked is what Handle returns if the next frame belongs to a publish while Session.PublishersBlocked.
// Handle is called again when the alarm is over.
var ErrBlocked = errors.New("server: a publish waits for an alarm")
