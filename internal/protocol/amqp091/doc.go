// Package amqp091 speaks AMQP 0-9-1 to the clients of package server. It runs the handshake, parses
// incoming frames in place, and hands them to their channels. Only a connection's reader calls it.
//
// Errors are AMQP errors (amqp.Error). One file, failure.go, decides what an error closes
// and how.
package amqp091
