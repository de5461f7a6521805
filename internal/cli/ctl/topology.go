package ctl

import (
	"net/url"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

const asJSON = "structured values such as arguments are printed as JSON, not as Erlang terms"

func topologyVerbs() []Verb {
	return []Verb{
		queueColumns().verb("list_queues", "List queues with their messages", asJSON+"; RabbitMQ's figures are up to 5 seconds old here", inVHost("queues"), nil),
		exchangeColumns().verb("list_exchanges", "List exchanges", asJSON, inVHost("exchanges"), nil),
		bindingColumns().verb("list_bindings", "List bindings", asJSON, inVHost("bindings"), func(o mgmtclient.Object) { o["source_kind"] = "exchange" }),
		explainVerb(),
		{Name: "purge_queue", Args: "QUEUE", Short: "Delete the messages of a queue, except those that consumers have not acknowledged yet", run: purgeQueue},
		{Name: "delete_queue", Args: "QUEUE", Short: "Delete a queue with its messages", run: deleteQueue, flags: []flag{
			{name: "if-empty", short: "e", isSwitch: true, usage: "only if it has no messages"},
			{name: "if-unused", isSwitch: true, usage: "only if it has no consumers"},
			{name: "force", isSwitch: true, usage: "without effect: it is about replicas on lost nodes"},
		}},
	}
}

func queueColumns() *list {
	return &list{long: true, only: someQueues, flags: []flag{
		{name: "online", isSwitch: true, usage: "only queues that work"},
		{name: "offline", isSwitch: true, usage: "only queues whose node is down"},
		{name: "local", isSwitch: true, usage: "only queues on the node that answers"},
	}, initial: "name messages", columns: `name vhost type durable auto_delete exclusive arguments policy operator_policy
		effective_policy_definition state node messages messages_ready messages_unacknowledged messages_ram messages_persistent
		message_bytes message_bytes_ready message_bytes_unacknowledged message_bytes_ram message_bytes_persistent
		head_message_timestamp consumers consumer_utilisation consumer_capacity single_active_consumer_tag memory
		leader members online pid=name owner_pid=owner_pid_details.name exclusive_consumer_tag=single_active_consumer_tag
		exclusive_consumer_pid disk_reads disk_writes messages_ready_ram messages_unacknowledged_ram`}
}

// someQueues returns which queues the switches of list_queues select.
func someQueues(c *call) (func(mgmtclient.Object) bool, error) {
	online, offline, node := c.is("online"), c.is("offline"), ""
	if c.is("local") {
		overview, err := c.api.Object(c.ctx(), path("overview"))
		if err != nil {
			return nil, err
		}
		node = overview.Text("node")
	}
	if online == offline && node == "" {
		return nil, nil
	}
	return func(q mgmtclient.Object) bool {
		state := q.Text("state")
		down := state == "down" || state == "stopped"
		return (online == offline || down == offline) && (node == "" || q.Text("node") == node)
	}, nil
}

func exchangeColumns() *list {
	return &list{long: true, initial: "name type", columns: "name vhost type durable auto_delete internal arguments policy"}
}

func bindingColumns() *list {
	return &list{initial: "source_name source_kind destination_name destination_kind routing_key arguments",
		columns: "vhost source_name=source source_kind destination_name=destination destination_kind=destination_type routing_key arguments"}
}

// inVHost returns the path of a list that each virtual host has.
func inVHost(kind string) func(*call) string {
	return func(c *call) string { return path(kind, c.vhost) }
}

func purgeQueue(c *call) error {
	if err := c.delete(path("queues", c.vhost, c.arg(0), "contents"), nil); err != nil {
		return c.noQueue(err)
	}
	return c.say("queue %s purged", c.arg(0))
}

func deleteQueue(c *call) error {
	query := url.Values{}
	for _, name := range []string{"if-empty", "if-unused"} {
		if c.is(name) {
			query.Set(name, "true")
		}
	}
	if err := c.delete(path("queues", c.vhost, c.arg(0)), query); err != nil {
		return c.noQueue(err)
	}
	return c.say("queue %s deleted", c.arg(0))
}

func (c *call) noQueue(err error) error {
	return missing(err, "there is no queue %q in virtual host %q", c.arg(0), c.vhost)
}
