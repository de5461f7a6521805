package ctl

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

func permissionVerbs() []Verb {
	rights, topicRights := &list{columns: "user configure write read"}, &list{columns: "user exchange write read"}
	ownRights, ownTopicRights := &list{columns: "vhost configure write read"}, &list{columns: "vhost exchange write read"}
	return []Verb{
		{Name: "list_permissions", Short: "List the permissions in a virtual host", run: func(c *call) error {
			return c.noVHost(c.printList(rights, path("vhosts", c.vhost, "permissions")))
		}},
		{Name: "list_user_permissions", Args: "USER", Short: "List a user's permissions in all virtual hosts", run: func(c *call) error {
			return c.noUser(c.printList(ownRights, path("users", c.arg(0), "permissions")))
		}},
		{Name: "set_permissions", Args: "USER CONFIGURE WRITE READ", Short: "Set which names a user may configure, write and read, as regular expressions", run: func(c *call) error {
			return c.done(c.setPermissions(c.vhost), "permissions of user %s in virtual host %s set", c.arg(0), c.vhost)
		}},
		{Name: "set_permissions_globally", Args: "USER CONFIGURE WRITE READ", Short: "Set a user's permissions in all existing virtual hosts", run: func(c *call) error {
			vhosts, err := c.everyVHost()
			if err != nil {
				return err
			}
			for _, vhost := range vhosts {
				if err := c.setPermissions(vhost); err != nil {
					return err
				}
			}
			return c.say("permissions of user %s set in %s", c.arg(0), strings.Join(vhosts, ", "))
		}},
		{Name: "clear_permissions", Args: "USER", Short: "Remove a user's permissions in a virtual host", run: func(c *call) error {
			if err := c.delete(path("permissions", c.vhost, c.arg(0)), nil); err != nil && status(err) != http.StatusNotFound {
				return err
			}
			return c.say("user %s has no permissions in virtual host %s", c.arg(0), c.vhost)
		}},
		{Name: "list_topic_permissions", Short: "List for which routing keys users may publish and bind, by topic exchange", run: func(c *call) error {
			return c.noVHost(c.printList(topicRights, path("vhosts", c.vhost, "topic-permissions")))
		}},
		{Name: "list_user_topic_permissions", Args: "USER", Short: "List the topic permissions of a user in all virtual hosts", run: func(c *call) error {
			return c.noUser(c.printList(ownTopicRights, path("users", c.arg(0), "topic-permissions")))
		}},
		{Name: "set_topic_permissions", Args: "USER EXCHANGE WRITE READ", Short: "Limit the routing keys with which a user may publish and bind at a topic exchange", run: func(c *call) error {
			body := object{"exchange": c.arg(1), "write": c.arg(2), "read": c.arg(3)}
			err := c.put(path("topic-permissions", c.vhost, c.arg(0)), body)
			return c.done(c.noUserOrVHost(err, c.vhost), "topic permissions of user %s at exchange %s set", c.arg(0), c.arg(1))
		}},
		{Name: "clear_topic_permissions", Args: "USER [EXCHANGE]", Short: "Remove the topic permissions of a user, for one topic exchange or for all", run: func(c *call) error {
			if err := c.delete(path(append([]string{"topic-permissions", c.vhost}, c.args...)...), nil); err != nil && status(err) != http.StatusNotFound {
				return err
			}
			return c.say("topic permissions of user %s cleared", c.arg(0))
		}},
	}
}

func (c *call) setPermissions(vhost string) error {
	body := object{"configure": c.arg(1), "write": c.arg(2), "read": c.arg(3)}
	return c.noUserOrVHost(c.put(path("permissions", vhost, c.arg(0)), body), vhost)
}

// noUserOrVHost finds out whether the user or the virtual host is missing, because the
// API does not say.
func (c *call) noUserOrVHost(err error, vhost string) error {
	if err == nil || !strings.Contains(err.Error(), "not_found") && status(err) != http.StatusNotFound {
		return err
	}
	if vhosts, listed := c.everyVHost(); listed == nil && !slices.Contains(vhosts, vhost) {
		return fmt.Errorf("there is no virtual host %q: see warren ctl list_vhosts", vhost)
	}
	return fmt.Errorf("there is no user %q: see warren ctl list_users", c.arg(0))
}
