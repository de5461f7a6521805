package settings

import (
	"cmp"
	"fmt"
	"net/http"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

func (s *settings) addVHosts(r *httpapi.Router) {
	s.put(r, "vhosts/*", httpapi.Administer, s.putVHost)
	s.delete(r, "vhosts/*", httpapi.Administer, s.deleteVHost)
	s.post(r, "vhosts/*/deletion/protection", httpapi.Administer, s.protect(true))
	s.delete(r, "vhosts/*/deletion/protection", httpapi.Administer, s.protect(false))
	s.post(r, "vhosts/*/start/*", httpapi.Administer, s.startVHost)
}

func vhostKey(name string) catalog.Key { return catalog.Key{Kind: catalog.VHosts, Name: name} }

// putVHost creates a virtual host, or replaces its description. The user who creates it
// gets all permissions there.
func (s *settings) putVHost(q *httpapi.Request) error {
	name := q.Params[0]
	if name == "" {
		// Rascal, a library for Node, sends the name of the default virtual host unencoded: PUT /api/vhosts//.
		// RabbitMQ then creates a virtual host without a name, which nobody uses.
		return q.Done(false)
	}
	options, err := q.Options()
	if err != nil {
		return err
	}
	now, there := s.Store.Catalog().Get(vhostKey(name))
	old := catalog.VHostOf(now)
	v := catalog.VHost{Tracing: old.Tracing, Protected: old.Protected}
	if v.Description, err = optionalText(options, "description"); err != nil {
		return err
	}
	if v.Tags, err = tags(options["tags"]); err != nil {
		return err
	}
	if v.DefaultQueueType, err = queueType(options); err != nil {
		return err
	}
	v.DefaultQueueType = cmp.Or(v.DefaultQueueType, s.DefaultQueueType)
	if _, given := options["tracing"]; given {
		if v.Tracing, err = httpapi.Flag(options, "tracing"); err != nil {
			return err
		}
	}
	changes := []catalog.Change{{Entry: v.Entry(name)}}
	if !there && q.Caller.Internal() {
		everything := catalog.Permission{Configure: ".*", Write: ".*", Read: ".*"}
		changes = append(changes, catalog.Change{Entry: everything.Entry(name, q.Caller.Name)})
	}
	return s.answer(q, !there, changes...)
}

// queueType reads the default queue type, "" for the broker's default.
func queueType(options map[string]any) (string, error) {
	v, ok := options["default_queue_type"]
	switch v {
	case nil, "undefined", "null":
		return "", nil
	case "":
		return "", httpapi.BadRequest("default_queue_type must not be an empty string")
	case "classic", "rabbit_classic_queue":
		return "classic", nil
	case "quorum", "rabbit_quorum_queue":
		return "quorum", nil
	}
	if name, isText := v.(string); ok && isText {
		return "", httpapi.BadRequest(name + " is not a valid queue type")
	}
	return "", httpapi.BadRequest(fmt.Sprintf("%v is not a valid default_queue_type value", v))
}

func (s *settings) deleteVHost(q *httpapi.Request) error {
	name := q.Params[0]
	now, _ := s.Store.Catalog().Get(vhostKey(name))
	if catalog.VHostOf(now).Protected {
		return &httpapi.Failure{Status: http.StatusPreconditionFailed, Err: "precondition_failed",
			Reason: "Refusing to delete virtual host '" + name + "' because it is protected from deletion"}
	}
	return s.remove(q, vhostKey(name))
}

// protect switches the protection against deletion on or off.
func (s *settings) protect(on bool) httpapi.Handler {
	return func(q *httpapi.Request) error {
		name := q.Params[0]
		now, there := s.Store.Catalog().Get(vhostKey(name))
		switch {
		case !there && on:
			return httpapi.NotFound("Cannot enable deletion protection of virtual host '" + name + "' because it does not exist")
		case !there:
			return httpapi.ErrNotFound()
		}
		v := catalog.VHostOf(now)
		if v.Protected != on {
			v.Protected = on
			if err := s.change(q, catalog.Change{Entry: v.Entry(name)}); err != nil {
				return err
			}
		}
		return q.NoContent()
	}
}

// startVHost does nothing, because virtual hosts run as long as they exist.
func (s *settings) startVHost(q *httpapi.Request) error {
	if q.Params[1] != s.NodeName {
		return httpapi.BadRequest("Unknown node: " + q.Params[1])
	}
	if _, ok := s.Store.Catalog().Get(vhostKey(q.Params[0])); !ok {
		return httpapi.ErrNotFound()
	}
	return q.NoContent()
}
