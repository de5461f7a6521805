// Package ledger tests the broker's features in combination. It has only tests.
//
// A seed makes a history: queues and exchanges of every type with random arguments, policies that
// come and go, limits, alarms, a user with few permissions, jobs that move messages, restarts,
// crashes and an upgrade of the format. The broker runs inside a bubble of testing/synctest, on the
// strict file system in memory. The test uses only AMQP and the management API.
//
// After each step the test waits until the broker is idle, takes a census of all queues and
// counters, and audits the difference to the census before. What must hold:
//
//   - A confirmed message is acknowledged, in a queue, or dropped for a reason that the user asked
//     for and that a counter shows.
//   - No copy appears that no binding, dead-letter exchange or job explains, except after a crash.
//   - Messages are delivered in their order, per key and priority.
//   - Limits and permissions hold, whichever argument names a queue or an exchange.
//   - When the faults end, everything drains.
//
// The audit does not predict what the broker does. It asks whether some sequence of permitted events
// explains what the broker did.
//
// To run 5,000 seeds:
//
//	WARREN_LEDGER_FIRST=1 WARREN_LEDGER_SEEDS=5000 go test ./test/ledger -timeout 1h
//
// With -v and one seed, the test prints the history even if it passes.
package ledger
