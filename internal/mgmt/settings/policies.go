package settings

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
)

func (s *settings) addPolicies(r *httpapi.Router) {
	for _, x := range []struct {
		path string
		kind catalog.Kind
		one  httpapi.Access // required for reading and changing one policy
	}{
		{"policies", catalog.Policies, httpapi.Policymaker},
		{"operator-policies", catalog.OperatorPolicies, httpapi.Administer},
	} {
		r.Get(x.path, httpapi.Manage, s.listPolicies(x.kind))
		r.Get(x.path+"/*", httpapi.Manage, s.listVHostPolicies(x.kind))
		r.Get(x.path+"/*/*", x.one, s.getPolicy(x.kind))
		s.put(r, x.path+"/*/*", x.one, s.putPolicy(x.kind))
		s.delete(r, x.path+"/*/*", x.one, s.deletePolicy(x.kind))
		r.AllowDryRun(x.path+"/*/*", http.MethodPut, http.MethodDelete)
	}
}

// policyValue returns a policy without its name and virtual host.
func policyValue(p catalog.Policy) httpapi.Object {
	return httpapi.Object{{"pattern", p.Pattern}, {"apply-to", p.ApplyTo}, {"definition", httpapi.Table(p.Definition)}, {"priority", p.Priority}}
}

func policyRow(e catalog.Entry) httpapi.Object {
	return append(httpapi.Object{{"vhost", e.VHost}, {"name", e.Name}}, policyValue(catalog.PolicyOf(e.Value))...)
}

// entriesIn returns the entries of a kind that belong to the given virtual hosts.
func entriesIn(c *catalog.Catalog, kind catalog.Kind, vhosts []string) (list []catalog.Entry) {
	return slices.DeleteFunc(c.Of(kind), func(e catalog.Entry) bool { return !slices.Contains(vhosts, e.VHost) })
}

func (s *settings) sendPolicies(q *httpapi.Request, kind catalog.Kind, vhosts []string) error {
	return httpapi.List[catalog.Entry]{
		Things: entriesIn(s.Store.Catalog(), kind, vhosts), Name: func(e catalog.Entry) string { return e.Name },
		Before: func(a, b catalog.Entry) int { return strings.Compare(a.VHost+"\x00"+a.Name, b.VHost+"\x00"+b.Name) }, Row: policyRow,
	}.Send(q)
}

func (s *settings) listPolicies(kind catalog.Kind) httpapi.Handler {
	return func(q *httpapi.Request) error { return s.sendPolicies(q, kind, q.Visible()) }
}

func (s *settings) listVHostPolicies(kind catalog.Kind) httpapi.Handler {
	return func(q *httpapi.Request) error {
		vhost, err := q.VHost(0)
		if err != nil {
			return err
		}
		return s.sendPolicies(q, kind, []string{vhost})
	}
}

func (s *settings) getPolicy(kind catalog.Kind) httpapi.Handler {
	return func(q *httpapi.Request) error {
		vhost, err := q.VHost(0)
		if err != nil {
			return err
		}
		k := catalog.Key{Kind: kind, VHost: vhost, Name: q.Params[1]}
		value, ok := s.Store.Catalog().Get(k)
		if !ok {
			return httpapi.ErrNotFound()
		}
		return q.Reply(policyRow(catalog.Entry{Key: k, Value: value}))
	}
}

func (s *settings) putPolicy(kind catalog.Kind) httpapi.Handler {
	return func(q *httpapi.Request) error {
		vhost, err := q.TargetVHost(0)
		if err != nil {
			return err
		}
		options, err := q.Body("pattern", "definition")
		if err != nil {
			return err
		}
		return s.storePolicy(q, kind, vhost, q.Params[1], options)
	}
}

func (s *settings) deletePolicy(kind catalog.Kind) httpapi.Handler {
	return func(q *httpapi.Request) error {
		vhost, err := q.VHost(0)
		if err != nil {
			return err
		}
		k := catalog.Key{Kind: kind, VHost: vhost, Name: q.Params[1]}
		if _, there := s.Store.Catalog().Get(k); there && q.DryRun() {
			return s.previewPolicies(q, vhost, catalog.Change{Entry: catalog.Entry{Key: k}, Delete: true})
		}
		return s.remove(q, k)
	}
}

