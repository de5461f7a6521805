package auth

import (
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"
)

// From says where and when somebody tries to log in.
type From struct {
	// Protocol says which count of attempts this one belongs to.
	Protocol Protocol
	// Peer is the address of the client. The zero value means a connection inside the
	// process.
	Peer netip.Addr
	// Loopback reports whether the client is on this machine.
	Loopback bool
	Now      time.Time
	// External is the client's certificate, for Authenticate.
	External External
}

// Protocol is a protocol for which logins are counted.
type Protocol int

// The protocols.
const (
	AMQP Protocol = iota
	HTTP
	STOMP
	protocols
)

// String returns RabbitMQ's name for the protocol.
func (p Protocol) String() string { return [protocols]string{"amqp091", "http", "stomp"}[p] }

// ReportedProtocols returns the protocols whose attempts are shown: HTTP and AMQP, and any other that has some.
func ReportedProtocols(attempts func(Protocol) Attempts) []Protocol {
	list := []Protocol{HTTP, AMQP}
	for p := STOMP; p < protocols; p++ {
		if attempts(p) != (Attempts{}) {
			list = append(list, p)
		}
	}
	return list
}

// Refusal says why a login failed.
type Refusal struct {
	// Reason is for the broker's log.
	Reason string
	// Delay is how long the answer has to be delayed, at most 3 s.
	Delay time.Duration
	// Unread tells that the password was not checked, because there were too many wrong
	// ones for this user from this address. RetryAfter is the minimum time until one is
	// checked again.
	Unread     bool
	RetryAfter time.Duration
}

// Login checks a name and a password. They are right if it returns no Refusal. A wrong
// password slows down further attempts for that name from that address, and for nobody
// else: see throttle. Login may wait for a Backend.
func (u *Users) Login(from From, name, password string) (Identity, *Refusal) {
	if u.admitted != nil {
		if who, ok := u.admitted(password); ok {
			return u.actAs(from, who, name)
		}
	}
	count := &u.attempts[from.Protocol]
	a := Attempt{Name: name, Password: password, Peer: from.peer()}
	who, isToken, tokenErr := u.token(from, a)
	if isToken && tokenErr == nil {
		count.succeeded.Add(1)
		return who, nil
	}
	now := from.Now.UnixNano()
	caller := u.throttle.caller(from.Peer, name)
	login := u.throttle.login(caller, password)
	if wait, ok := u.throttle.admits(now, caller, login); !ok {
		count.failed.Add(1)
		return Identity{}, &Refusal{Unread: true, Delay: maxWrongDelay, RetryAfter: wait,
			Reason: fmt.Sprintf("more than %d wrong passwords for this user from this address; this one was not looked at", wrongBurst)}
	}
	who, checked, err := u.ask(from, a, func(b Backend) bool { return !b.recognizes(password) })
	if err == nil {
		u.throttle.succeeded(login)
		count.succeeded.Add(1)
		return who, nil
	}
	count.failed.Add(1)
	r := &Refusal{Reason: oneLine(err)}
	if isToken {
		r.Reason = oneLine(tokenErr)
	}
	if checked {
		r.Delay = u.throttle.failed(now, caller)
	}
	return Identity{}, r
}

// oneLine turns an error into a reason of one line.
func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// peer is the address in the form that a Source gets.
func (f *From) peer() string {
	if !f.Peer.IsValid() {
		return ""
	}
	return f.Peer.Unmap().WithZone("").String()
}

// Attempts is how many logins with a protocol have succeeded and failed since the start
// or the last ResetAttempts.
type Attempts struct{ Succeeded, Failed uint64 }

// Attempts returns how many logins there were.
func (u *Users) Attempts(p Protocol) Attempts {
	return Attempts{u.attempts[p].succeeded.Load(), u.attempts[p].failed.Load()}
}

// ResetAttempts sets the counts of all protocols to zero.
func (u *Users) ResetAttempts() {
	for i := range u.attempts {
		u.attempts[i].succeeded.Store(0)
		u.attempts[i].failed.Store(0)
	}
}

type attempts struct{ succeeded, failed atomic.Uint64 }
