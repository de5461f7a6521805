package broker

import (
	"context"
	"net"
	"net/http"
	"slices"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// operatorName is who acts without a login, in logs and events. RabbitMQ calls its command line tools so.
const operatorName = "rmq-cli"

// ForOperator returns the management API without a login: a request that has no Authorization header may do everything.
// It acts as user, with that user's permissions, if there is such an administrator. It is for the local socket of
// "warren serve". Never serve it on a network.
func ForOperator(b *Broker, user string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		b.management.begin()
		ctx := context.WithValue(r.Context(), http.LocalAddrContextKey, &net.UnixAddr{Net: "unix"}) // settings of ports do not apply
		if r.Header.Get("Authorization") == "" {
			who := auth.Identity{User: rights.User{Name: operatorName, Grants: everything{}}, Tags: []string{auth.Administrator}}
			if u, ok := b.engine.Catalog().User(user); ok && slices.Contains(u.Tags, auth.Administrator) {
				who = auth.Identity{User: rights.User{Name: user}, Tags: u.Tags}
			}
			ctx = httpapi.Trusted(ctx, who)
		}
		r = r.WithContext(ctx)
		r.Host, r.RemoteAddr = "localhost", "127.0.0.1:0"
		b.management.api.ServeHTTP(w, r)
	})
}
