// Package uiproxy serves the web page for a RabbitMQ that runs elsewhere.
//
// A person logs in with a user of that RabbitMQ. The proxy forwards the page's requests
// to RabbitMQ's management API with that login. RabbitMQ's API cannot show messages or
// run jobs; for these the proxy uses package desk, as the broker itself does, over AMQP
// connections of the same user. So RabbitMQ alone decides who may do what.
//
// AMQP cannot show a message without taking it. So the proxy holds the messages that
// somebody looks at: they stay unacknowledged on one of its channels and are returned
// once nobody has looked at them for a minute, or when a job has ended. The proxy refuses
// queues in which that would drop or delay them. A job publishes copies with package mover,
// and acknowledges an original only when its copy is stored. If this program or RabbitMQ is
// killed, RabbitMQ requeues the messages that were held; at most one batch of a job then
// exists twice.
//
//	server.go   requests, logins, forwarding to RabbitMQ
//	account.go  one user: connections, and the answers for desk.Broker
//	guard.go    what is refused: dry runs, two brokers, queues that a look would harm
//	hold.go     the messages that are held of one queue
//	release.go  how they return to the queue
//	mover.go    desk.Mover: how jobs take, publish and acknowledge
//	room.go     how many copies a target takes without dropping others
//	doctor.go   the findings of warren doctor
//	convert.go  conversion between the types of the AMQP client and ours
//
// Handlers are safe for concurrent use. Close returns all held messages.
package uiproxy
