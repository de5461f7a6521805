// Package store keeps messages, and the log position that confirms wait for.
//
// Log is where the engine appends everything that must survive. Disk is the log of a broker with a
// data directory. It writes records to a seglog.Log: publishes, what happened to the messages, and
// definitions of queues, exchanges and bindings. A checkpoint holds the queues' indexes, so that a
// start reads only the end of the log. docs/internals/format/store.md describes the formats. MemoryLog is the
// log of a broker without a data directory; every position in it is durable at once.
//
// Arena holds the messages that are in no log, in chunks that count their references. With scratch
// files (Arena.SpillTo), chunks beyond a memory budget are on the disk until somebody reads them. A
// Ref names a message in an Arena or in the log. The log's blocks in memory serve as the cache of
// bodies.
//
// Arena and the logs are safe for concurrent use. These block on the disk: all loads, the waits, Commit
// with here set, Relieve, blobs, page files, checkpoints, Drop, Roll, the reserve and Close. Everything
// else may be called with a queue locked.
//
// Inspection reads a directory in any state, without changing it. warren check, dump and salvage use
// it. It belongs to one goroutine.
package store
