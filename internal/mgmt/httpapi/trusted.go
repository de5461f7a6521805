package httpapi

import (
	"context"

	"github.com/warrenmq/warren/internal/auth"
)

type trustedKey struct{}

// Trusted returns the context for a request whose sender the operating system has vouched for. It needs no login. who has
// to be an administrator.
func Trusted(ctx context.Context, who auth.Identity) context.Context {
	return context.WithValue(ctx, trustedKey{}, who)
}

// identify finds out who the caller is, and checks that it has the access.
func (q *Request) identify(need Access) error {
	who, trusted := q.HTTP.Context().Value(trustedKey{}).(auth.Identity)
	if !trusted {
		return q.authorize(need)
	}
	q.Caller = Caller{Identity: who, Address: "local socket", users: q.router.Users}
	return nil
}
