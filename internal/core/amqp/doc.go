// Package amqp contains the values of AMQP 0-9-1 that have a meaning without a connection:
// protocol errors, field tables and message properties. It also encodes and decodes tables
// and properties. Frames and methods are in internal/core/wire.
//
// The core, the store and the engine use these values and know nothing of frames. So
// another protocol can be added next to 0-9-1, and convert its values at its own edge.
//
// The package is pure: no goroutines, locks, clock or I/O. Parsers take a slice, and its
// length limits how much they allocate. The result of ScanProps aliases its input;
// everything else is copied.
//
// Sources: AMQP 0-9-1 specification, sections 1.2 (reply codes), 1.8.1 (properties) and
// 4.2.5 (values), and RabbitMQ's errata for table types
// (https://www.rabbitmq.com/amqp-0-9-1-errata.html).
package amqp
