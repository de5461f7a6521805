package stomp

import (
	"bytes"
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/server"
	"github.com/warrenmq/warren/internal/server/delivery"
)

const (
	// channel is the number under which the management API shows a connection's only channel.
	channel = 1
	// closeWait is how long a client has to read the last frame and leave.
	closeWait = 2 * time.Second
)

// conn is a client that has logged in. It implements server.Handler, server.Outliver and delivery.Owner.
type conn struct {
	*Protocol
	socket      *server.Conn
	session     *delivery.Session
	group       *delivery.Group // it confirms
	id, version string
	in          parser
	replies     replies
	ending      bool // the last frame waits for earlier answers, or has been sent; input is dropped
	holds       bool // it has subscribed, or declared an exclusive queue
	gone        bool // see Gone

	published uint64       // the number of the latest publish
	buffers   *sendBuffers // nil between reads
	lastText  string       // the latest destination of a SEND, and what it means
	last      destination
	declared  map[string]topology.DeclareQueue // the queues behind /queue that the client has used

	subscriptions map[string]*subscription // by consumer tag
	ended         []*subscription          // those with ack:client whose messages are not all settled

	transactions map[string]*transaction
	txBytes      int // of all of them
}

// handlerOf returns nil for a command that a client may not send after its login.
func handlerOf(command []byte) func(*conn, *frame) *failure {
	switch string(command) {
	case "SEND":
		return (*conn).send
	case "ACK", "NACK":
		return (*conn).acknowledge
	case "SUBSCRIBE":
		return (*conn).subscribe
	case "UNSUBSCRIBE":
		return (*conn).unsubscribe
	case "BEGIN":
		return (*conn).begin
	case "COMMIT":
		return (*conn).commit
	case "ABORT":
		return (*conn).abort
	case "DISCONNECT":
		return (*conn).disconnect
	}
	return nil
}

// Handle implements server.Handler.
func (c *conn) Handle(buf []byte) (used, need int, err error) {
	alarm := c.session.PublishersBlocked()
	for !c.ending {
		if used += gap(buf[used:]); used == len(buf) {
			break
		}
		if alarm && bytes.HasPrefix(buf[used:], []byte("SEND")) {
			return used, 0, server.ErrBlocked
		}
		f, length, err := c.in.next(buf[used:])
		switch {
		case err != nil:
			c.fail(&frame{}, fatal("Invalid frame", "%s\n", err))
		case f == nil:
			return used, length, nil
		case alarm && c.commitsMessages(f):
			return used, 0, server.ErrBlocked
		default:
			c.handle(f)
			used += length
		}
	}
	return len(buf), 0, nil
}

func (c *conn) handle(f *frame) {
	var err *failure
	switch do := handlerOf(f.command); {
	case c.gone && slices.Contains([]string{"SUBSCRIBE", "ACK", "NACK"}, string(f.command)):
	case do != nil:
		err = do(c, f)
	case string(f.command) == "CONNECT", string(f.command) == "STOMP":
		err = fatal("Illegal command", "You are already logged in")
	default:
		err = refuse("Bad command", "Could not interpret command %.60q\n", f.command)
	}
	if err != nil {
		c.fail(f, err)
	}
	if _, answered := f.get("receipt"); (answered || err != nil) && !c.ending {
		if c.replies.heldBytes.Load() > maxReplyBytes {
			c.fail(&frame{}, fatal("resource_error", "More than %d bytes of answers wait for the disk\n", maxReplyBytes))
			return
		}
		c.session.Out.WaitRoom() // one read may have a thousand frames that want an answer
	}
}

// receipt answers a frame other than SEND that has been carried out, if it asks for that.
func (c *conn) receipt(f *frame) {
	if id, ok := f.get("receipt"); ok {
		c.replies.add(reply{after: c.published, receipt: string(id)})
	}
}

func (c *conn) fail(f *frame, e *failure) {
	if e.fatal {
		c.socket.Logger().Info("connection closed", "peer", c.socket.Peer(), "error", e.message, "detail", e.detail)
		c.end(e.answer(f))
		return
	}
	if tx, _ := c.transactionOf(f); tx != nil && string(f.command) != "BEGIN" {
		tx.spoiled = true
	}
	c.replies.add(reply{after: c.published, frame: e.answer(f)})
}

func (c *conn) disconnect(f *frame) *failure {
	var last []byte
	if id, ok := f.get("receipt"); ok {
		last = appendReceipt(nil, string(id))
	}
	c.end(last)
	return nil
}

// end closes the connection with a last frame, once all earlier messages are safe and answered.
func (c *conn) end(last []byte) {
	c.ending = true
	c.session.Flush()
	if len(c.subscriptions) > 0 {
		c.socket.WillBlock() // their queues may be deleted
	}
	for tag := range c.subscriptions {
		c.group.Cancel(tag)
	}
	c.replies.add(reply{after: c.published, frame: last, last: true})
}

// close closes it now. When the client reads the last frame, its unsettled messages are back in their queues.
func (c *conn) close(last []byte) {
	if c.socket.Closing() {
		return
	}
	c.ending, c.transactions, c.txBytes = true, nil, 0
	c.socket.BeginClose(closeWait)
	if len(last) > 0 {
		c.session.Out.Send(last)
	}
	c.socket.EndOutput()
}

// Detach implements server.Handler.
func (c *conn) Detach() (heldBytes int64) {
	c.in.release()
	c.releaseBuffers()
	return int64(c.txBytes) + c.replies.heldBytes.Load()
}

// Blocked implements server.Handler. STOMP has no way to tell the client.
func (*conn) Blocked(string) {}

// Holds implements server.Outliver.
func (c *conn) Holds() bool { return c.holds }

// Gone implements server.Outliver. The client's messages return to their queues, so the ACKs that are still to be
// read or committed no longer count. They must not fail either, which would drop the SENDs behind them.
func (c *conn) Gone() {
	for tag := range c.subscriptions {
		c.group.Cancel(tag)
	}
	clear(c.subscriptions)
	for _, tx := range c.transactions {
		tx.settlements = nil
	}
	c.group.Recover()
	c.session.DeleteExclusive()
	c.gone, c.holds, c.ended = true, false, nil
}

// Shutdown implements server.Handler.
func (c *conn) Shutdown(why *amqp.Error) { c.close(fromEngine(why).appendFrame(nil)) }

// TimedOut implements delivery.Owner.
func (c *conn) TimedOut(why *amqp.Error) { c.socket.Post(func() { c.Shutdown(why) }) }

// Confirmed implements delivery.Owner.
func (c *conn) Confirmed(outcomes []engine.Outcome) (open bool) { return c.replies.confirmed(outcomes) }

// Returned implements delivery.Owner. The outcome says the same.
func (*conn) Returned(uint64, status.Result, queues.Message) {}

// Reply implements delivery.Owner. A STOMP client has no address for direct replies.
func (*conn) Reply(queues.Message) {}
