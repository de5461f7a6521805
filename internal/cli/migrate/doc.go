// Package migrate has the command that moves definitions and messages from one broker to
// another: from RabbitMQ to WarrenMQ, back, or between two brokers of the same kind.
// It checks the two brokers, counts what the source holds, and reports; it never says that nothing is left unless a count
// shows that. Package internal/client/migrate moves the messages of a queue.
//
// The command runs on the goroutine that calls cli.Run. It moves several queues at a
// time, each on its own goroutine.
package migrate
