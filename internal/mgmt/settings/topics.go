package settings

import (
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// topicPermissionRows lists the topic permissions for which keep returns true.
func topicPermissionRows(c *catalog.Catalog, keep func(catalog.Key) bool) []httpapi.Object {
	rows := []httpapi.Object{}
	for _, e := range c.Of(catalog.TopicPermissions) {
		if keep(e.Key) {
			p := catalog.TopicPermissionOf(e.Value)
			rows = append(rows, httpapi.Object{{"user", e.Name}, {"vhost", e.VHost}, {"exchange", e.Part}, {"write", p.Write}, {"read", p.Read}})
		}
	}
	return rows
}

func (s *settings) listTopicPermissions(q *httpapi.Request) error {
	return q.Reply(topicPermissionRows(s.Store.Catalog(), func(catalog.Key) bool { return true }))
}

// ofPath selects the topic permissions of the virtual host and user that the path names.
func ofPath(q *httpapi.Request) func(catalog.Key) bool {
	return func(k catalog.Key) bool { return k.VHost == q.Params[0] && k.Name == q.Params[1] }
}

func (s *settings) getTopicPermissions(q *httpapi.Request) error {
	rows := topicPermissionRows(s.Store.Catalog(), ofPath(q))
	if len(rows) == 0 {
		return httpapi.ErrNotFound()
	}
	return q.Reply(rows)
}

func (s *settings) vhostTopicPermissions(q *httpapi.Request) error {
	vhost, err := q.VHost(0)
	if err != nil {
		return err
	}
	return q.Reply(topicPermissionRows(s.Store.Catalog(), func(k catalog.Key) bool { return k.VHost == vhost }))
}

func (s *settings) userTopicPermissions(q *httpapi.Request) error {
	user, err := s.user(q, 0)
	if err != nil {
		return err
	}
	return q.Reply(topicPermissionRows(s.Store.Catalog(), func(k catalog.Key) bool { return k.Name == user }))
}

func (s *settings) putTopicPermission(q *httpapi.Request) error {
	options, err := q.Body("exchange", "write", "read")
	if err != nil {
		return err
	}
	var p catalog.TopicPermission
	if p.Write, err = expression(options, "write"); err != nil {
		return err
	}
	if p.Read, err = expression(options, "read"); err != nil {
		return err
	}
	name, err := text(options, "exchange")
	if err != nil {
		return err
	}
	if err := s.vhostAndUser(q); err != nil {
		return err
	}
	if s.Exchange(q.Params[0], name) == nil {
		return httpapi.BadRequest([]string{"no_such_exchange", name})
	}
	// As in RabbitMQ, the resource consists of all topic permissions of a user in a
	// virtual host.
	there := len(topicPermissionRows(s.Store.Catalog(), ofPath(q))) > 0
	return s.answer(q, !there, catalog.Change{Entry: p.Entry(q.Params[0], q.Params[1], name)})
}

// deleteTopicPermissions deletes a user's topic permissions in a virtual host: all of
// them, or only the one for the exchange in the path.
func (s *settings) deleteTopicPermissions(q *httpapi.Request) error {
	var changes []catalog.Change
	keep, found := ofPath(q), false
	for _, e := range s.Store.Catalog().Of(catalog.TopicPermissions) {
		if !keep(e.Key) {
			continue
		}
		found = true
		if len(q.Params) < 3 || e.Part == q.Params[2] {
			changes = append(changes, catalog.Change{Entry: e, Delete: true})
		}
	}
	if !found {
		return httpapi.ErrNotFound()
	}
	return s.answer(q, false, changes...)
}
