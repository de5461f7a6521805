package ctl

import (
	"slices"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

func parameterVerbs() []Verb {
	own := &list{columns: "component name value", json: []string{"value"}}
	global := &list{columns: "name value", json: []string{"value"}}
	return []Verb{
		{Name: "list_parameters", Short: "List runtime parameters of a virtual host", run: func(c *call) error {
			all, err := c.api.Objects(c.ctx(), path("parameters"))
			if err != nil {
				return err
			}
			return c.printAll(own, c.ofVHost(all))
		}},
		{Name: "set_parameter", Args: "COMPONENT NAME VALUE", Short: "Set a runtime parameter to a JSON value", run: func(c *call) error {
			value, err := c.jsonArgument(2)
			if err != nil {
				return err
			}
			body := object{"component": c.arg(0), "vhost": c.vhost, "name": c.arg(1), "value": value}
			err = c.put(path("parameters", c.arg(0), c.vhost, c.arg(1)), body)
			return c.done(c.noVHost(err), "parameter %s of %s set", c.arg(1), c.arg(0))
		}},
		{Name: "clear_parameter", Args: "COMPONENT NAME", Short: "Remove a runtime parameter", run: func(c *call) error {
			err := c.delete(path("parameters", c.arg(0), c.vhost, c.arg(1)), nil)
			return c.done(missing(err, "%s has no parameter %q in virtual host %q", c.arg(0), c.arg(1), c.vhost), "parameter %s of %s removed", c.arg(1), c.arg(0))
		}},
		{Name: "list_global_parameters", Short: "List parameters that belong to no virtual host", run: func(c *call) error {
			return c.printList(global, path("global-parameters"))
		}},
		{Name: "set_global_parameter", Args: "NAME VALUE", Short: "Set a global parameter to a JSON value", run: func(c *call) error {
			value, err := c.jsonArgument(1)
			if err != nil {
				return err
			}
			return c.done(c.put(path("global-parameters", c.arg(0)), object{"name": c.arg(0), "value": value}), "global parameter %s set", c.arg(0))
		}},
		{Name: "clear_global_parameter", Args: "NAME", Short: "Remove a global parameter", run: func(c *call) error {
			err := c.delete(path("global-parameters", c.arg(0)), nil)
			return c.done(missing(err, "there is no global parameter %q", c.arg(0)), "global parameter %s removed", c.arg(0))
		}},
	}
}

// ofVHost selects the objects of the virtual host from a list for all of them.
func (c *call) ofVHost(all []mgmtclient.Object) []mgmtclient.Object {
	return slices.DeleteFunc(all, func(o mgmtclient.Object) bool { return o.Text("vhost") != c.vhost })
}
