package uiproxy

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/mgmt/rows"
)

// room keeps a job from pushing messages out of its targets: a full queue of RabbitMQ with the overflow drop-head
// confirms a copy and drops its oldest message. It cannot see what others publish during a batch.
type room struct {
	account *account
	vhost   string
	reaches map[mover.Route][]*limited // the limited queues that a route may lead to
	queues  map[string]*limited        // nil for a queue that drops nothing
}

// limited is a queue that drops its oldest messages when it is full.
type limited struct {
	name                  string
	maxMessages, maxBytes float64 // +Inf for no limit
	// messages and bytes are at least what it holds. AMQP does not tell the bytes, and the API's are old, so they are
	// only known once it has been empty.
	messages, bytes float64
	counted         bool // in this batch
}

// take reserves room for a copy. If there is none, it returns the name of the queue that is full.
func (r *room) take(ctx context.Context, to mover.Route, bodyBytes int) (full string, err error) {
	queues, known := r.reaches[to]
	if !known {
		if queues, err = r.find(ctx, to); err != nil {
			return "", fmt.Errorf("it is not known whether the target would drop messages: %w", err)
		}
		r.reaches[to] = queues
	}
	for _, q := range queues {
		if !q.counted {
			now, err := r.account.inspect(r.vhost, q.name)
			if err != nil {
				return "", err
			}
			if q.messages, q.counted = float64(now.Messages), true; now.Messages == 0 {
				q.bytes = 0
			}
		}
		if q.messages+1 > q.maxMessages || q.bytes+float64(bodyBytes) > q.maxBytes {
			return q.name, nil
		}
	}
	for _, q := range queues {
		q.messages, q.bytes = q.messages+1, q.bytes+float64(bodyBytes)
	}
	return "", nil
}

// endBatch has the queues counted again, because consumers make room.
func (r *room) endBatch() {
	for _, q := range r.queues {
		if q != nil {
			q.counted = false
		}
	}
}

// find returns the limited queues that a route may lead to.
func (r *room) find(ctx context.Context, to mover.Route) (found []*limited, err error) {
	names := []string{to.Key}
	if to.Exchange != "" {
		exchanges, err := r.account.api.Exchanges(ctx, r.vhost)
		if err != nil {
			return nil, err
		}
		bindings, err := r.account.api.Bindings(ctx, r.vhost)
		if err != nil {
			return nil, err
		}
		names = queuesBehind(to, exchanges, bindings)
	}
	for _, name := range names {
		if _, known := r.queues[name]; !known {
			q, err := r.account.describe(r.vhost, name, func(*rows.Queue) bool { return !r.account.withoutStats(ctx) })
			if status, ok := errors.AsType[*mgmtclient.StatusError](err); ok && status.Code == http.StatusNotFound {
				continue
			} else if err != nil {
				return nil, err
			}
			r.queues[name] = limitsOf(name, q)
		}
		if q := r.queues[name]; q != nil {
			found = append(found, q)
		}
	}
	return found, nil
}

// withoutStats reports whether RabbitMQ gathers no statistics, so that waiting for them is useless.
func (a *account) withoutStats(ctx context.Context) bool {
	about, err := a.api.Overview(ctx)
	return err == nil && about.DisableStats
}

// limitsOf returns nil for a queue that drops nothing to make room.
func limitsOf(name string, q *rows.Queue) *limited {
	limit := func(argument string) float64 {
		if n, ok := q.Argument(argument).(float64); ok {
			return n
		}
		return math.Inf(1)
	}
	l := &limited{name: name, maxMessages: limit("x-max-length"), maxBytes: limit("x-max-length-bytes"), bytes: math.Inf(1)}
	overflow := q.Argument("x-overflow")
	refuses := overflow == "reject-publish" || overflow == "reject-publish-dlx" && q.Type != "quorum"
	if refuses || q.Type == "stream" || math.IsInf(min(l.maxMessages, l.maxBytes), 1) {
		return nil
	}
	return l
}

// queuesBehind returns the queues that a route may lead to. Only of a direct exchange it knows which bindings cannot match.
func queuesBehind(to mover.Route, exchanges []rows.Exchange, bindings []rows.Binding) (queues []string) {
	sources := []string{to.Exchange}
	add := func(list *[]string, name string) {
		if !slices.Contains(*list, name) {
			*list = append(*list, name)
		}
	}
	for i := 0; i < len(sources); i++ {
		at := slices.IndexFunc(exchanges, func(x rows.Exchange) bool { return x.Name == sources[i] })
		if at < 0 {
			continue
		}
		x := &exchanges[at]
		for _, alternate := range []any{x.Arguments["alternate-exchange"], x.Policy["alternate-exchange"]} {
			if name, ok := alternate.(string); ok {
				add(&sources, name)
			}
		}
		for _, b := range bindings {
			switch {
			case b.Source != x.Name || x.Type == "direct" && b.Key != to.Key:
			case b.DestinationType == "queue":
				add(&queues, b.Destination)
			default:
				add(&sources, b.Destination)
			}
		}
	}
	return queues
}
