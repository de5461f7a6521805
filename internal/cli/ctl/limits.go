package ctl

import (
	"maps"
	"slices"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// The limits of users and those of virtual hosts differ only in their paths. Unlike
// rabbitmqctl, the API sets and removes one limit at a time.

// printLimits prints the limits of one user or virtual host as an object. If name is
// empty, it prints a list of all.
func (c *call) printLimits(kind, owner, name string, explain func(error) error) error {
	if name == "" {
		return c.printList(&list{columns: owner + " limits=value"}, path(kind))
	}
	limits, err := c.limits(kind, name)
	if err != nil {
		return explain(err)
	}
	return c.line(compact(limits))
}

// limits returns the limits of one user or virtual host.
func (c *call) limits(kind, name string) (object, error) {
	all, err := c.api.Objects(c.ctx(), path(kind, name))
	limits := object{}
	for _, o := range all {
		value, _ := o["value"].(object)
		maps.Copy(limits, value)
	}
	return limits, err
}

func (c *call) setLimits(kind, name string, limits object, explain func(error) error) error {
	for _, limit := range slices.Sorted(maps.Keys(limits)) {
		if err := c.put(path(kind, name, limit), object{"value": limits[limit]}); err != nil {
			return explain(err)
		}
	}
	return c.say("limits of %s set", name)
}

// clearLimits removes one limit, or all of them.
func (c *call) clearLimits(kind, name, limit string, explain func(error) error) error {
	names := []string{limit}
	if limit == "all" {
		limits, err := c.limits(kind, name)
		if err != nil {
			return explain(err)
		}
		names = slices.Sorted(maps.Keys(limits))
	}
	for _, limit := range names {
		if err := c.delete(path(kind, name, limit), nil); err != nil {
			return explain(err)
		}
	}
	return c.say("limits of %s removed", name)
}

// everyVHost returns the names of all virtual hosts.
func (c *call) everyVHost() ([]string, error) {
	all, err := c.api.Objects(c.ctx(), path("vhosts"))
	return texts(all, "name"), err
}

func texts(all []mgmtclient.Object, member string) []string {
	var out []string
	for _, o := range all {
		out = append(out, o.Text(member))
	}
	return out
}
