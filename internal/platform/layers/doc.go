// Package layers lets a connection with TLS or WebSocket be read and written like a socket: in batches, and
// without waiting. The libraries for these layers make a system call for each record, and block. So they get
// a Carrier in place of the socket. It reads a batch of records with one call, says "timeout" when they are used
// up, and gathers what is written.
//
// A layer has to go on where it was after a read has timed out, as crypto/tls does. It never sees a write that
// waits or is short, which crypto/tls would not survive. So it holds its locks only while it computes, and an
// event loop may call it.
//
// One goroutine at a time reads a Stack, and one writes it. Any goroutine may close it.
package layers
