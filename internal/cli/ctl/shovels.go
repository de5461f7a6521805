package ctl

func shovelVerbs() []Verb {
	status := &list{columns: `name pending type state source=src_uri destination=dest_uri vhost termination_reason=reason destination_protocol=dest_protocol
		source_protocol=src_protocol last_changed=timestamp source_queue=src_queue destination_queue=dest_queue remaining remaining_unacked forwarded
		dropped_unroutable dropped_duplicates`}
	one := func(c *call) string { return path("shovels", "vhost", c.vhost, c.arg(0)) }
	return []Verb{
		{Name: "shovel_status", Short: "Show all shovels and what they are doing", run: func(c *call) error {
			return c.printList(status, path("shovels"))
		}},
		{Name: "restart_shovel", Args: "NAME", Short: "Let a shovel connect again", run: func(c *call) error {
			err := c.delete(one(c)+"/restart", nil)
			return c.done(missing(err, "there is no shovel %q in virtual host %q", c.arg(0), c.vhost), "shovel %s restarted", c.arg(0))
		}},
		{Name: "delete_shovel", Args: "NAME", Short: "Delete a shovel", run: func(c *call) error {
			err := c.delete(one(c), nil)
			return c.done(missing(err, "there is no shovel %q in virtual host %q", c.arg(0), c.vhost), "shovel %s deleted", c.arg(0))
		}},
	}
}
