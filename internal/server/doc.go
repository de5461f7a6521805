// Package server is what all protocols share between a socket and the engine: listeners, admission and
// limits, the PROXY protocol, TLS, logins, event loops, heartbeats, and the list of connections. One Server
// serves all protocols. A protocol implements Protocol and Handler, and knows no sockets.
//
// A connection has two goroutines. The reader runs the handshake, and then reads whatever has arrived, lets
// the Handler take every complete frame, and flushes the engine. The writer waits for output and writes all
// of it in one call. On Linux, event loops can take over the part of the reader once the handshake is done,
// and most of the writer's; see loops_linux.go. Either way, one goroutine at a time is the reader.
//
// A panic while the client's bytes are decoded ends only that connection; see guard.go.
package server
