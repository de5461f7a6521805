// Package samebroker finds out whether an AMQP address and the address of a management API lead to one broker.
// Names and ports do not tell: brokers on one host have the same name, and containers map ports. So it makes something
// over AMQP that nobody else has, a connection or an exclusive queue, and looks for that in the API. Nothing of it remains.
//
// Any goroutine may call it.
package samebroker
