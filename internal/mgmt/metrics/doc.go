// Package metrics exports the broker's metrics to Prometheus, under the names and labels
// of RabbitMQ's plugin, so that dashboards and alerts made for RabbitMQ work. The names
// of metrics that only this broker has begin with warren_.
//
// There are three pages, as in RabbitMQ: totals for the whole broker, the same for each
// queue, connection and channel, and selected families of one virtual host. All values
// are read at the time of the request. Nothing is registered and nothing runs between
// requests, so this package need not be told when queues come and go. It writes the text
// itself, because a client library would allocate several objects for each of the 200,000
// samples of 10,000 queues.
//
// An Exporter never changes and is safe for concurrent use.
package metrics
