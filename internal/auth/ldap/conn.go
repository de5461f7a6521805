package ldap

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"

	goldap "github.com/go-ldap/ldap/v3"
)

const (
	anyEntry     = "(objectClass=*)"
	noAttributes = "1.1" // RFC 4511, 4.5.1.8
)

// conn is a connection to one server.
type conn struct {
	ldap   *goldap.Conn
	socket *meteredConn
	server int         // its index in Config.Servers
	expiry *time.Timer // runs while it is idle
}

// close closes the socket first, so that it does not wait for the server.
func (c *conn) close() {
	c.socket.Close()
	c.ldap.Close()
}

// within ends work when ctx ends. After an error the connection is of no more use.
func (c *conn) within(ctx context.Context, work func() error) (err error) {
	c.socket.readBytes.Store(0)
	stop := context.AfterFunc(ctx, func() { c.socket.Close() })
	defer func() {
		// The library indexes into answers without checking their shape.
		if recover() != nil {
			err = errors.New("the answer is malformed")
		}
		if !stop() {
			err = ctx.Err()
		}
	}()
	return work()
}

// bindUser returns a refusal if the directory does not accept the user.
func (c *conn) bindUser(name, password string) error {
	err := c.ldap.Bind(name, password)
	if goldap.IsErrorAnyOf(err, goldap.LDAPResultInvalidCredentials, goldap.LDAPResultInvalidDNSyntax, goldap.LDAPResultNoSuchObject,
		goldap.LDAPResultInappropriateAuthentication, goldap.LDAPResultConstraintViolation, goldap.LDAPResultUnwillingToPerform) {
		return refusal(fmt.Sprintf("refused by LDAP: %.200q", err))
	}
	return err
}

// bindBroker binds as the configuration says. A failure is not the user's fault.
func (c *conn) bindBroker(as Bind) (err error) {
	if as.Anonymous {
		err = c.ldap.UnauthenticatedBind("")
	} else {
		err = c.ldap.Bind(as.DN, as.Password)
	}
	if err != nil {
		return fmt.Errorf("the broker's own bind as %q: %w", as.DN, err)
	}
	return nil
}

// search returns errUndecided if base is not there. It follows no referrals: a password is only
// for the servers that the configuration names.
func (c *conn) search(base string, scope int, filter, attribute string) ([]*goldap.Entry, error) {
	found, err := c.ldap.Search(&goldap.SearchRequest{
		BaseDN: base, Scope: scope, DerefAliases: goldap.DerefAlways, Filter: filter, Attributes: []string{attribute},
	})
	if goldap.IsErrorAnyOf(err, goldap.LDAPResultNoSuchObject, goldap.LDAPResultInvalidDNSyntax) {
		return nil, errUndecided
	}
	if err != nil {
		return nil, err
	}
	return found.Entries, nil
}

func equality(attribute, value string) string {
	return "(" + attribute + "=" + goldap.EscapeFilter(value) + ")"
}

// isAttribute reports whether name can stand in a filter as it is.
func isAttribute(name string) bool {
	return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_.;-]*$`).MatchString(name)
}
