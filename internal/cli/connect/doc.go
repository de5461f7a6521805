// Package connect connects commands to a broker. It has the flags --url, --timeout and
// --tls-… (Target), an open connection with one channel (Client), and the flag --api for
// the broker's management API (API). Errors are one line and say what to do.
//
// Passwords are never printed: an address is shown without its password, and a URL that
// cannot be parsed is not shown at all. The package reads AMQP_URL and AMQP_PASSWORD.
//
// A command calls it from the goroutine that runs the command. Any goroutine may call
// Close of a Client, more than once if need be.
package connect
