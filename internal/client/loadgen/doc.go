// Package loadgen puts load on an AMQP 0-9-1 broker and measures rates, latencies,
// stalls, the processor time of both sides, and the broker's memory.
//
// Client is a connection that costs next to nothing: it builds frames once, scans
// incoming data in place, and allocates nothing per message. Run drives any number of
// clients as publishers and consumers. Churn and Idle load a broker with connections
// instead of messages.
//
// A publisher writes in one of two ways. One write per publish and per ack is what common
// clients do, and shows the performance that programs will see. Batched, with prebuilt
// frames and up to 64 KiB in one write, the client costs so little that the result shows
// the broker.
//
// Latency counts from the moment at which a message was due. With a rate, that is the
// time in the schedule, even if the publisher was late: a broker that stops for a second
// does not hide the messages that would have come in that second. Without a rate, it is
// the moment before the write.
//
// What must hold: a publish is registered as unconfirmed before it is written. A slot of
// the register is reused only after its confirm has arrived. Everything that was declared
// is deleted in the end, and nothing that existed before is deleted.
//
// Each publisher has one goroutine that writes and one that reads; each consumer has one
// goroutine for both. On Linux, if the broker is said to have OwnThreads, a lone
// publisher has a single goroutine (drive), and its plain TCP connection uses a socket
// that the Go runtime does not know. The same holds for a lone consumer that does not
// poll. The reason is the cost of the runtime (scheduler, poller and watchdog), which is
// half of the load generator's own cost as soon as a publisher waits for confirms. Both
// ways share the code that writes and that handles what arrives; they differ in which
// goroutine waits, and how.
//
// Several connections always have goroutines, which take turns as separate clients do. A
// single thread for all of them would read for all and then write for all, and so send
// the broker batches that separate clients do not produce. A broker that profits from
// batches would look faster than it is.
//
// In both cases the goroutines share only counters with the goroutine that called Run,
// which samples them.
package loadgen
