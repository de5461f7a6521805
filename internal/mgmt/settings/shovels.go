package settings

import (
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
)

// putShovel sets the parameter of a shovel.
func (s *settings) putShovel(q *httpapi.Request, vhost, name string, given any) error {
	value, err := definitions.Value(given)
	if err != nil {
		return httpapi.BadRequest(err.Error())
	}
	fields, ok := value.(amqp.Table)
	if list, isList := value.(amqp.Array); !ok && (!isList || len(list) > 0) {
		return invalid("the value of a shovel has to be an object")
	}
	spec, err := shovel.Parse(name, fields)
	if err != nil {
		return invalid(err.Error())
	}
	// Inside this broker a shovel may do everything, so the caller needs access to the virtual hosts.
	for _, uri := range slices.Concat(spec.Source.URIs, spec.Target.URIs) {
		if at := shovel.VHost(uri); shovel.IsLocal(uri) && !q.Caller.Opens(at) {
			return invalid("user \"" + q.Caller.Name + "\" may not connect to vhost \"" + at + "\"")
		}
	}
	e := catalog.ValueEntry(catalog.Key{Kind: catalog.Parameters, VHost: vhost, Name: name, Part: shovel.Component}, fields)
	_, there := s.Store.Catalog().Get(e.Key)
	return s.answer(q, !there, catalog.Change{Entry: e})
}
