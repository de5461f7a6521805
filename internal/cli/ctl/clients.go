package ctl

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

const byName = "connections and channels are identified by their names, not by Erlang processes"

func clientVerbs() []Verb {
	everywhere := flag{name: "global", isSwitch: true, usage: "in all virtual hosts"}
	atMost := flag{name: "limit", initial: "0", usage: "maximum number of connections to close; 0 for all"}
	pause := flag{name: "per-connection-delay", initial: "0", usage: "milliseconds to wait after each connection, so that the clients do not all come back at once"}
	return []Verb{
		connectionColumns().verb("list_connections", "List connections of clients", byName, everywhereOf("connections"), nil),
		stompColumns().verb("list_stomp_connections", "List connections of STOMP clients", "the columns are those of list_connections", everywhereOf("connections"), nil),
		channelColumns().verb("list_channels", "List channels", byName, everywhereOf("channels"), nil),
		consumerColumns().verb("list_consumers", "List consumers", byName, inVHost("consumers"), nil),
		{Name: "close_connection", Args: "CONNECTION REASON", Short: "Close a connection, and tell the client why", Differs: byName, run: func(c *call) error {
			err := c.closeConnection(c.arg(0), c.arg(1))
			return c.done(missing(err, "there is no connection %q: see warren ctl list_connections name", c.arg(0)), "connection %s closed", c.arg(0))
		}},
		{Name: "close_all_connections", Args: "REASON", Short: "Close the connections to a virtual host, or all connections", flags: []flag{everywhere, atMost, pause}, run: closeAllConnections},
		{Name: "close_all_user_connections", Args: "USER REASON", Short: "Close the connections of a user", run: func(c *call) error {
			return c.done(c.closeAll(path("connections", "username", c.arg(0)), c.arg(1)), "connections of user %s closed", c.arg(0))
		}},
	}
}

func connectionColumns() *list {
	return &list{long: true, initial: "user peer_host peer_port state", columns: `name pid=name user vhost state host port peer_host peer_port
		ssl ssl_protocol ssl_cipher ssl_hash ssl_key_exchange peer_cert_subject peer_cert_issuer peer_cert_validity peer_cert_serial_number container_id
		channels channel_max protocol auth_mechanism timeout frame_max client_properties connected_at
		recv_oct recv_cnt send_oct send_cnt send_pend user_provided_name`}
}

func stompColumns() *list {
	l := connectionColumns()
	l.initial, l.columns = "conn_name protocol", l.columns+" conn_name=name"
	l.only = func(*call) (func(mgmtclient.Object) bool, error) {
		return func(o mgmtclient.Object) bool { return strings.Contains(o.Text("protocol"), "STOMP") }, nil
	}
	return l
}

func channelColumns() *list {
	return &list{long: true, initial: "name user consumer_count messages_unacknowledged", columns: `name pid=name connection=connection_details.name number
		user vhost transactional confirm consumer_count messages_unacknowledged messages_uncommitted acks_uncommitted
		messages_unconfirmed prefetch_count global_prefetch_count state`}
}

func consumerColumns() *list {
	return &list{initial: "queue_name channel_pid consumer_tag ack_required prefetch_count active arguments", columns: `queue_name=queue.name
		channel_pid=channel_details.name consumer_tag ack_required exclusive prefetch_count active activity_status arguments`}
}

// everywhereOf returns the path of a list that does not depend on the virtual host.
func everywhereOf(kind string) func(*call) string {
	return func(*call) string { return path(kind) }
}

func (c *call) closeConnection(name, reason string) error {
	return c.closeAll(path("connections", name), reason)
}

// closeAll closes the connections in a list of the API.
func (c *call) closeAll(path, reason string) error {
	header := http.Header{"X-Reason": {printable(reason)}}
	return c.api.Send(c.ctx(), mgmtclient.Request{Method: http.MethodDelete, Path: path, Header: header}, nil)
}

func closeAllConnections(c *call) error {
	from := path("vhosts", c.vhost, "connections")
	if c.is("global") {
		from = path("connections")
	}
	limit, err := strconv.Atoi(c.text("limit"))
	if err != nil || limit < 0 {
		return c.usage("--limit: %q is not a whole number", c.text("limit"))
	}
	pause, err := strconv.Atoi(c.text("per-connection-delay"))
	if err != nil || pause < 0 {
		return c.usage("--per-connection-delay: %q is not a number of milliseconds", c.text("per-connection-delay"))
	}
	all, err := c.api.Objects(c.ctx(), from)
	if err != nil {
		return c.noVHost(err)
	}
	closed := 0
	var failed []error
	for _, connection := range all {
		if limit > 0 && closed == limit {
			break
		}
		err := c.closeConnection(connection.Text("name"), c.arg(0))
		switch {
		case err == nil:
			closed++
		case status(err) != http.StatusNotFound: // on 404 the connection has already closed by itself
			failed = append(failed, err)
		}
		if pause > 0 {
			select {
			case <-time.After(time.Duration(pause) * time.Millisecond):
			case <-c.ctx().Done():
				return command.ErrInterrupted
			}
		}
	}
	if err := c.say("%d connections closed", closed); err != nil {
		return err
	}
	return errors.Join(failed...)
}
