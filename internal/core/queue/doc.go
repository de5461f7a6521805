// Package queue is the queue machine. It decides which messages are ready, which are out
// with a consumer, which consumer gets the next message, what expires, what exceeds a
// limit, and what must be dead-lettered.
//
// It is pure: no goroutines, locks, clock or I/O. The host calls it with the queue locked
// and passes in the time. The machine appends its results to an Output, which the host owns
// and reuses. These are facts, which must be logged, and effects: deliveries, dead letters,
// and body references to drop. The host carries them out.
//
// Invariants:
//   - A message is in exactly one state: ready, out, moving (being dead-lettered),
//     delayed or done. ReadyCount, UnackedCount, MovingCount and DelayedCount add up to
//     the messages that are not done.
//   - A Seq names one message of this queue for ever; it is never reused.
//   - Messages are delivered in the order of their Seq within a priority level, and a
//     returned message goes back to its original position. Across a change of
//     Settings.Layout, those with one value keep their order.
//   - Every body reference that entered through Enqueue leaves exactly once: in
//     Output.Released, in a page in Output.Cold, in a Delivery with Done set, or in a
//     Dead that the host finishes with FinishMove.
package queue