// storePolicy stores the policy that an object describes.
func (s *settings) storePolicy(q *httpapi.Request, kind catalog.Kind, vhost, name string, options map[string]any) error {
	if err := httpapi.RefuseDryRunIn(options); err != nil {
		return err
	}
	p, err := policyOf(kind, name, options)
	if err != nil {
		return invalid(err.Error())
	}
	if err := s.checkParking(q, vhost, policy.ParkingOf(p.Definition)); err != nil {
		return err
	}
	e := p.Entry(kind, vhost, name)
	if q.DryRun() {
		return s.previewPolicies(q, vhost, catalog.Change{Entry: e})
	}
	_, there := s.Store.Catalog().Get(e.Key)
	return s.answer(q, !there, catalog.Change{Entry: e})
}

// checkParking refuses a parking queue that the caller may not use, or that the broker could not create.
func (s *settings) checkParking(q *httpapi.Request, vhost, name string) error {
	if name == "" {
		return nil
	}
	if _, exists := s.Policies.QueueType(vhost, name); !q.Caller.Administers() {
		if err := rights.NewBook(s.Store.Catalog()).OfUser(vhost, q.Caller.User).ParkIn(name, exists); err != nil {
			return httpapi.NotAuthorised(err.Text)
		}
	}
	if err := s.Policies.CheckParkingRoom(vhost, name); err != nil {
		return invalid(err.Error())
	}
	return nil
}

// invalid is RabbitMQ's answer to invalid parameters and policies.
func invalid(reason string) error { return httpapi.BadRequest("Validation failed\n\n" + reason + "\n") }

// policyOf reads the members of a policy and checks them.
func policyOf(kind catalog.Kind, name string, options map[string]any) (catalog.Policy, error) {
	fields := amqp.Table{}
	for _, member := range []string{"pattern", "definition", "apply-to", "priority"} {
		if v, there := options[member]; there {
			value, err := definitions.Value(v)
			if err != nil {
				return catalog.Policy{}, err
			}
			fields = append(fields, amqp.Field{Key: member, Value: value})
		}
	}
	return policy.Parse(kind, name, fields)
}

func (s *settings) addParameters(r *httpapi.Router) {
	need := httpapi.Policymaker
	r.Get("parameters", need, s.listParameters)
	r.Get("parameters/*", need, s.listParameters)
	r.Get("parameters/*/*", need, s.listParameters)
	r.Get("parameters/*/*/*", need, s.getParameter)
	s.put(r, "parameters/*/*/*", need, s.putParameter)
	s.delete(r, "parameters/*/*/*", need, s.deleteParameter)
	r.Get("global-parameters", need, s.listGlobalParameters)
	r.Get("global-parameters/*", need, s.getGlobalParameter)
	s.put(r, "global-parameters/*", need, s.putGlobalParameter)
	s.delete(r, "global-parameters/*", need, s.deleteGlobalParameter)
	r.Get("cluster-name", httpapi.Manage, s.clusterName)
	s.put(r, "cluster-name", httpapi.Administer, s.putClusterName)
}

// The components of parameters that RabbitMQ has without plugins. In the catalogue they
// have their own kinds.
const (
	operatorPolicies = "operator_policy"
	vhostLimits      = "vhost-limits"
)

// parameters returns the parameters of the given virtual hosts: operator policies,
// limits, and parameters for RabbitMQ's plugins that were imported.
func parameters(c *catalog.Catalog, vhosts []string) []httpapi.Object {
	rows := []httpapi.Object{}
	add := func(component, vhost, name string, value any) {
		rows = append(rows, httpapi.Object{{"value", value}, {"vhost", vhost}, {"component", component}, {"name", name}})
	}
	for _, e := range entriesIn(c, catalog.Parameters, vhosts) {
		add(e.Part, e.VHost, e.Name, catalog.Value(e.Value))
	}
	for _, e := range entriesIn(c, catalog.OperatorPolicies, vhosts) {
		add(operatorPolicies, e.VHost, e.Name, policyValue(catalog.PolicyOf(e.Value)))
	}
	for _, vhost := range vhosts {
		if limits := limitsOf(c, catalog.VHostLimits, vhost); len(limits) > 0 {
			add(vhostLimits, vhost, "limits", limits)
		}
	}
	place := func(o httpapi.Object) string { return fmt.Sprintf("%s\x00%s", o[1].Value, o[3].Value) }
	slices.SortStableFunc(rows, func(a, b httpapi.Object) int { return strings.Compare(place(a), place(b)) })
	return rows
}

