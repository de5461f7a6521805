package auth

import (
	"context"
	"crypto/subtle"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
)

// Identity is a user who has logged in.
type Identity struct {
	rights.User
	Tags []string // what the user may do in the management API
	// Token: the user logged in with a token, and may send another one later (Renew).
	Token bool
	// Expires is when the login ends. The zero value means never.
	Expires time.Time
}

// Attempt is a login attempt as a Source sees it.
type Attempt struct {
	Name, Password string
	// NoPassword: the client has proved its identity in another way.
	NoPassword bool
	Peer       string // the client's IP address, "" if it has none
}

// Source knows users that are not in the catalogue: the issuer of tokens, or an HTTP
// server. Its methods are safe for concurrent use. They may wait for an answer, but not
// for ever.
type Source interface {
	// Login checks the attempt and returns the user. The error is for the log and holds
	// no secret.
	Login(ctx context.Context, a Attempt) (Identity, error)
	// Authorize returns the permissions of a user whom another backend has logged in.
	Authorize(ctx context.Context, who Identity, a Attempt) (rights.Grants, error)
	// Recognizes reports whether a password is a credential that nobody can guess, such as
	// a signed token. Such a password is checked at once, however many wrong ones came
	// before.
	Recognizes(password string) bool
	// Close closes the connections that the Source keeps open.
	Close()
}

// ErrUnavailable is wrapped by the errors of a Source that got no answer. The password
// then does not count as wrong.
var ErrUnavailable = errors.New("no answer")

// Backend is one of several backends that are asked in turn until one logs the user in. A
// nil Source stands for the catalogue.
type Backend struct {
	Login  Source // says who the user is
	Rights Source // says what the user may do; nil: the catalogue
}

// MaxNameBytes limits the names of users from other backends. The catalogue has the same
// limit.
const MaxNameBytes = 255

// SetBackends replaces the catalogue as the only backend. Call it before the first login.
func (u *Users) SetBackends(all ...Backend) { u.backends = all }

// Admit lets a part of this program log in with a password that nobody can guess, whatever the backends say.
// Call it before the first login.
func (u *Users) Admit(password string, who Identity) {
	u.admitted = func(given string) (Identity, bool) {
		return who, subtle.ConstantTimeCompare([]byte(given), []byte(password)) == 1
	}
}

// ActAs is for those whom Admit lets in: with this prefix before the name of a user, they get that user's
// rights instead of their own.
const ActAs = "as:"

func (u *Users) actAs(from From, admitted Identity, name string) (Identity, *Refusal) {
	name, other := strings.CutPrefix(name, ActAs)
	if !other {
		return admitted, nil
	}
	who, _, err := u.ask(from, Attempt{Name: name, NoPassword: true, Peer: from.peer()}, func(Backend) bool { return true })
	if err != nil {
		return Identity{}, &Refusal{Reason: oneLine(err)}
	}
	return who, nil
}

// Close closes the backends.
func (u *Users) Close() {
	for _, b := range u.backends {
		for _, s := range []Source{b.Login, b.Rights} {
			if s != nil {
				s.Close()
			}
		}
	}
}

// ask asks the backends that fit, in order. The error is for the log. checked tells
// whether one of them has looked at the password and found it wrong.
func (u *Users) ask(from From, a Attempt, fits func(Backend) bool) (who Identity, checked bool, err error) {
	backends := u.backends
	if len(backends) == 0 {
		backends = []Backend{{}}
	}
	var errs []error
	for _, b := range backends {
		if !fits(b) {
			continue
		}
		who, err := u.askOne(from, a, b)
		if err == nil {
			return who, true, nil
		}
		checked = checked || !errors.Is(err, ErrUnavailable)
		errs = append(errs, err)
	}
	if errs == nil {
		errs = append(errs, errors.New("no backend takes passwords"))
	}
	return Identity{}, checked, errors.Join(errs...)
}

func (u *Users) askOne(from From, a Attempt, b Backend) (who Identity, err error) {
	ctx := context.Background() // a Source has its own time-outs
	if b.Login != nil {
		who, err = b.Login.Login(ctx, a)
	} else {
		who, err = u.verify(a)
	}
	if err != nil {
		return who, err
	}
	if who.Name == "" || len(who.Name) > MaxNameBytes {
		return who, errors.New("the user's name is empty or too long")
	}
	if !from.Loopback && (u.loopbackOnly(who.Name) || b.Login != nil && u.likeLoopbackOnly(who.Name)) {
		return who, errors.New(onlyLoopback)
	}
	switch {
	case b.Rights == nil:
		user, known := u.catalog().User(who.Name)
		if !known {
			return who, errors.New("there is no such user, who would have permissions")
		}
		who.Grants, who.Tags = nil, append([]string{}, user.Tags...)
	case b.Rights != b.Login:
		who.Grants, err = b.Rights.Authorize(ctx, who, a)
	}
	return who, err
}

// verify checks a password against the catalogue. An unknown user takes as much work as a
// known one, so that response times do not reveal which names exist.
func (u *Users) verify(a Attempt) (Identity, error) {
	user, known := u.catalog().User(a.Name)
	if a.NoPassword {
		if !known {
			return Identity{}, errors.New("there is no such user")
		}
	} else if matches := Matches(user, a.Password); !known || !matches {
		return Identity{}, errors.New("invalid credentials")
	}
	return Identity{User: rights.User{Name: a.Name}, Tags: append([]string{}, user.Tags...)}, nil
}

// recognizes reports whether the password is of a kind that this backend accepts and nobody
// can guess.
func (b Backend) recognizes(password string) bool {
	return b.Login != nil && b.Login.Recognizes(password)
}

// token logs the user in if the password is a token.
func (u *Users) token(from From, a Attempt) (who Identity, isToken bool, err error) {
	if !slices.ContainsFunc(u.backends, func(b Backend) bool { return b.recognizes(a.Password) }) {
		return who, false, nil
	}
	who, _, err = u.ask(from, a, func(b Backend) bool { return b.recognizes(a.Password) })
	return who, true, err
}

// Renew checks a new token for a user who has logged in with an earlier one. It must be
// for the same user.
func (u *Users) Renew(from From, who Identity, token string) (Identity, error) {
	next, isToken, err := u.token(from, Attempt{Password: token, Peer: from.peer()})
	switch {
	case !isToken:
		return next, errors.New("this is not a token")
	case err == nil && next.Name != who.Name:
		return next, errors.New("not allowed to change username on refreshed token")
	}
	return next, err
}
