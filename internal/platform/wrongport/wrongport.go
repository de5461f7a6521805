// Package wrongport finds out what listens on a port that did not answer AMQP: an HTTP
// server, a TLS listener, or AMQP where TLS was expected. Most such ports answer nothing
// at all, and without this check the user would only see a time-out.
package wrongport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"
)

const (
	// probeTime limits how long a probe takes, including connecting.
	probeTime = 2 * time.Second
	// answerBytes is how much of an answer is examined.
	answerBytes = 512

	isHTTP  = "an HTTP server listens there, such as the management API; AMQP usually is on port 5672"
	isTLS   = "the port requires TLS; use an amqps:// URL"
	isPlain = "the port speaks AMQP without TLS; use an amqp:// URL"
	noTLS   = "the port does not speak TLS"
)

// Error is the error of a failed connection, with a hint.
type Error struct {
	Err  error
	Hint string // not empty
}

func (e *Error) Error() string { return e.Err.Error() + ": " + e.Hint }
func (e *Error) Unwrap() error { return e.Err }

// Hint explains why a connection failed with err before the server had sent any AMQP, or
// returns "" if it found nothing. For a connection without TLS, it connects once more
// with dial and sends an HTTP request. It takes at most two seconds.
func Hint(ctx context.Context, withTLS bool, err error, dial func(context.Context) (net.Conn, error)) string {
	var record tls.RecordHeaderError
	switch {
	case errors.As(err, &record):
		switch speaks(record.RecordHeader[:]) {
		case isHTTP:
			return isHTTP
		case isPlain:
			return isPlain
		}
		return noTLS
	case withTLS:
		return ""
	}
	answer := ask(ctx, dial)
	if found := speaks(answer); found != isPlain { // this is what the client expected, so something else is wrong
		return found
	}
	return ""
}

// speaks recognizes a protocol from the beginning of an answer.
func speaks(answer []byte) string {
	switch {
	case bytes.Contains(answer, []byte("HTTPS server")): // Go's answer, without TLS, to a request without TLS
		return isTLS
	case bytes.HasPrefix(answer, []byte("HTTP/")):
		return isHTTP
	case bytes.HasPrefix(answer, []byte("AMQP")):
		return isPlain
	case len(answer) > 1 && answer[0] == 0x15 && answer[1] == 0x03: // a TLS alert
		return isTLS
	}
	return ""
}

// ask sends an HTTP request and returns the beginning of the answer, or nil if there is
// none. An AMQP server answers the first eight bytes with its own header.
func ask(ctx context.Context, dial func(context.Context) (net.Conn, error)) []byte {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	nc, err := dial(ctx)
	if err != nil {
		return nil
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	if _, err := nc.Write([]byte("GET / HTTP/1.0\r\n\r\n")); err != nil {
		return nil
	}
	answer := make([]byte, answerBytes)
	n := 0
	for n < len(answer) {
		k, err := nc.Read(answer[n:])
		if n += k; err != nil {
			break
		}
		if found := speaks(answer[:n]); found == isPlain || found == isTLS {
			break
		}
	}
	return answer[:n]
}
