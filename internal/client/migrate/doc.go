// Package migrate moves the messages of a queue to the queue of the same name on another broker, over AMQP 0-9-1.
// Package mover does the moving, and removes a message only when its copy is stored. This package decides which way a copy
// takes, so that its consumer sees the exchange and routing key that it had, and how many copies the target has room for.
//
// For each queue, one goroutine calls Queue.Move. Routes may be shared once it is filled.
package migrate
