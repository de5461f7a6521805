// Package topoplan plans, explains and checks the exchanges, queues and bindings that
// package reliable needs. It implements warren topology plan, apply and verify.
//
// Every declaration comes from package reliable, from the same functions that its clients
// declare with. This package adds no declarations. It describes them (Text, Definitions),
// works out the path of a retried message through them (Step), and compares them with the
// state of a broker, over AMQP (Survey) or from the lists of a management API (Compare).
//
// Nothing here has state between calls. One goroutine per connection calls Survey; the
// rest is pure.
package topoplan
