package auth

import (
	"bytes"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// Mechanisms is the space-separated list offered in connection.start.
const Mechanisms = "PLAIN AMQPLAIN"

// SilentCloseDelay is how long RabbitMQ keeps a refused connection open before it closes
// the socket without an explanation. This slows down guessing.
const SilentCloseDelay = 3 * time.Second

// Failure describes a login that failed.
//
// The client gets to see the same as from RabbitMQ. A refusal is announced with
// connection.close, but only to a client that has the capability
// authentication_failure_close. Everything else (unknown mechanism, malformed response)
// only goes to the broker's log. If the client is told nothing, its socket is closed
// after SilentCloseDelay.
type Failure struct {
	Err       *amqp.Error // connection scope: 403, 502 or 503
	User      string      // the name the client gave, "" if it gave none
	Reason    string      // for the broker's log; never holds a password
	Announced bool        // may be sent to a client with authentication_failure_close
	// Delay is how long the answer has to be delayed to slow down guessing, at most
	// SilentCloseDelay.
	Delay time.Duration
	// Unread tells that the password was not checked; see Refusal.
	Unread bool
}

// Error implements error. The text is for the log.
func (f *Failure) Error() string {
	if f.Reason == "" {
		return f.Err.Error()
	}
	if f.User == "" {
		return f.Err.Error() + " (" + f.Reason + ")"
	}
	return f.Err.Error() + " (user '" + ForLog(f.User) + "': " + f.Reason + ")"
}

// ForLog shortens a user name for a log line about a failed login. Anybody can send long
// names as often as they like, and these would fill the disk.
func ForLog(name string) string {
	const most = 100
	if len(name) <= most {
		return name
	}
	return name[:most] + "..."
}

// Unwrap lets errors.As find the protocol error.
func (f *Failure) Unwrap() error { return f.Err }

// Authenticate checks the mechanism and response of connection.start-ok. It returns the
// user, or a Failure: 403 for wrong credentials or a user limited to loopback, 502 for a
// malformed response, 503 for an unknown mechanism. It does not keep response.
func (u *Users) Authenticate(mechanism string, response []byte, from From) (Identity, *Failure) {
	var name, password string
	var f *Failure
	if mechanism == "EXTERNAL" && from.External.Offered {
		return u.loginExternal(from)
	}
	switch mechanism {
	case "PLAIN":
		name, password, f = parsePlain(response)
	case "AMQPLAIN":
		name, password, f = parseAMQPlain(response)
	default:
		f = NoSuchMechanism(mechanism)
	}
	if f != nil {
		return Identity{}, f
	}
	who, r := u.Login(from, name, password)
	if r != nil {
		f := refused(mechanism, name, r.Reason)
		f.Delay, f.Unread = r.Delay, r.Unread
		return Identity{}, f
	}
	return who, nil
}

// NoSuchMechanism is the failure of a client that has chosen a mechanism which was not offered.
func NoSuchMechanism(mechanism string) *Failure {
	return &Failure{Err: amqp.ConnectionError(amqp.CommandInvalid, "unknown authentication mechanism '%s'", mechanism)}
}

func refused(mechanism, name, reason string) *Failure {
	return &Failure{
		Err: amqp.ConnectionError(amqp.AccessRefused,
			"Login was refused using authentication mechanism %s. For details see the broker logfile.", mechanism),
		User: name, Reason: reason, Announced: true,
	}
}

// malformed repeats no part of the response, which may contain a password.
func malformed(format string, args ...any) *Failure {
	return &Failure{Err: amqp.ConnectionError(amqp.SyntaxError, format, args...)}
}

// parsePlain reads NUL user NUL password. Like RabbitMQ, it rejects an authorization
// identity before the first NUL, and anything after the password.
func parsePlain(response []byte) (name, password string, f *Failure) {
	rest, ok := bytes.CutPrefix(response, []byte{0})
	if ok {
		user, pass, found := bytes.Cut(rest, []byte{0})
		if found && !bytes.Contains(pass, []byte{0}) {
			return string(user), string(pass), nil
		}
	}
	return "", "", malformed("PLAIN response of %d bytes invalid", len(response))
}
