package settings

import (
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// clusterTags is a global parameter that always exists.
const clusterTags = "cluster_tags"

// globalParameters returns all global parameters except those that the broker keeps to
// itself.
func (s *settings) globalParameters() []httpapi.Object {
	rows, tagged := []httpapi.Object{}, false
	for _, e := range s.Store.Catalog().Of(catalog.GlobalParameters) {
		if !definitions.IsInternal(e.Name) {
			rows = append(rows, httpapi.Object{{"name", e.Name}, {"value", catalog.Value(e.Value)}})
			tagged = tagged || e.Name == clusterTags
		}
	}
	if !tagged {
		rows = append(rows, httpapi.Object{{"name", clusterTags}, {"value", []any{}}})
	}
	slices.SortFunc(rows, func(a, b httpapi.Object) int { return strings.Compare(a[0].Value.(string), b[0].Value.(string)) })
	return rows
}

func (s *settings) listGlobalParameters(q *httpapi.Request) error {
	return q.Reply(s.globalParameters())
}

func (s *settings) getGlobalParameter(q *httpapi.Request) error {
	for _, o := range s.globalParameters() {
		if o[0].Value == q.Params[0] {
			return q.Reply(o)
		}
	}
	return httpapi.ErrNotFound()
}

func globalKey(name string) catalog.Key {
	return catalog.Key{Kind: catalog.GlobalParameters, Name: name}
}

func (s *settings) putGlobalParameter(q *httpapi.Request) error {
	options, err := q.Body("value")
	if err != nil {
		return err
	}
	if definitions.IsInternal(q.Params[0]) {
		return httpapi.BadRequest("the broker keeps this parameter for itself")
	}
	value, err := definitions.Value(options["value"])
	if err != nil {
		return httpapi.BadRequest(err.Error())
	}
	return s.storeGlobal(q, q.Params[0], value)
}

func (s *settings) storeGlobal(q *httpapi.Request, name string, value any) error {
	_, there := s.Store.Catalog().Get(globalKey(name))
	return s.answer(q, !there, catalog.Change{Entry: catalog.ValueEntry(globalKey(name), value)})
}

func (s *settings) deleteGlobalParameter(q *httpapi.Request) error {
	if definitions.IsInternal(q.Params[0]) {
		return httpapi.ErrNotFound()
	}
	return s.remove(q, globalKey(q.Params[0]))
}

func (s *settings) clusterName(q *httpapi.Request) error {
	return q.Reply(httpapi.Object{{"name", s.Store.Catalog().ClusterName()}})
}

func (s *settings) putClusterName(q *httpapi.Request) error {
	options, err := q.Body("name")
	if err != nil {
		return err
	}
	name, err := text(options, "name")
	if err != nil {
		return err
	}
	return s.answer(q, false, catalog.Change{Entry: catalog.ValueEntry(globalKey(catalog.ClusterNameParameter), name)})
}
