// Package wire is the AMQP 0-9-1 codec: it encodes and decodes frames, methods and
// contents. The values in them (field tables, properties, protocol errors) are those of
// internal/core/amqp.
//
// The package only handles bytes. Nothing in it blocks, starts a goroutine, reads a clock
// or touches a socket. Every parser takes a slice and returns how much of it it used. The
// results may alias the input, so callers must copy them if they keep them longer than the
// buffer.
//
// gen.go generates the method structs and their codecs in methods_gen.go from the project's
// own table (methods.txt).
//
// Sources: AMQP 0-9-1 specification, section 4.2 (wire format), and RabbitMQ's errata for
// field-table types (https://www.rabbitmq.com/amqp-0-9-1-errata.html).
package wire
