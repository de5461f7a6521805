// Package rights decides what a user may do in a virtual host. It compiles the
// permissions of a catalogue and checks them for a queue, an exchange or a routing key,
// with RabbitMQ's rules and error texts.
//
// A Book belongs to one catalogue. It compiles the rights of a user in a virtual host on
// first use, and all later callers share the result. After a change of the catalogue
// there is a new Book, which keeps the results that the change does not affect.
//
// The readers of connections call it, many at a time. Everything here is safe for
// concurrent use.
package rights
