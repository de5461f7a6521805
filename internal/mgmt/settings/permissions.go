package settings

import (
	"net/http"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/platform/pattern"
)

func (s *settings) addPermissions(r *httpapi.Router) {
	get := func(path string, h httpapi.Handler) { r.Handle(http.MethodGet, path, httpapi.Administer, h) }
	get("permissions", s.listPermissions)
	get("permissions/*/*", s.getPermission)
	s.put(r, "permissions/*/*", httpapi.Administer, s.putPermission)
	s.delete(r, "permissions/*/*", httpapi.Administer, s.deletePermission)
	get("vhosts/*/permissions", s.vhostPermissions)
	get("users/*/permissions", s.userPermissions)

	get("topic-permissions", s.listTopicPermissions)
	get("topic-permissions/*/*", s.getTopicPermissions)
	get("topic-permissions/*/*/*", s.getTopicPermissions) // the exchange is ignored, as in RabbitMQ
	s.put(r, "topic-permissions/*/*", httpapi.Administer, s.putTopicPermission)
	s.delete(r, "topic-permissions/*/*", httpapi.Administer, s.deleteTopicPermissions)
	s.delete(r, "topic-permissions/*/*/*", httpapi.Administer, s.deleteTopicPermissions)
	get("vhosts/*/topic-permissions", s.vhostTopicPermissions)
	get("users/*/topic-permissions", s.userTopicPermissions)
}

// permissionRows lists the permissions of users in virtual hosts. A user who may open
// every virtual host has a row for each of them.
func permissionRows(c *catalog.Catalog, vhosts, users []string) []httpapi.Object {
	rows := []httpapi.Object{}
	for _, v := range vhosts {
		for _, u := range users {
			if p, ok := c.Permission(v, u); ok {
				rows = append(rows, permissionRow(v, u, p))
			}
		}
	}
	return rows
}

func permissionRow(vhost, user string, p catalog.Permission) httpapi.Object {
	return httpapi.Object{{"user", user}, {"vhost", vhost}, {"configure", p.Configure}, {"write", p.Write}, {"read", p.Read}}
}

func (s *settings) listPermissions(q *httpapi.Request) error {
	c := s.Store.Catalog()
	return q.Reply(permissionRows(c, q.VHosts(), c.UserNames()))
}

func (s *settings) vhostPermissions(q *httpapi.Request) error {
	c := s.Store.Catalog()
	if _, ok := c.Get(vhostKey(q.Params[0])); !ok {
		return httpapi.ErrNotFound()
	}
	return q.Reply(permissionRows(c, q.Params[:1], c.UserNames()))
}

func (s *settings) userPermissions(q *httpapi.Request) error {
	if _, err := s.user(q, 0); err != nil {
		return err
	}
	return q.Reply(permissionRows(s.Store.Catalog(), q.VHosts(), q.Params[:1]))
}

// permission returns the permission that the path names.
func (s *settings) permission(q *httpapi.Request) (p catalog.Permission, err error) {
	c := s.Store.Catalog()
	_, there := c.Get(vhostKey(q.Params[0]))
	p, ok := c.Permission(q.Params[0], q.Params[1])
	if !ok || !there {
		return p, httpapi.ErrNotFound()
	}
	return p, nil
}

func (s *settings) getPermission(q *httpapi.Request) error {
	p, err := s.permission(q)
	if err != nil {
		return err
	}
	return q.Reply(permissionRow(q.Params[0], q.Params[1], p))
}

func (s *settings) putPermission(q *httpapi.Request) error {
	options, err := q.Body("configure", "write", "read")
	if err != nil {
		return err
	}
	p, err := permissionOf(options)
	if err != nil {
		return err
	}
	if err := s.vhostAndUser(q); err != nil {
		return err
	}
	_, there := s.Store.Catalog().Permission(q.Params[0], q.Params[1])
	return s.answer(q, !there, catalog.Change{Entry: p.Entry(q.Params[0], q.Params[1])})
}

func (s *settings) vhostAndUser(q *httpapi.Request) error {
	c := s.Store.Catalog()
	_, isVHost := c.Get(vhostKey(q.Params[0]))
	if _, isUser := c.User(q.Params[1]); !isVHost || !isUser {
		return httpapi.BadRequest("vhost_or_user_not_found")
	}
	return nil
}

func permissionOf(options map[string]any) (p catalog.Permission, err error) {
	if p.Configure, err = expression(options, "configure"); err != nil {
		return p, err
	}
	if p.Write, err = expression(options, "write"); err != nil {
		return p, err
	}
	p.Read, err = expression(options, "read")
	return p, err
}

// expression reads a regular expression.
func expression(options map[string]any, name string) (string, error) {
	s, err := text(options, name)
	if err != nil {
		return "", err
	}
	if _, err := pattern.Compile(s); err != nil {
		return "", httpapi.BadRequest([]string{"invalid_regexp", s, err.Error()})
	}
	return s, nil
}

// deletePermission removes a user's permission for a virtual host. A user who may open
// every virtual host gets separate permissions for all others instead.
func (s *settings) deletePermission(q *httpapi.Request) error {
	if _, err := s.permission(q); err != nil {
		return err
	}
	vhost, name := q.Params[0], q.Params[1]
	c := s.Store.Catalog()
	var changes []catalog.Change
	if u, _ := c.User(name); u.AllVHosts {
		for _, other := range q.VHosts() {
			p, _ := c.Permission(other, name)
			changes = append(changes, catalog.Change{Entry: p.Entry(other, name)})
		}
		u.AllVHosts = false
		changes = append(changes, catalog.Change{Entry: u.Entry(name)})
	}
	gone := catalog.Permission{}.Entry(vhost, name)
	return s.answer(q, false, append(changes, catalog.Change{Entry: gone, Delete: true})...)
}

// appendPermissions adds the changes for the permissions in the body of a request about a
// user. They are an object with a member for each virtual host.
func (s *settings) appendPermissions(changes []catalog.Change, user string, v any) ([]catalog.Change, error) {
	if v == nil {
		return changes, nil
	}
	byVHost, ok := v.(map[string]any)
	if !ok {
		return nil, httpapi.BadRequest("permissions has to be an object with a member for each virtual host")
	}
	c := s.Store.Catalog()
	for vhost, v := range byVHost {
		options, ok := v.(map[string]any)
		if _, there := c.Get(vhostKey(vhost)); !ok || !there {
			return nil, httpapi.BadRequest("permissions: there is no virtual host '" + vhost + "', or its value is not an object")
		}
		p, err := permissionOf(options)
		if err != nil {
			return nil, err
		}
		changes = append(changes, catalog.Change{Entry: p.Entry(vhost, user)})
	}
	return changes, nil
}
