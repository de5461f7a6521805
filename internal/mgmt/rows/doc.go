// Package rows has what a management API says about a broker, as Go values: overview,
// queues, exchanges, bindings, consumers, channels. Package mgmtclient reads them from a
// server, and the broker itself fills them in for its own checks.
//
// The values are plain data. Whoever has one may use it from any goroutine.
package rows
