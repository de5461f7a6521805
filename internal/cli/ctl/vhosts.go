package ctl

import (
	"fmt"
	"maps"
	"net/http"
	"strings"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

func vhostVerbs() []Verb {
	vhosts := &list{initial: "name", columns: "name description tags default_queue_type protected_from_deletion tracing cluster_state metadata"}
	metadata := []flag{
		{name: "description", short: "d", usage: "description of the virtual host"},
		{name: "tags", usage: "names separated by commas"},
		{name: "default-queue-type", usage: "type of queues that are declared without a type: classic or quorum"},
	}
	protect := func(method, done string) func(*call) error {
		return func(c *call) error {
			r := mgmtclient.Request{Method: method, Path: path("vhosts", c.arg(0), "deletion", "protection")}
			if err := c.api.Send(c.ctx(), r, nil); err != nil {
				return c.noSuchVHost(err)
			}
			return c.say(done, c.arg(0))
		}
	}
	trace := func(on bool, done string) func(*call) error {
		return func(c *call) error {
			err := c.changeVHost(c.vhost, func(v object) { v["tracing"] = on })
			return c.done(c.noVHost(err), done, c.vhost)
		}
	}
	return []Verb{
		vhosts.verb("list_vhosts", "List virtual hosts", "", everywhereOf("vhosts"), nil),
		{Name: "add_vhost", Args: "VHOST", Short: "Add a virtual host", flags: metadata, run: addVHost},
		{Name: "delete_vhost", Args: "VHOST", Short: "Delete a virtual host with all queues and messages in it", run: func(c *call) error {
			if err := c.delete(path("vhosts", c.arg(0)), nil); err != nil {
				return c.noSuchVHost(err)
			}
			return c.say("virtual host %s deleted", c.arg(0))
		}},
		{Name: "update_vhost_metadata", Args: "VHOST", Short: "Change the description, tags, default queue type or deletion protection of a virtual host",
			flags: append(metadata, flag{name: "protected-from-deletion", usage: "true or false"}), run: func(c *call) error {
				if err := c.changeVHost(c.arg(0), c.setMetadata); err != nil {
					return c.noSuchVHost(err)
				}
				return c.say("virtual host %s changed", c.arg(0))
			}},
		{Name: "set_vhost_tags", Args: "VHOST [TAG]...", Short: "Set the tags of a virtual host", run: func(c *call) error {
			if err := c.changeVHost(c.arg(0), func(v object) { v["tags"] = strings.Join(c.args[1:], ",") }); err != nil {
				return c.noSuchVHost(err)
			}
			return c.say("tags of virtual host %s set", c.arg(0))
		}},
		{Name: "enable_vhost_deletion_protection", Args: "VHOST", Short: "Protect a virtual host from deletion", run: protect(http.MethodPost, "virtual host %s can no longer be deleted")},
		{Name: "disable_vhost_deletion_protection", Args: "VHOST", Short: "Remove the deletion protection of a virtual host", run: protect(http.MethodDelete, "virtual host %s can be deleted")},
		{Name: "list_vhost_limits", Short: "List the limits of a virtual host, or of all virtual hosts", flags: []flag{{name: "global", isSwitch: true, usage: "of all virtual hosts"}}, run: func(c *call) error {
			of := c.vhost
			if c.is("global") {
				of = ""
			}
			return c.printLimits("vhost-limits", "vhost", of, c.noVHost)
		}},
		{Name: "set_vhost_limits", Args: "LIMITS", Short: `Set the limits of a virtual host, such as {"max-connections":100,"max-queues":50}; others are removed`, run: setVHostLimits},
		{Name: "clear_vhost_limits", Short: "Remove the limits of a virtual host", run: func(c *call) error {
			return c.clearLimits("vhost-limits", c.vhost, "all", c.noVHost)
		}},
		{Name: "trace_on", Short: "Copy all messages of a virtual host to the exchange amq.rabbitmq.trace",
			run: trace(true, "tracing of virtual host %s is on")},
		{Name: "trace_off", Short: "Stop copying messages to the exchange amq.rabbitmq.trace",
			run: trace(false, "tracing of virtual host %s is off")},
	}
}

// noSuchVHost explains a 404 for the virtual host in the first argument.
func (c *call) noSuchVHost(err error) error {
	return missing(err, "there is no virtual host %q: see warren ctl list_vhosts", c.arg(0))
}

func addVHost(c *call) error {
	body := object{}
	c.setMetadata(body)
	if len(body) == 0 { // without changes, an existing virtual host stays as it is
		if _, err := c.api.Object(c.ctx(), path("vhosts", c.arg(0))); err == nil {
			return c.say("virtual host %s already exists", c.arg(0))
		}
	}
	if err := c.put(path("vhosts", c.arg(0)), body); err != nil {
		return err
	}
	user, err := c.actingUser()
	if err != nil {
		return err
	}
	if user == "" {
		return c.say("virtual host %s added; nobody has permissions there: see warren ctl set_permissions --help", c.arg(0))
	}
	return c.say("virtual host %s added; only %s has permissions there: see warren ctl set_permissions --help", c.arg(0), user)
}

// setMetadata sets the members whose flags were given.
func (c *call) setMetadata(vhost object) {
	for flag, member := range map[string]string{"description": "description", "tags": "tags", "default-queue-type": "default_queue_type",
		"protected-from-deletion": "protected_from_deletion"} {
		if f := c.cmd.Flags().Lookup(flag); f != nil && f.Changed {
			vhost[member] = c.text(flag)
		}
	}
}

// changeVHost reads the properties of a virtual host, changes them and sends all of them
// back. RabbitMQ would delete those that are left out.
func (c *call) changeVHost(name string, change func(object)) error {
	at := path("vhosts", name)
	now, err := c.api.Object(c.ctx(), at)
	if err != nil {
		return err
	}
	same := object{}
	for _, member := range []string{"description", "tags", "default_queue_type", "protected_from_deletion", "tracing"} {
		if value := now[member]; value != nil && value != "undefined" {
			same[member] = value
		}
	}
	if tags, isList := same["tags"].([]any); isList {
		same["tags"] = strings.Join(names(tags), ",")
	}
	change(same)
	return c.put(at, same)
}

func names(list []any) []string {
	out := make([]string, len(list))
	for i, item := range list {
		out[i] = fmt.Sprint(item)
	}
	return out
}

// setVHostLimits sets the given limits and removes all others, as rabbitmqctl does.
func setVHostLimits(c *call) error {
	limits, err := c.jsonObject(0)
	if err != nil {
		return err
	}
	before, err := c.limits("vhost-limits", c.vhost)
	if err != nil {
		return c.noVHost(err)
	}
	if err := c.setLimits("vhost-limits", c.vhost, limits, c.noVHost); err != nil {
		return err
	}
	for limit := range maps.Keys(before) {
		if _, stays := limits[limit]; stays {
			continue
		}
		if err := c.delete(path("vhost-limits", c.vhost, limit), nil); err != nil {
			return c.noVHost(err)
		}
	}
	return nil
}
