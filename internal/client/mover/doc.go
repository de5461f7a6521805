// Package mover moves messages over AMQP 0-9-1: it publishes a copy, learns what has become of it, and only
// then lets the original go. A Target does the first two steps, for callers that hold the originals
// themselves. A Pipe does all three, for the messages of a queue.
//
// What must hold:
//
//   - A copy is Stored only if the broker has confirmed it and has not returned it.
//   - A refusal is back-pressure. A Pipe keeps what it holds, and tries again.
//   - On connections from Dial, a copy has every property and header of its original, with its type and value.
//     Only the order of the headers changes. Changes says what else a broker does not allow.
//
// The package imports nothing of the broker, so that the toolkit can use it. A Target or a Pipe belongs to one
// goroutine. A Progress may be read by any.
package mover
