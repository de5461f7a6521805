package mgmtclient

import (
	"cmp"
	"context"
	"slices"

	"github.com/warrenmq/warren/internal/core/deadletter"
)

// DeadLetterQueue is a queue in which dead letters end up.
type DeadLetterQueue struct {
	VHost    string   `json:"vhost"`
	Name     string   `json:"name"`
	Messages int      `json:"messages"`
	Ready    int      `json:"ready"`
	Unacked  int      `json:"unacknowledged"`
	From     []string `json:"from"` // queues whose dead letters end up here; empty for lost messages
}

// DeadLetterQueues follows the dead letters of all queues, in one virtual host or in all,
// and returns the queues in which they end up. A queue is left out if its own dead
// letters lead back to it: it is a work queue with a retry queue, or that retry queue.
func (c *Client) DeadLetterQueues(ctx context.Context, vhost string) ([]DeadLetterQueue, error) {
	queues, err := c.Queues(ctx, vhost)
	if err != nil {
		return nil, err
	}
	bindings, err := c.Bindings(ctx, vhost)
	if err != nil {
		return nil, err
	}
	exchanges, err := c.Exchanges(ctx, vhost)
	if err != nil {
		return nil, err
	}
	return deadLetterQueues(queues, exchanges, bindings), nil
}

// place is a queue or an exchange of a virtual host.
type place struct{ vhost, name string }

func deadLetterQueues(queues []Queue, exchanges []Exchange, bindings []Binding) []DeadLetterQueue {
	kinds := map[place]string{}
	for _, e := range exchanges {
		kinds[place{e.VHost, e.Name}] = e.Type
	}
	from := map[place][]Binding{}
	for _, b := range bindings {
		from[place{b.VHost, b.Source}] = append(from[place{b.VHost, b.Source}], b)
	}
	targets, sources := map[place][]place{}, map[place][]string{}
	for i := range queues {
		q := &queues[i]
		if parking, ok := q.Argument("x-parking-queue").(string); ok && parking != q.Name {
			sources[place{q.VHost, parking}] = append(sources[place{q.VHost, parking}], q.Name)
		}
		exchange, has := q.Argument("x-dead-letter-exchange").(string)
		if !has || deadletter.InDelayNetwork(q.Name) { // its levels dead-letter on purpose
			continue
		}
		at := place{q.VHost, q.Name}
		key, keyed := q.Argument("x-dead-letter-routing-key").(string)
		for _, name := range reached(exchange, key, keyed, q, kinds, from) {
			to := place{q.VHost, name}
			targets[at] = append(targets[at], to)
			sources[to] = append(sources[to], q.Name)
		}
	}
	var found []DeadLetterQueue
	for i := range queues {
		q := &queues[i]
		at := place{q.VHost, q.Name}
		lost := deadletter.InDelayNetwork(q.Name) && !deadletter.IsDelayQueue(q.Name)
		if !lost && (len(sources[at]) == 0 || leadsTo(targets, at, at)) {
			continue
		}
		slices.Sort(sources[at])
		found = append(found, DeadLetterQueue{VHost: q.VHost, Name: q.Name, Messages: q.Messages, Ready: q.Ready, Unacked: q.Unacked,
			From: append([]string{}, slices.Compact(sources[at])...)})
	}
	slices.SortFunc(found, func(a, b DeadLetterQueue) int {
		return cmp.Or(cmp.Compare(a.VHost, b.VHost), cmp.Compare(a.Name, b.Name))
	})
	return found
}

// reached returns the queues that a dead letter of q can reach through an exchange. For
// direct exchanges it compares the key, if that is known. For exchanges that route by
// pattern or headers, all bound queues count as reached.
func reached(exchange, key string, keyed bool, q *Queue, kinds map[place]string, from map[place][]Binding) (names []string) {
	if exchange == "" {
		if keyed {
			return []string{key}
		}
		return nil // the message keeps its key, which led to q itself, so the server drops it
	}
	seen, open := map[string]bool{exchange: true}, []string{exchange}
	for len(open) > 0 {
		at := place{q.VHost, open[0]}
		open = open[1:]
		for _, b := range from[at] {
			switch {
			case keyed && kinds[at] == "direct" && b.Key != key:
			case b.DestinationType == "queue":
				names = append(names, b.Destination)
			case !seen[b.Destination]:
				seen[b.Destination] = true
				open = append(open, b.Destination)
			}
		}
	}
	return names
}

// leadsTo reports whether dead letters of one queue can get to another one.
func leadsTo(targets map[place][]place, start, end place) bool {
	seen, open := map[place]bool{}, slices.Clone(targets[start])
	for len(open) > 0 {
		at := open[0]
		open = open[1:]
		if at == end {
			return true
		}
		if !seen[at] {
			seen[at] = true
			open = append(open, targets[at]...)
		}
	}
	return false
}
