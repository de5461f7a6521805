package ctl

import (
	"encoding/json"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// logInterval is how often log_tail_stream asks for new lines.
const logInterval = time.Second

func supportVerbs() []Verb {
	const asJSON = "each line is JSON, and the API of RabbitMQ does not have them"
	// idle makes a verb for something that this broker does by itself.
	idle := func(name, short, why string) Verb {
		return Verb{Name: name, Short: short, Differs: "it does nothing, because " + why, local: true, run: func(c *call) error {
			return c.say("nothing to do: %s", why)
		}}
	}
	const vhosts = "virtual hosts cannot fail individually"
	return []Verb{
		{Name: "log_tail", Short: "Print the latest lines of the broker's log", Differs: asJSON, run: logTail, flags: []flag{
			{name: "number", short: "N", initial: "50", usage: "how many lines"},
		}},
		{Name: "log_tail_stream", Short: "Print new lines of the broker's log, until interrupted", Differs: asJSON, run: logStream, flags: []flag{
			{name: "duration", short: "d", initial: "0", usage: "end after this time, in seconds or with a unit; 0 for never"},
		}},
		{Name: "report", Short: "Print what a report about a problem needs: the state, the configuration and all lists", run: report},
		{Name: "list_unresponsive_queues", Short: "Check that all queues answer", Differs: "it prints nothing if all queues answer, and fails otherwise", run: unresponsive, flags: []flag{
			{name: "local", isSwitch: true, usage: "without effect"}, {name: "queue-timeout", usage: "without effect: use --timeout"},
		}},
		{Name: "plugins", Args: "ACTION [PLUGIN]...", Own: true, local: true, run: plugins, flags: pluginFlags(),
			Short: "Answer as rabbitmq-plugins does: list, is_enabled, enable, disable or set"},
		idle("force_gc", "Collect garbage in all processes", "the broker returns unused memory by itself"),
		idle("restart_vhost", "Start a virtual host that has failed", vhosts),
		idle("reconcile_vhosts", "Start all virtual hosts that have failed", vhosts),
	}
}

// logLines returns the lines that the broker has kept from this position on, and the
// position of the next one.
func (c *call) logLines(from int) (lines []json.RawMessage, next int, err error) {
	var answer struct {
		Lines []json.RawMessage `json:"lines"`
		Next  int               `json:"next"`
	}
	err = c.api.Send(c.ctx(), mgmtclient.Request{Method: "GET", Path: path("log"), Query: url.Values{"from": {strconv.Itoa(from)}}}, &answer)
	return answer.Lines, answer.Next, missing(err, "%s does not show its log: read it where the broker runs", c.api.Address())
}

func logTail(c *call) error {
	n, err := strconv.Atoi(c.text("number"))
	if err != nil || n < 1 {
		return c.usage("--number: %q is not a number of lines", c.text("number"))
	}
	lines, _, err := c.logLines(0)
	if err != nil {
		return err
	}
	return c.printLog(lines[max(0, len(lines)-n):])
}

func (c *call) printLog(lines []json.RawMessage) error {
	for _, line := range lines {
		if err := c.line(string(line)); err != nil {
			return err
		}
	}
	return nil
}

func logStream(c *call) error {
	ctx, cancel, err := c.duration()
	if err != nil {
		return err
	}
	defer cancel()
	_, next, err := c.logLines(0)
	tick := time.NewTicker(logInterval)
	defer tick.Stop()
	for err == nil {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
		var lines []json.RawMessage
		if lines, next, err = c.logLines(next); err == nil {
			err = c.printLog(lines)
		}
	}
	return err
}

// report runs other verbs, one after the other. If one fails, the report has its error
// instead, because a broker that needs a report may not answer everything.
func report(c *call) error {
	vhosts, err := c.everyVHost()
	if err != nil {
		return err
	}
	err = c.reportVerbs(strings.Fields(`status cluster_status memory_breakdown environment list_vhosts list_users list_global_parameters
		list_connections list_channels list_node_auth_attempt_stats log_tail`), "")
	own := *c
	for _, name := range vhosts {
		if err != nil {
			return err
		}
		own.vhost = name
		err = own.reportVerbs(strings.Fields(`list_permissions list_policies list_operator_policies list_parameters list_queues list_exchanges
			list_bindings list_consumers`), " of virtual host "+printable(name))
	}
	return err
}

func (c *call) reportVerbs(names []string, of string) error {
	var all []Verb
	for _, section := range Verbs() {
		all = append(all, section.Verbs...)
	}
	for _, name := range names {
		v := all[slices.IndexFunc(all, func(v Verb) bool { return v.Name == name })]
		if err := c.line("== " + name + of + " =="); err != nil {
			return err
		}
		own := *c
		own.args, own.cmd = nil, v.command(&options{}) // with the initial values of its flags
		own.cmd.SetContext(c.ctx())
		own.cmd.SetOut(c.cmd.OutOrStdout())
		end := ""
		if err := v.run(&own); err != nil {
			end = err.Error() + "\n"
		}
		if err := c.line(end); err != nil {
			return err
		}
	}
	return nil
}

// unresponsive reads the state of each queue. The list would not come back if one of them
// did not answer.
func unresponsive(c *call) error {
	_, err := c.api.PagedObjects(c.ctx(), path("queues"), url.Values{"columns": {"name,state"}})
	return err
}
