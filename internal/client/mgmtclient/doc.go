// Package mgmtclient is a client of RabbitMQ's management HTTP API, as RabbitMQ and this
// broker serve it. The commands use it for what AMQP cannot list.
//
// Every request has a timeout and a limit on the size of its answer. Long lists are read
// page by page if the server supports pages. Errors say what to do: for refused
// connections, wrong passwords, missing permissions, and servers that are something else.
// An error never contains a password.
//
// Several goroutines may use a Client.
package mgmtclient
