// Package browse shows the messages in a queue, and leaves those in the queue that the caller does
// not remove.
//
// AMQP has no way to look at a queue. So the package consumes the messages without acknowledging
// them, and gives them back at the end. What must hold: a consumer has at most scanBatch messages
// at a time. A walk ends even if others keep publishing. Messages are given back in their order, if
// the server allows that. A queue that deletes itself after its last consumer gets none.
//
// Queue runs in the caller's goroutine and calls the visitor there. Call Message.Ack in that
// goroutine, too.
package browse
