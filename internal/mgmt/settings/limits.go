package settings

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

func (s *settings) addLimits(r *httpapi.Router) {
	get := func(path string, need httpapi.Access, h httpapi.Handler) { r.Handle(http.MethodGet, path, need, h) }
	get("vhost-limits", httpapi.Manage, s.listVHostLimits)
	get("vhost-limits/*", httpapi.Manage, s.getVHostLimits)
	s.put(r, "vhost-limits/*/*", httpapi.Administer, s.putVHostLimit)
	s.delete(r, "vhost-limits/*/*", httpapi.Administer, s.deleteVHostLimit)
	get("user-limits", httpapi.Administer, s.listUserLimits)
	get("user-limits/*", httpapi.Manage, s.getUserLimits)
	s.put(r, "user-limits/*/*", httpapi.Administer, s.putUserLimit)
	s.delete(r, "user-limits/*/*", httpapi.Administer, s.deleteUserLimit)
}

// limitNames returns the names of the limits that a virtual host or a user can have.
func limitNames(kind catalog.Kind) []string {
	if kind == catalog.VHostLimits {
		return []string{"max-connections", "max-queues"}
	}
	return []string{"max-channels", "max-connections"}
}

// limitKey returns the catalogue key of a limit.
func limitKey(kind catalog.Kind, of, limit string) catalog.Key {
	if kind == catalog.VHostLimits {
		return catalog.Key{Kind: kind, VHost: of, Name: limit}
	}
	return catalog.Key{Kind: kind, Name: of, Part: limit}
}

// limitsOf returns the limits that are set for a virtual host or a user.
func limitsOf(c *catalog.Catalog, kind catalog.Kind, of string) httpapi.Object {
	o := httpapi.Object{}
	for _, name := range limitNames(kind) {
		if t, ok := c.Get(limitKey(kind, of, name)); ok {
			o = o.With(name, catalog.Value(t))
		}
	}
	return o
}

// limitRows returns a row for each name that has limits, or with all for every name.
func limitRows(c *catalog.Catalog, kind catalog.Kind, member string, names []string, all bool) []httpapi.Object {
	rows := []httpapi.Object{}
	for _, name := range names {
		if limits := limitsOf(c, kind, name); all || len(limits) > 0 {
			rows = append(rows, httpapi.Object{{member, name}, {"value", limits}})
		}
	}
	return rows
}

func (s *settings) listVHostLimits(q *httpapi.Request) error {
	return q.Reply(limitRows(s.Store.Catalog(), catalog.VHostLimits, "vhost", q.Visible(), !q.Caller.Administers()))
}

func (s *settings) getVHostLimits(q *httpapi.Request) error {
	vhost, err := q.VHost(0)
	if err != nil {
		return err
	}
	return q.Reply(limitRows(s.Store.Catalog(), catalog.VHostLimits, "vhost", []string{vhost}, false))
}

func (s *settings) listUserLimits(q *httpapi.Request) error {
	c := s.Store.Catalog()
	return q.Reply(limitRows(c, catalog.UserLimits, "user", c.UserNames(), false))
}

// getUserLimits shows users their own limits. Administrators can also see those of
// others.
func (s *settings) getUserLimits(q *httpapi.Request) error {
	if q.Params[0] != q.Caller.Name && !q.Caller.Administers() {
		return httpapi.NotAuthorised("User not authorised to access object")
	}
	user, err := s.user(q, 0)
	if err != nil {
		return err
	}
	return q.Reply(limitRows(s.Store.Catalog(), catalog.UserLimits, "user", []string{user}, false))
}

// limitOf reads the value of a limit. A negative value means that there is no limit.
func limitOf(kind catalog.Kind, name string, v any) (int64, error) {
	prefix, group := "Validation failed\n\n", "limits\n"
	end := "\n"
	if kind == catalog.UserLimits {
		prefix, group, end = "", "user-limits", ""
	}
	if number, ok := v.(json.Number); ok {
		if n, err := number.Int64(); err == nil {
			v = n
		}
	}
	if !slices.Contains(limitNames(kind), name) {
		return 0, httpapi.BadRequest(prefix + "Unrecognised terms [{" + exchange.Term(name) + "," + exchange.Term(v) + "}] in " + group)
	}
	n, ok := v.(int64)
	if !ok {
		return 0, httpapi.BadRequest(prefix + name + " should be a number, actually was " + exchange.Term(v) + end)
	}
	return n, nil
}

func (s *settings) putLimit(q *httpapi.Request, kind catalog.Kind) error {
	options, err := q.Body("value")
	if err != nil {
		return err
	}
	n, err := limitOf(kind, q.Params[1], options["value"])
	if err != nil {
		return err
	}
	return s.answer(q, false, catalog.Change{Entry: catalog.ValueEntry(limitKey(kind, q.Params[0], q.Params[1]), n)})
}

func (s *settings) deleteLimit(q *httpapi.Request, kind catalog.Kind) error {
	k := limitKey(kind, q.Params[0], q.Params[1])
	if _, there := s.Store.Catalog().Get(k); there {
		return s.remove(q, k)
	}
	return q.NoContent()
}

func (s *settings) putVHostLimit(q *httpapi.Request) error {
	if _, ok := s.Store.Catalog().Get(vhostKey(q.Params[0])); !ok {
		return httpapi.NotFound("vhost_not_found")
	}
	return s.putLimit(q, catalog.VHostLimits)
}

func (s *settings) deleteVHostLimit(q *httpapi.Request) error {
	if _, ok := s.Store.Catalog().Get(vhostKey(q.Params[0])); !ok {
		return httpapi.NotFound("vhost_not_found")
	}
	return s.deleteLimit(q, catalog.VHostLimits)
}

func (s *settings) putUserLimit(q *httpapi.Request) error {
	if _, err := s.user(q, 0); err != nil {
		return httpapi.BadRequest([]string{"no_such_user", q.Params[0]})
	}
	return s.putLimit(q, catalog.UserLimits)
}

func (s *settings) deleteUserLimit(q *httpapi.Request) error {
	if _, err := s.user(q, 0); err != nil {
		return httpapi.NotFound("user_not_found")
	}
	return s.deleteLimit(q, catalog.UserLimits)
}

// appendUserLimits adds the changes for the limits in the body of a request about a user.
func appendUserLimits(changes []catalog.Change, user string, v any) ([]catalog.Change, error) {
	if v == nil {
		return changes, nil
	}
	limits, ok := v.(map[string]any)
	if !ok {
		return nil, httpapi.BadRequest("limits has to be an object")
	}
	for name, v := range limits {
		n, err := limitOf(catalog.UserLimits, name, v)
		if err != nil {
			return nil, err
		}
		changes = append(changes, catalog.Change{Entry: catalog.ValueEntry(limitKey(catalog.UserLimits, user, name), n)})
	}
	return changes, nil
}
