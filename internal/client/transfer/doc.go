// Package transfer runs the shovels that the parameters of a broker define. Each is a mover.Pipe, with the
// connections, declarations and status around it.
//
// A message is acknowledged at the source only after the target has stored it, unless the ack mode is no-ack. So
// a connection that is lost in between loses no message, but may leave one on both brokers. While the target
// fails, a shovel stays connected to its source.
//
// A Manager has a goroutine of its own and one for each shovel; its methods are safe for concurrent use.
package transfer
