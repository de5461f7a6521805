// Package delivery hands messages to the clients of any protocol. It has what the protocols share: credit,
// deliveries that are not settled, their timeouts, revoked rights, and the status of connections. A protocol
// adds an Encoder. Subscription is the only queues.Consumer, so consumers of all protocols can share a queue.
//
// Only the connection's reader calls its Session and its Groups, unless a method says otherwise. Whoever
// writes the output calls Session.Refill. The engine calls back with deliveries from any goroutine. The state
// that these calls need is guarded by the lock of the output, which is called the write queue here.
package delivery
