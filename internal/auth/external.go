package auth

import (
	"slices"
	"strings"
)

// MechanismsWithTLS is Mechanisms for clients that may log in with a certificate.
const MechanismsWithTLS = Mechanisms + " EXTERNAL"

// External is the identity that a client's certificate gives it (SASL EXTERNAL).
type External struct {
	Offered bool   // the client may log in with a certificate
	User    string // the user that the certificate names, "" for none
	Reason  string // for the broker's log: why it names no user
}

// loginExternal logs in the user that a verified certificate names. Nobody can guess a
// certificate, so failures cause no delays.
func (u *Users) loginExternal(from From) (Identity, *Failure) {
	count := &u.attempts[from.Protocol]
	reason, name := from.External.Reason, from.External.User
	if reason == "" {
		who, _, err := u.ask(from, Attempt{Name: name, NoPassword: true, Peer: from.peer()}, func(Backend) bool { return true })
		if err == nil {
			count.succeeded.Add(1)
			return who, nil
		}
		reason = oneLine(err)
	}
	count.failed.Add(1)
	return Identity{}, refused("EXTERNAL", name, reason)
}

func (u *Users) loopbackOnly(name string) bool {
	u.mu.RLock()
	defer u.mu.RUnlock()
	return slices.Contains(u.loopback, name)
}

// likeLoopbackOnly is loopbackOnly for names from another backend. Directories and databases ignore case and extra
// spaces, so another spelling may be the same user.
func (u *Users) likeLoopbackOnly(name string) bool {
	plain := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	u.mu.RLock()
	defer u.mu.RUnlock()
	return slices.ContainsFunc(u.loopback, func(limited string) bool { return strings.EqualFold(plain(limited), plain(name)) })
}

const onlyLoopback = "this user can only connect from a loopback address"

// Remote returns the names of the users who may log in from other machines. guessable are
// those among them whose password is their own name or guest, which attackers try first.
func (u *Users) Remote() (names, guessable []string) {
	c := u.catalog()
	for _, name := range c.UserNames() {
		if u.loopbackOnly(name) {
			continue
		}
		names = append(names, name)
		if user, ok := c.User(name); ok && (Matches(user, name) || Matches(user, GuestName)) {
			guessable = append(guessable, name)
		}
	}
	return names, guessable
}
