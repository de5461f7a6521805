// Package streamlog stores the messages of one stream. A stream is an append-only sequence
// whose messages are numbered from 0. Its oldest part can be dropped.
//
// Messages are gathered in a Chunk, which is written and read as a whole. Chunks follow
// each other in segments. A segment is a file, or memory in a broker without a data
// directory. docs/internals/format/streams.md describes the format.
//
// Invariants:
//   - A chunk never changes after it has been written, so any number of readers can
//     share it.
//   - When Write returns without an error, its chunks are durable. After a crash, Open
//     finds a chunk either complete or cuts it off.
//   - Memory does not grow with the stream: a Log knows its segments, and the chunks
//     only of those few that are being read.
//
// A Log is safe for concurrent use, except for Write and Trim: only one goroutine at a time
// may call them. A Chunk that is being filled belongs to its owner.
package streamlog
