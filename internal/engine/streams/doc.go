// Package streams implements the queue type stream. A stream keeps its messages, in order and
// numbered, and every consumer reads them from the position that it chooses.
//
// A message first goes to the engine's log, as for any durable queue, and its publisher gets the
// confirm once the log is synced. Meanwhile the message gathers with others in a chunk in memory.
// The chunk is written to the stream's own files (package streamlog) when it is full, and at the
// latest with the next checkpoint. Only then may the log forget the message. So a start finds each
// message in the files or in the log. If a message is in both, the copy in the log is ignored.
//
// Consumers see a message only once it is durable, so that an offset never means another message
// after a crash. Consumers share the chunks that are read for them.
//
// Who calls it: a stream implements queues.Contents, which is called with the queue's lock held. A
// stream has up to three goroutines of its own. One follows the log for consumers, one writes full
// chunks and drops old segments, and one reads old chunks. They hold the queue's lock only for short
// moments.
package streams
