package events

import (
	"bytes"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
)

// Catalog adds the events for entries that a change of the catalogue has affected. It does not know
// which user made the change.
func (f *Feed) Catalog(old, next *catalog.Catalog, keys []catalog.Key) {
	if !f.Wanted() {
		return
	}
	done := make(map[catalog.Key]bool)
	for _, k := range keys {
		was, had := old.Get(k)
		is, has := next.Get(k)
		if done[k] || !had && !has {
			continue
		}
		done[k] = true
		if k.Kind == catalog.Users && has {
			f.user(k.Name, catalog.UserOf(was), catalog.UserOf(is), had)
		} else if key, fields := catalogEvent(k, is, had, has); key != "" {
			f.Add(key, "", fields...)
		}
	}
}

func (f *Feed) user(name string, was, is catalog.User, had bool) {
	if !had {
		f.Add("user.created", "", Field("name", name))
	} else if !bytes.Equal(was.PasswordHash, is.PasswordHash) {
		f.Add("user.password.changed", "", Field("name", name))
	}
	f.Add("user.tags.set", "", Field("name", name), Field("tags", texts(is.Tags)))
}

func texts(list []string) amqp.Array {
	a := make(amqp.Array, len(list))
	for i, s := range list {
		a[i] = s
	}
	return a
}

// catalogEvent returns the event for an entry that was put, or for one that was deleted if it no
// longer exists. An empty key means that there is no event.
func catalogEvent(k catalog.Key, is amqp.Table, had, has bool) (key string, fields []amqp.Field) {
	name, vhost := Field("name", k.Name), Field("vhost", k.VHost)
	switch k.Kind {
	case catalog.Users:
		return "user.deleted", []amqp.Field{name}
	case catalog.VHosts:
		if !has {
			return "vhost.deleted", []amqp.Field{name}
		} else if had {
			return "", nil
		}
		v := catalog.VHostOf(is)
		return "vhost.created", []amqp.Field{name, Field("description", v.Description), Field("tags", texts(v.Tags)),
			Field("default_queue_type", v.DefaultQueueType), Field("tracing", v.Tracing), Field("protected_from_deletion", v.Protected)}
	case catalog.Permissions:
		if !has {
			return "permission.deleted", []amqp.Field{Field("user", k.Name), vhost}
		}
		p := catalog.PermissionOf(is)
		return "permission.created", []amqp.Field{Field("user", k.Name), vhost,
			Field("configure", p.Configure), Field("write", p.Write), Field("read", p.Read)}
	case catalog.TopicPermissions:
		if !has {
			return "topic.permission.deleted", []amqp.Field{Field("user", k.Name), vhost}
		}
		p := catalog.TopicPermissionOf(is)
		return "topic.permission.created", []amqp.Field{Field("user", k.Name), vhost, Field("exchange", k.Part),
			Field("write", p.Write), Field("read", p.Read)}
	case catalog.Policies:
		if !has {
			return "policy.cleared", []amqp.Field{name, vhost}
		}
		p := catalog.PolicyOf(is)
		return "policy.set", []amqp.Field{name, vhost, Field("pattern", p.Pattern), Field("apply-to", p.ApplyTo),
			Field("priority", p.Priority), Field("definition", p.Definition)}
	}
	return "", nil
}
