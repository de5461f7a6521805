// Package engine is the broker without its sockets and its protocol. It has the virtual hosts with
// their topology, and the catalogue of users and policies. It routes publishes into queues and
// sends the confirms that answer them.
//
// Other packages do the rest. Package queues runs the queues, memory counts what clients hold, and
// durable looks after the data directory. Above the engine, the server implements a client's
// connection. The engine sees that only through the interfaces Connection and PublishSink.
//
// Who calls it: only a connection's reader goroutine calls the connection's Session and Publishers,
// unless a method says otherwise.
//
// Locks are taken in the order that ARCHITECTURE.md lists, never the reverse.
//
// The hot path runs to completion. The reader gathers the publishes and acks of one read by queue.
// Then Session.Flush takes each queue's lock once, applies the whole batch, and copies deliveries
// into the write queues of the consumers' connections.
package engine
