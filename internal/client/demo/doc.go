// Package demo teaches reliable messaging live, against any AMQP 0-9-1 broker. It shows
// routing, confirmed publishing, acknowledgements and prefetch, a consumer that dies,
// dead letters, retries with growing delays, and duplicates.
//
// Its programs use package reliable as a user's programs would: its publishers,
// consumers, retries, dead letters, record of handled messages, and reconnects. The
// official client (amqp091-go) declares the topology and inspects it from outside. The
// package never imports the broker, which is only a URL and, optionally, a dial function.
// So the same lesson runs on the embedded broker and on a RabbitMQ cluster.
//
// # Invariants
//
//   - Every number that is shown was counted: a publish when it is sent, a confirm
//     when its receipt says so, a delivery when a handler gets it, classified only by
//     what the message itself carries (redelivered flag, attempt). After each step the
//     numbers must balance (see balances in counts.go) and the step's queues must be
//     empty. Any difference is a [Mismatch] and makes [Run] return an error.
//   - Every name begins with a random prefix of the run, including the names of the
//     delay network ([reliable.Config.Namespace]). A name is registered for deletion
//     before it is declared, and deleted over a fresh connection however the run ends.
//     If even that is impossible (kill -9), the queues expire by themselves, and the
//     exchanges go with them because they are auto-delete. To make this possible, the
//     lesson declares what its programs need, and the programs are Passive.
//   - No check depends on how fast the machine is. A measured time has only a lower
//     bound. If one event must come after another, the lesson waits for the first. The
//     broker's own headers show in which delay queue a message has waited.
//   - Nothing waits without a deadline: connecting, each step, and the clean-up are
//     bounded. At a deadline the connections are cut, which makes every pending call
//     of the client return.
//
// # Goroutines
//
// Run and the steps use the caller's goroutine. Handlers run on the goroutines of package
// reliable. Each hands its message to the step and waits for its decision, so that a
// message counts as held when it arrives, not when the step looks at it. The
// back-pressure step adds one worker per consumer. All goroutines have ended when Run
// returns. The counts (ledger), the output (narrator), and the state of a program's
// dialer and of a consumer are shared, each behind its own lock.
package demo
