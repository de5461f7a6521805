// Package admin does what the management API and its jobs ask for with messages, queues and exchanges. It acts as the user
// who asks, in a hidden session of the engine, so all rules that hold for clients hold for it, too. It knows no protocol. Its
// errors are *amqp.Error, or those of a context.
//
// What must hold:
//
//   - A message that was taken is in its queue until it is settled, and goes back to its place otherwise.
//   - Giving back a message that nobody has seen counts as no delivery.
//   - Mover.Outcome is Accepted only if a queue has stored the copy durably.
//   - Nothing is published while an alarm is up.
//
// Any goroutine may use an Admin. A Mover belongs to one goroutine.
package admin