// listParameters answers with the parameters of all components, of one component, or of
// one component in one virtual host.
func (s *settings) listParameters(q *httpapi.Request) error {
	vhosts := q.Visible()
	if len(q.Params) > 1 {
		vhost, err := q.VHost(1)
		if err != nil {
			return err
		}
		vhosts = []string{vhost}
	}
	rows := parameters(s.Store.Catalog(), vhosts)
	if len(q.Params) > 0 {
		rows = slices.DeleteFunc(rows, func(o httpapi.Object) bool {
			component, _ := o.Get("component")
			return component != q.Params[0]
		})
	}
	return q.Reply(rows)
}

// parameter returns the parameter that the path names.
func (s *settings) parameter(q *httpapi.Request) (httpapi.Object, error) {
	vhost, err := q.VHost(1)
	if err != nil {
		return nil, err
	}
	for _, o := range parameters(s.Store.Catalog(), []string{vhost}) {
		component, _ := o.Get("component")
		if name, _ := o.Get("name"); component == q.Params[0] && name == q.Params[2] {
			return o, nil
		}
	}
	return nil, httpapi.ErrNotFound()
}

func (s *settings) getParameter(q *httpapi.Request) error {
	o, err := s.parameter(q)
	if err != nil {
		return err
	}
	return q.Reply(o)
}

// putParameter sets only operator policies, limits and shovels. A parameter for a plugin that
// does not exist here would have no effect.
func (s *settings) putParameter(q *httpapi.Request) error {
	component, name := q.Params[0], q.Params[2]
	vhost, err := q.TargetVHost(1)
	if err != nil {
		return err
	}
	options, err := q.Body("value")
	if err != nil {
		return err
	}
	value, isObject := options["value"].(map[string]any)
	switch {
	case component == "policy":
		return httpapi.BadRequest("policies may not be set using this method")
	case component == shovel.Component && s.Shovels:
		return s.putShovel(q, vhost, name, options["value"])
	case component != operatorPolicies && component != vhostLimits:
		return invalid("component " + component + " not found")
	case !isObject:
		return invalid("the value of a " + component + " has to be an object")
	case !q.Caller.Administers():
		return httpapi.NotAuthorised("Not administrator user")
	case component == vhostLimits:
		return s.replaceVHostLimits(q, vhost, value)
	}
	for _, key := range []string{"pattern", "definition", "priority"} {
		if _, ok := value[key]; !ok {
			return invalid(`Key "` + key + `" not found in ` + name)
		}
	}
	return s.storePolicy(q, catalog.OperatorPolicies, vhost, name, value)
}

// replaceVHostLimits replaces all limits of a virtual host at once.
func (s *settings) replaceVHostLimits(q *httpapi.Request, vhost string, limits map[string]any) error {
	c := s.Store.Catalog()
	there := len(limitsOf(c, catalog.VHostLimits, vhost)) > 0
	var changes []catalog.Change
	for _, name := range limitNames(catalog.VHostLimits) {
		k := limitKey(catalog.VHostLimits, vhost, name)
		if _, old := c.Get(k); old && limits[name] == nil {
			changes = append(changes, catalog.Change{Entry: catalog.Entry{Key: k}, Delete: true})
		}
	}
	for name, v := range limits {
		n, err := limitOf(catalog.VHostLimits, name, v)
		if err != nil {
			return err
		}
		changes = append(changes, catalog.Change{Entry: catalog.ValueEntry(limitKey(catalog.VHostLimits, vhost, name), n)})
	}
	return s.answer(q, !there, changes...)
}

func (s *settings) deleteParameter(q *httpapi.Request) error {
	if _, err := s.parameter(q); err != nil {
		return err
	}
	component, vhost, name := q.Params[0], q.Params[1], q.Params[2]
	if (component == operatorPolicies || component == vhostLimits) && !q.Caller.Administers() {
		return httpapi.NotAuthorised("Not administrator user")
	}
	switch component {
	case operatorPolicies:
		return s.remove(q, catalog.Key{Kind: catalog.OperatorPolicies, VHost: vhost, Name: name})
	case vhostLimits:
		if err := s.replaceVHostLimits(q, vhost, nil); err != nil {
			return err
		}
		return nil
	}
	return s.remove(q, catalog.Key{Kind: catalog.Parameters, VHost: vhost, Name: name, Part: component})
}
