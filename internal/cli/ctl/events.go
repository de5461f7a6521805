package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// eventsVerb prints events as lines of JSON, until it is interrupted or the duration is
// over.
func eventsVerb() Verb {
	return Verb{
		Name: "consume_event_stream", Short: "Print what happens in the broker, as lines of JSON, until interrupted",
		Differs: "it works with WarrenMQ only, because RabbitMQ's API has no events, and prints those that the user may see",
		flags: []flag{
			{name: "duration", short: "d", initial: "0", usage: "end after this time, in seconds or with a unit; 0 for never"},
			{name: "pattern", initial: "#", usage: "only events that match, such as queue.* or connection.#"},
		},
		run: consumeEvents,
	}
}

// duration returns a context that ends after the time in the flag "duration".
func (c *call) duration() (context.Context, context.CancelFunc, error) {
	text := c.text("duration")
	if text == "0" {
		ctx, cancel := context.WithCancel(c.ctx())
		return ctx, cancel, nil
	}
	var d seconds
	if err := d.Set(text); err != nil {
		return nil, nil, c.usage("--duration: %v", err)
	}
	ctx, cancel := context.WithTimeout(c.ctx(), time.Duration(d))
	return ctx, cancel, nil
}

func consumeEvents(c *call) error {
	ctx, cancel, err := c.duration()
	if err != nil {
		return err
	}
	defer cancel()
	wanted := eventPattern(c.text("pattern"))
	for {
		err := c.api.Events(ctx, func(event string) error {
			var o struct{ Event string }
			if err := json.Unmarshal([]byte(event), &o); err != nil || !wanted.MatchString(o.Event) {
				return err
			}
			return c.line(event)
		})
		switch {
		case status(err) == http.StatusNotFound:
			return missing(err, "%s has no event stream over HTTP: for RabbitMQ there is rabbitmq-diagnostics consume_event_stream", c.api.Address())
		case errors.Is(ctx.Err(), context.DeadlineExceeded):
			return nil // the duration is over
		case err != nil:
			return err
		}
		select { // the broker has ended the stream, which it does every ten minutes
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// eventPattern translates a topic pattern: * stands for one word, # for any words.
func eventPattern(pattern string) *regexp.Regexp {
	text := strings.NewReplacer(`\.#`, `(\..*)?`, `\*`, `[^.]*`, `#`, `.*`).Replace(regexp.QuoteMeta(pattern))
	return regexp.MustCompile("^" + text + "$")
}

// countVerbs show or forget what the broker has counted.
func countVerbs() []Verb {
	everywhere := flag{name: "all", isSwitch: true, usage: "on all nodes of the cluster"}
	reset := func(c *call, segments ...string) error {
		node, err := c.node()
		if err != nil {
			return err
		}
		return c.delete(mgmtclient.Path(append(segments, node.Text("name"))...), nil)
	}
	return []Verb{
		{Name: "list_node_auth_attempt_stats", Short: "Count logins, by protocol", run: loginStats, flags: []flag{
			{name: "by-source", isSwitch: true, usage: "by address and user, if the broker counts these (WarrenMQ does not)"},
		}},
		{Name: "reset_stats_db", Short: "Forget the recorded metrics of the last hour; counters go on", flags: []flag{everywhere}, run: func(c *call) error {
			if c.is(everywhere.name) {
				return c.delete(path("reset"), nil)
			}
			return c.done(reset(c, "reset"), "the recorded metrics are deleted")
		}},
		{Name: "reset_node_auth_attempt_metrics", Short: "Begin to count logins anew", run: func(c *call) error {
			return c.done(reset(c, "auth", "attempts"), "the counters of logins are 0")
		}},
	}
}

func loginStats(c *call) error {
	node, err := c.node()
	if err != nil {
		return err
	}
	if c.is("by-source") {
		return c.printList(&list{columns: "remote_address username protocol auth_attempts auth_attempts_failed auth_attempts_succeeded"}, path("auth", "attempts", node.Text("name"), "source"))
	}
	return c.printList(&list{columns: "protocol auth_attempts auth_attempts_failed auth_attempts_succeeded"}, path("auth", "attempts", node.Text("name")))
}
