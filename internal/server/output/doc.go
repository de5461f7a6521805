// Package output gathers the bytes that wait for a client, whatever its protocol, and decides who
// writes them: the connection's writer, its reader, or an event loop. It knows no frames and no sockets.
//
// Any goroutine may append, also with the lock of a queue held: appending never blocks. Only the
// connection's writer calls Next and Done, and only its reader BeginRead, Push, Waits and WaitRoom.
// Bytes leave in the order in which they were appended, and all of them count against the memory budget.
package output
