package mgmt

import (
	"net/http"
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
)

// addShovelRoutes adds the paths of RabbitMQ's plugin rabbitmq_shovel_management.
func (a *API) addShovelRoutes() {
	type r = *request
	a.get("shovels", httpapi.Monitor, r.listShovels)
	a.get("shovels/*", httpapi.Monitor, r.listShovels)
	a.add("shovels/vhost/*/*", httpapi.Monitor, handlers{http.MethodGet: r.getShovel, http.MethodDelete: r.deleteShovel})
	a.add("shovels/vhost/*/*/restart", httpapi.Monitor, handlers{http.MethodDelete: r.restartShovel})
}

func (r *request) listShovels() error {
	if r.api.Shovels == nil {
		return httpapi.ErrNotFound() // as without the plugin
	}
	vhosts := r.Visible()
	if len(r.Params) > 0 {
		vhost, err := r.VHost(0)
		if err != nil {
			return err
		}
		vhosts = []string{vhost}
	}
	rows := []object{}
	for _, s := range r.api.Shovels.Status() {
		if slices.Contains(vhosts, s.VHost) {
			rows = append(rows, r.shovel(&s))
		}
	}
	return r.Reply(rows)
}

// shovel describes a shovel as RabbitMQ does.
func (r *request) shovel(s *shovel.Status) object {
	o := object{{"node", r.api.NodeName}, {"timestamp", s.Since.UTC().Format(time.DateTime)}, {"name", s.Name}, {"vhost", s.VHost}, {"type", "dynamic"}}
	// RabbitMQ has none of these counts, and a reason only for a failure, so they are left out unless they say something.
	for _, m := range []member{{"dropped_unroutable", s.Unroutable}, {"dropped_duplicates", s.Duplicates}, {"unconfirmed", s.Unconfirmed},
		{"without_user_id", s.WithoutUserID}, {"reason", s.Reason}} {
		if m.Value != int64(0) && m.Value != "" {
			o = append(o, m)
		}
	}
	if s.State != shovel.Running {
		return append(o, member{"state", string(s.State)})
	}
	count := func(n int64) any {
		if n < 0 {
			return "unlimited"
		}
		return n
	}
	blocked := "running"
	if s.Blocked {
		blocked = "blocked"
	}
	o = append(o, member{"pending", s.Pending}, member{"remaining", count(s.Remaining)}, member{"remaining_unacked", count(s.RemainingUnacked)},
		member{"forwarded", s.Forwarded}, member{"state", string(s.State)}, member{"src_uri", s.SourceURI}, member{"src_protocol", s.Spec.Source.Protocol},
		member{"dest_protocol", s.Spec.Target.Protocol}, member{"dest_uri", s.TargetURI})
	for _, m := range []member{{"src_queue", s.Spec.Source.Queue}, {"src_exchange", s.Spec.Source.Exchange}, {"src_exchange_key", s.Spec.Source.Key},
		{"dest_queue", s.Spec.Target.Queue}, {"dest_exchange", s.Spec.Target.Exchange}, {"dest_exchange_key", s.Spec.Target.Key}} {
		if m.Value != "" || m.Key == "dest_exchange" && s.Spec.Target.HasExchange {
			o = append(o, m)
		}
	}
	return append(o, member{"blocked_status", blocked})
}

// shovelEntry returns the parameter of the shovel that the path names.
func (r *request) shovelEntry() (catalog.Entry, error) {
	if r.api.Shovels == nil {
		return catalog.Entry{}, httpapi.ErrNotFound()
	}
	vhost, err := r.VHost(0)
	if err != nil {
		return catalog.Entry{}, err
	}
	key := catalog.Key{Kind: catalog.Parameters, VHost: vhost, Name: r.Params[1], Part: shovel.Component}
	value, ok := r.api.Settings.Catalog().Get(key)
	if !ok {
		return catalog.Entry{}, httpapi.ErrNotFound()
	}
	return catalog.Entry{Key: key, Value: value}, nil
}

// getShovel shows the parameter. It may contain passwords, so monitoring users do not get it.
func (r *request) getShovel() error {
	e, err := r.shovelEntry()
	if err != nil {
		return err
	}
	if !r.Caller.Policymakes() {
		return httpapi.NotAuthorised("Not policymaker user")
	}
	return r.Reply(object{{"value", catalog.Value(e.Value)}, {"vhost", e.VHost}, {"component", e.Part}, {"name", e.Name}})
}

func (r *request) deleteShovel() error {
	e, err := r.shovelEntry()
	if err != nil {
		return err
	}
	if !r.Caller.Policymakes() {
		return httpapi.NotAuthorised("Not policymaker user")
	}
	if err := r.api.Settings.ChangeCatalog(catalog.Change{Entry: catalog.Entry{Key: e.Key}, Delete: true}); err != nil {
		return err
	}
	return r.NoContent()
}

func (r *request) restartShovel() error {
	e, err := r.shovelEntry()
	if err != nil {
		return err
	}
	if !r.Caller.Policymakes() {
		return httpapi.NotAuthorised("Not policymaker user")
	}
	r.api.Shovels.Restart(e.VHost, e.Name)
	return r.NoContent()
}
