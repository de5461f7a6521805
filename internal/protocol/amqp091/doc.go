// Package amqp091 speaks AMQP 0-9-1 to clients. It accepts connections, runs the
// handshake, parses incoming frames, hands them to the engine, and writes the engine's
// output.
//
// A connection has two goroutines. The reader owns the connection's state, its
// connection.Conn and its channels. It reads whatever has arrived, handles every complete
// frame, and then flushes the engine. The writer waits for output and writes all of it in
// one call. A timer per connection sends heartbeats and detects a silent client.
//
// On Linux, event loops can take over the part of the reader for connections without TLS
// once their handshake is done; see loops_linux.go.
//
// Errors are AMQP errors (amqp.Error). One file, failure.go, decides what an error closes
// and how.
package amqp091
