package ctl

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// namedConsumers is how many consumers explain_queue describes. The others are in
// list_consumers.
const namedConsumers = 10

func explainVerb() Verb {
	return Verb{Name: "explain_queue", Args: "QUEUE", Own: true, Short: "Say why a queue delivers nothing, and which consumers hold its messages", run: explainQueue}
}

// explainQueue prints the API's answer to why a queue delivers nothing. RabbitMQ's API has
// no such answer, so there the queue's figures have to say it.
func explainQueue(c *call) error {
	answer, err := c.api.Object(c.ctx(), path("queues", c.vhost, c.arg(0), "delivery"))
	if code := status(err); code == http.StatusNotFound || code == http.StatusBadRequest { // RabbitMQ 4 says the latter
		var queue mgmtclient.Object
		if queue, err = c.api.Object(c.ctx(), path("queues", c.vhost, c.arg(0))); err == nil {
			answer = explainFigures(queue)
		}
	}
	if err != nil {
		return c.noQueue(err)
	}
	if c.output.formatter == "json" {
		return c.line(compact(answer))
	}
	lines := []string{fmt.Sprintf("ready: %d, unacknowledged: %d, delayed: %d", number(answer["messages_ready"]), number(answer["messages_unacknowledged"]), number(answer["messages_delayed"]))}
	reasons, _ := answer["reasons"].([]any)
	if len(reasons) == 0 {
		lines = append(lines, "nothing keeps the queue from delivering its messages")
	}
	for _, r := range reasons {
		reason, _ := r.(object)
		lines = append(lines, cell(reason["text"]))
	}
	return c.line(strings.Join(append(lines, holders(answer)...), "\n"))
}

// holders describes the consumers that have unacknowledged messages.
func holders(answer mgmtclient.Object) (lines []string) {
	consumers, _ := answer["consumers"].([]any)
	for _, item := range consumers {
		fields, _ := item.(object)
		consumer := mgmtclient.Object(fields)
		unacked := number(consumer["messages_unacknowledged"])
		if unacked == 0 {
			continue
		}
		who := "a consumer of another user"
		if consumer["hidden"] != true {
			who = fmt.Sprintf("consumer %s on %s", printable(consumer.Text("consumer_tag")), printable(consumer.Text("channel_details.name")))
		}
		allowed := "no prefetch limit"
		if prefetch := number(consumer["prefetch_count"]); prefetch > 0 {
			allowed = fmt.Sprintf("prefetch %d", prefetch)
		}
		lines = append(lines, fmt.Sprintf("%s: %d unacknowledged, %s", who, unacked, allowed))
	}
	if more := len(lines) - namedConsumers; more > 0 {
		lines = append(lines[:namedConsumers], fmt.Sprintf("and %d more: see warren ctl list_consumers", more))
	}
	return lines
}

// explainFigures makes the same answer from the figures of a RabbitMQ's queue.
func explainFigures(queue mgmtclient.Object) mgmtclient.Object {
	reasons := []any{}
	add := func(code, text string) { reasons = append(reasons, object{"reason": code, "text": text}) }
	if state := queue.Text("state"); state != "" && state != "running" && state != "idle" && state != "flow" {
		add("state", "the queue does not work: its state is "+printable(state))
	}
	if number(queue["messages_ready"]) == 0 {
		add("empty", "no message is ready")
	}
	switch {
	case number(queue["consumers"]) == 0:
		add("no_consumer", "nobody consumes from the queue")
	case number(queue["messages_ready"]) > 0 && prefetchUsedUp(queue):
		add("prefetch", "all consumers have as many unacknowledged messages as their prefetch allows")
	}
	return mgmtclient.Object{"delivering": len(reasons) == 0, "reasons": reasons, "consumers": []any{},
		"messages_ready": queue["messages_ready"], "messages_unacknowledged": queue["messages_unacknowledged"]}
}

// prefetchUsedUp reports whether the consumers of a RabbitMQ's queue have all messages that they
// may have. Its consumer_capacity does not say it: it is an average that only comes near 0.
func prefetchUsedUp(queue mgmtclient.Object) bool {
	allowed := int64(0)
	consumers, _ := queue["consumer_details"].([]any)
	for _, item := range consumers {
		consumer, _ := item.(object)
		if consumer["active"] == false { // it waits until the single active consumer ends
			continue
		}
		prefetch := number(consumer["prefetch_count"])
		if prefetch == 0 {
			return false
		}
		allowed += prefetch
	}
	return allowed > 0 && number(queue["messages_unacknowledged"]) >= allowed
}
