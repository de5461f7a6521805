// Package channel implements the broker's side of an AMQP 0-9-1 connection: its channels, its
// consumers with their credit, and the write queue that gathers output for the client. It knows
// nothing about sockets, and about queues only what package engine offers.
//
// Who calls it: only the connection's reader goroutine calls its Conn and its Channels, unless a
// method says otherwise. The connection's writer goroutine calls WriteQueue.Next, WriteQueue.Done
// and Conn.Refill. The engine calls back with deliveries and confirms from any goroutine. The state
// that these calls need is guarded by the write queue's lock.
package channel
