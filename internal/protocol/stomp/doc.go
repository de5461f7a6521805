// Package stomp speaks STOMP 1.0, 1.1 and 1.2 (https://stomp.github.io), with RabbitMQ's destinations, headers and
// error texts. A message is stored as one of AMQP 0-9-1, so both protocols share queues.
//
// What must hold:
//   - The RECEIPT of a SEND leaves only when the message is as safe as after a publisher confirm. A message that a
//     queue has refused, or whose queue does not exist, gets an ERROR instead. A topic or an exchange that nobody
//     listens to has done its job by dropping it.
//   - RECEIPTs and ERRORs leave in the order of the frames that they answer.
//   - A COMMIT stores all its messages in one step, and settles deliveries only after that has succeeded.
//   - Frames, headers, transactions and waiting answers have limits.
//
// A conn belongs to the goroutine that has its handler's turn (see package server). Only replies and the encoding side
// of a subscription are used by others.
package stomp
