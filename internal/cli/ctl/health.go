package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

func healthVerbs() []Verb {
	// check makes a verb for one health check of the API. {0} stands for the first
	// argument.
	check := func(name, args, short, healthy string, segments ...string) Verb {
		return Verb{Name: name, Args: args, Short: short, run: func(c *call) error {
			return c.check(healthy, slices.Clone(segments)...)
		}}
	}
	expiration := check("check_certificate_expiration", "", "Check that no certificate of the broker is about to expire", "no certificate expires within that time")
	expiration.flags = []flag{{name: "within", initial: "4", usage: "number of units"}, {name: "unit", initial: "weeks", usage: "days, weeks, months or years"}}
	expiration.run = func(c *call) error {
		return c.check("no certificate expires within "+c.text("within")+" "+c.text("unit"), "certificate-expiration", c.text("within"), c.text("unit"))
	}
	return []Verb{
		{Name: "ping", Short: "Check that the broker answers", Differs: "it asks the port of the management API, not the operating system's process", run: ping},
		check("check_running", "", "Check that the broker is running, and not in maintenance mode", "the broker is running", inServiceCheck),
		check("is_running", "", "Check that the broker is running; the same as check_running", "the broker is running", inServiceCheck),
		check("check_alarms", "", "Check that no alarm is in effect, such as low memory or disk space", "no alarm is in effect", "alarms"),
		check("check_local_alarms", "", "Check that no alarm is in effect on this node of a cluster", "no alarm is in effect", "local-alarms"),
		check("check_virtual_hosts", "", "Check that all virtual hosts are running", "all virtual hosts are running", "virtual-hosts"),
		check("check_port_listener", "PORT", "Check that the broker listens on a port", "the broker listens on port {0}", "port-listener", "{0}"),
		check("check_protocol_listener", "PROTOCOL", "Check that the broker listens for a protocol, such as amqp or http", "the broker listens for {0}", "protocol-listener", "{0}"),
		{Name: "check_port_connectivity", Short: "Check that this machine can connect to all ports of the broker", run: checkPorts,
			Differs: "it connects from the machine on which it runs to the host of the API, and skips the ports for other nodes of a cluster", flags: []flag{
				{name: "address", short: "a", usage: "connect to this address instead"},
			}},
		expiration,
		check("check_if_node_is_quorum_critical", "", "Check that no quorum queue loses its majority if this node of a cluster stops", "no queue needs this node", quorumCheck),
		check("has_reached_target_cluster_size", "", "Check that the cluster has as many nodes as it should have", "the cluster has all its nodes", "reached-target-cluster-size"),
		check("check_if_metadata_store_is_initialized", "", "Check that the broker has read its virtual hosts, users and queues", "all definitions are there", "metadata-store", "initialized"),
		check("check_if_metadata_store_is_initialized_with_data", "", "Check that the broker has read them, and that there are some", "all definitions are there", "metadata-store", "initialized", "with-data"),
		{Name: "check_if_any_deprecated_features_are_used", Short: "Check that nobody uses features that later versions of RabbitMQ remove", run: func(c *call) error {
			used, err := c.api.Objects(c.ctx(), path("deprecated-features", "used"))
			if err != nil {
				return err
			}
			if len(used) > 0 {
				return fmt.Errorf("the check failed: deprecated features are in use: %s", strings.Join(texts(used, "name"), ", "))
			}
			return c.say("no deprecated feature is in use")
		}},
		check("node_health_check", "", "Check that the broker works", "the broker works", "virtual-hosts"),
		{Name: "await_startup", Short: "Wait until the broker answers and serves clients", run: awaitStartup},
		{Name: "wait", Args: "[PIDFILE]", Short: "Wait until the broker answers and serves clients: the same as await_startup", run: awaitStartup, Differs: "it asks the management API and does not read the file", flags: []flag{
			{name: "pid", short: "P", usage: "without effect"},
		}},
	}
}

// ping needs no user if the broker has /livez, just as the rabbitmqctl in a container
// needs none. It also fails if the broker answers that it should be restarted.
func ping(c *call) error {
	err := c.api.Send(c.ctx(), mgmtclient.Request{Method: http.MethodGet, Path: "/livez", Outside: true}, nil)
	var answer *mgmtclient.StatusError
	switch {
	case err == nil:
		return c.say("%s answers", c.api.Address())
	case !errors.As(err, &answer):
		return err
	case answer.Code == http.StatusServiceUnavailable:
		return fmt.Errorf("%s says that it has to be restarted: %s", c.api.Address(), answer.Reason)
	}
	if _, err := c.api.Overview(c.ctx()); err != nil { // RabbitMQ has no such page
		return err
	}
	return c.say("%s answers", c.api.Address())
}

// check asks for a health check. In the path and in the answer, {0} stands for the first
// argument.
func (c *call) check(healthy string, segments ...string) error {
	for i, s := range segments {
		segments[i] = strings.ReplaceAll(s, "{0}", c.arg(0))
	}
	err := healthCheck(c.ctx(), c.api, segments...)
	var answer *mgmtclient.StatusError
	switch {
	case err == nil:
		return c.say("%s", strings.ReplaceAll(healthy, "{0}", c.arg(0)))
	case errors.As(err, &answer) && answer.Code == http.StatusServiceUnavailable:
		return fmt.Errorf("the check failed: %s", answer.Reason)
	}
	return missing(err, "%s has no such health check: its version is too old", c.api.Address())
}

const inServiceCheck = "is-in-service"

func healthCheck(ctx context.Context, api *mgmtclient.Client, segments ...string) error {
	at := path(append([]string{"health", "checks"}, segments...)...)
	err := api.Send(ctx, mgmtclient.Request{Method: http.MethodGet, Path: at}, nil)
	if status(err) == http.StatusNotFound && segments[0] == inServiceCheck {
		_, err = api.Overview(ctx) // RabbitMQ 3 does not have this check, but its API only answers while the broker runs
	}
	return err
}

// listeners returns the ports on which the broker listens.
func (c *call) listeners() ([]mgmtclient.Object, error) {
	overview, err := c.api.Object(c.ctx(), path("overview"))
	if err != nil {
		return nil, err
	}
	list, isList := overview["listeners"].([]any)
	if !isList {
		return nil, fmt.Errorf("%s does not show its listeners to this user: give the user the tag monitoring or administrator", c.api.Address())
	}
	var all []mgmtclient.Object
	for _, item := range list {
		if l, ok := item.(object); ok {
			all = append(all, l)
		}
	}
	return all, nil
}

func checkPorts(c *call) error {
	all, err := c.listeners()
	if err != nil {
		return err
	}
	host := cmp.Or(c.text("address"), c.api.Host())
	var reached []string
	var failed []error
	for _, l := range all {
		if l.Text("protocol") == "clustering" {
			continue
		}
		port := fmt.Sprint(l["port"])
		dialer := net.Dialer{Timeout: c.to.Timeout}
		conn, err := dialer.DialContext(c.ctx(), "tcp", net.JoinHostPort(host, port))
		if err != nil {
			failed = append(failed, fmt.Errorf("port %s (%s): %w", port, l.Text("protocol"), err))
			continue
		}
		_ = conn.Close() // nothing was sent
		reached = append(reached, port)
	}
	if len(failed) > 0 {
		return errors.Join(failed...)
	}
	return c.say("%s answers on %s %s", host, map[bool]string{true: "port", false: "ports"}[len(reached) == 1], strings.Join(reached, ", "))
}
