package engine

import (
	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// Holder is a part of the broker that acts for a user, and may hold messages meanwhile. Its methods are as in Connection.
type Holder interface {
	Client() status.Client
	AppendUnacked(list []status.Unacked, q *queues.Queue, most int) []status.Unacked
}

// NewHiddenSession begins a session without a connection. It has the user's rights, but is not listed and counts towards no
// limit. Call EnterHidden afterwards.
func (e *Engine) NewHiddenSession(vhost string, user rights.User) (*Session, *amqp.Error) {
	return e.newSession(vhost, user, true)
}

// EnterHidden is Enter for a hidden session.
func (c *Session) EnterHidden(h Holder) { c.Enter(unconnected{h}) }

// unconnected is what a hidden session has in place of a connection: no output, no channels and no consumers.
type unconnected struct{ Holder }

func (u unconnected) Name() string                                  { return u.Client().Connection }
func (u unconnected) Status() status.Connection                     { return status.Connection{Client: u.Client()} }
func (unconnected) SumChannels(*status.VHost)                       {}
func (unconnected) Waits() (goOn func())                            { return func() {} }
func (unconnected) Credited(*queues.Worker)                         {}
func (unconnected) Revoke(*queues.Worker, func(*queues.Queue) bool) {}
func (unconnected) TimeOut(*queues.Worker, queue.Time) queue.Time   { return queue.Never }

func (unconnected) AppendChannels(list []status.ClientHandle[status.Channel]) []status.ClientHandle[status.Channel] {
	return list
}
