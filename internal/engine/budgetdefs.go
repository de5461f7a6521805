package engine

import (
	"context"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// definitions is topology.Memory for all virtual hosts of an engine.
type definitions struct{ e *Engine }

// Admit implements topology.Memory. Definitions from the data directory are always admitted.
func (d definitions) Admit(bytes int64) *amqp.Error {
	b := &d.e.rt.Alarm.Budget
	if now := b.Definitions.Add(bytes); !d.e.rt.Restoring() && b.RefusesDefinitions(now) {
		b.Definitions.Add(-bytes)
		return amqp.ConnectionError(amqp.ResourceError, "queues, exchanges and bindings hold %d bytes of the broker's memory, which is too much", now)
	}
	return nil
}

// Release implements topology.Memory.
func (d definitions) Release(bytes int64) { d.e.rt.Alarm.Budget.Definitions.Add(-bytes) }

// AdmitConnection counts a connection, unless there is no memory for it. Each that is
// admitted has to be given back with DismissConnection.
func (e *Engine) AdmitConnection(withTLS bool) bool { return e.rt.Alarm.Budget.Admit(withTLS) }

// DismissConnection gives back a connection that AdmitConnection has counted.
func (e *Engine) DismissConnection(withTLS bool) { e.rt.Alarm.Dismiss(withTLS) }

// HoldForShovels counts the memory of messages that shovels move; see memory.Alarm.HoldForShovels.
func (e *Engine) HoldForShovels(bytes int64) { e.rt.Alarm.HoldForShovels(bytes) }

// HoldMemory counts the memory of a request to the management API; see memory.Alarm.Hold.
func (e *Engine) HoldMemory(ctx context.Context, bytes int64) (release func(), ok bool) {
	return e.rt.Alarm.Hold(ctx, bytes)
}
