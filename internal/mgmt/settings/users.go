package settings

import (
	"encoding/base64"
	"net/http"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

func (s *settings) addUsers(r *httpapi.Router) {
	get := func(path string, h httpapi.Handler) { r.Handle(http.MethodGet, path, httpapi.Administer, h) }
	get("users", s.listUsers)
	get("users/without-permissions", s.usersWithoutPermissions)
	s.post(r, "users/bulk-delete", httpapi.Administer, s.deleteUsers)
	get("users/*", s.getUser)
	s.put(r, "users/*", httpapi.Administer, s.putUser)
	s.delete(r, "users/*", httpapi.Administer, s.deleteUser)
}

func userKey(name string) catalog.Key { return catalog.Key{Kind: catalog.Users, Name: name} }

// userRow describes a user as RabbitMQ does.
func userRow(c *catalog.Catalog, name string) httpapi.Object {
	u, _ := c.User(name)
	return httpapi.Object{
		{"name", name}, {"password_hash", base64.StdEncoding.EncodeToString(u.PasswordHash)}, {"hashing_algorithm", u.Hashing},
		{"tags", tagsOf(u.Tags)}, {"limits", limitsOf(c, catalog.UserLimits, name)},
	}
}

func (s *settings) sendUsers(q *httpapi.Request, c *catalog.Catalog, names []string) error {
	return httpapi.List[string]{
		Things: names, Paging: true, Name: func(s string) string { return s }, Before: strings.Compare,
		Row: func(name string) httpapi.Object { return userRow(c, name) },
	}.Send(q)
}

func (s *settings) listUsers(q *httpapi.Request) error {
	c := s.Store.Catalog()
	return s.sendUsers(q, c, c.UserNames())
}

func (s *settings) usersWithoutPermissions(q *httpapi.Request) error {
	c := s.Store.Catalog()
	some := make(map[string]bool)
	for _, e := range c.Of(catalog.Permissions) {
		some[e.Name] = true
	}
	return s.sendUsers(q, c, slices.DeleteFunc(c.UserNames(), func(name string) bool {
		u, _ := c.User(name)
		return some[name] || u.AllVHosts
	}))
}

// user returns the user name in the path, if there is such a user.
func (s *settings) user(q *httpapi.Request, param int) (name string, err error) {
	name = q.Params[param]
	if _, ok := s.Store.Catalog().User(name); !ok {
		return "", httpapi.ErrNotFound()
	}
	return name, nil
}

func (s *settings) getUser(q *httpapi.Request) error {
	name, err := s.user(q, 0)
	if err != nil {
		return err
	}
	return q.Reply(userRow(s.Store.Catalog(), name))
}

// putUser creates a user, or replaces its password and tags. Limits and permissions in
// the body are set, others stay as they are.
func (s *settings) putUser(q *httpapi.Request) error {
	name := q.Params[0]
	options, err := q.Options()
	if err != nil {
		return err
	}
	u, err := password(options)
	if err != nil {
		return err
	}
	if _, ok := options["tags"]; !ok {
		return httpapi.BadRequest("tags_not_present")
	}
	if u.Tags, err = tags(options["tags"]); err != nil {
		return err
	}
	c := s.Store.Catalog()
	old, there := c.User(name)
	u.AllVHosts = old.AllVHosts
	changes := []catalog.Change{{Entry: u.Entry(name)}}
	if changes, err = appendUserLimits(changes, name, options["limits"]); err != nil {
		return err
	}
	if changes, err = s.appendPermissions(changes, name, options["permissions"]); err != nil {
		return err
	}
	return s.answer(q, !there, changes...)
}

// password reads a user's password or its hash. If both are missing or empty, the user
// cannot log in with a password.
func password(options map[string]any) (u catalog.User, err error) {
	u.Hashing = catalog.SHA256
	_, clear := options["password"]
	_, hashed := options["password_hash"]
	switch {
	case clear && hashed:
		return u, httpapi.BadRequest("both_password_and_password_hash_are_provided")
	case clear:
		secret, err := text(options, "password")
		if err != nil || secret == "" {
			return u, err
		}
		return auth.NewUser(secret)
	case !hashed:
		return u, nil
	}
	encoded, err := text(options, "password_hash")
	if err != nil {
		return u, err
	}
	if u.PasswordHash, err = base64.StdEncoding.DecodeString(encoded); err != nil {
		return u, httpapi.BadRequest("not_base64") // the error does not repeat the text, which may be a password
	}
	if u.Hashing, _ = options["hashing_algorithm"].(string); u.Hashing == "" {
		u.Hashing = definitions.HashingOf(u.PasswordHash)
	}
	return u, nil
}

func (s *settings) deleteUser(q *httpapi.Request) error { return s.remove(q, userKey(q.Params[0])) }

// deleteUsers deletes all existing users in a list at once.
func (s *settings) deleteUsers(q *httpapi.Request) error {
	options, err := q.Body("users")
	if err != nil {
		return err
	}
	list, ok := options["users"].([]any)
	if !ok {
		return httpapi.BadRequest("users has to be a list of names")
	}
	var changes []catalog.Change
	c := s.Store.Catalog()
	for _, v := range list {
		name, ok := v.(string)
		if !ok {
			return httpapi.BadRequest("users has to be a list of names")
		}
		if _, there := c.User(name); there {
			changes = append(changes, catalog.Change{Entry: catalog.Entry{Key: userKey(name)}, Delete: true})
		}
	}
	return s.answer(q, false, changes...)
}
