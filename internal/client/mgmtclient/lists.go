package mgmtclient

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/mgmt/rows"
)

// The answers of the API are values of package rows.
type (
	Overview   = rows.Overview
	Whoami     = rows.Whoami
	Table      = rows.Table
	Rate       = rows.Rate
	Stats      = rows.Stats
	Queue      = rows.Queue
	Exchange   = rows.Exchange
	Binding    = rows.Binding
	Consumer   = rows.Consumer
	Channel    = rows.Channel
	Connection = rows.Connection
	Message    = rows.Message
)

// Overview reads /api/overview.
func (c *Client) Overview(ctx context.Context) (o Overview, err error) {
	err = c.get(ctx, "/overview", &o)
	if o.Warren != "" {
		o.Product, o.Version = "WarrenMQ", o.Warren
	}
	o.Product = cmp.Or(o.Product, "RabbitMQ") // versions before 3.8 do not name the product
	o.Version = cmp.Or(o.Version, o.RabbitMQ)
	return o, err
}

// Whoami reads /api/whoami.
func (c *Client) Whoami(ctx context.Context) (w Whoami, err error) {
	err = c.get(ctx, "/whoami", &w)
	return w, err
}

// InVHost returns the path of a list. If vhost is empty, it is the list for all virtual
// hosts.
func InVHost(list, vhost string) string {
	if vhost == "" {
		return Path(list)
	}
	return Path(list, vhost)
}

// Names returns the names that begin with prefix. kind is "queues", "exchanges",
// "vhosts", "users", "connections", "policies" or "operator-policies". For queues and
// exchanges it returns at most one page. An empty vhost means all virtual hosts. It is
// ignored for virtual hosts, users and connections.
func (c *Client) Names(ctx context.Context, kind, vhost, prefix string) (names []string, err error) {
	path, query := InVHost(kind, vhost), url.Values{"columns": {"name"}}
	switch kind {
	case "vhosts", "users", "connections":
		path = Path(kind)
	case "queues", "exchanges": // the other lists are shorter, and not all versions support pages for them
		query = url.Values{"columns": {"name"}, "page": {"1"}, "page_size": {strconv.Itoa(pageItems)},
			"use_regex": {"true"}, "name": {"^" + regexp.QuoteMeta(prefix)}}
	}
	var answer json.RawMessage
	if err := c.Send(ctx, Request{Method: http.MethodGet, Path: path, Query: query}, &answer); err != nil {
		return nil, err
	}
	var one struct {
		Items []struct {
			Name string `json:"name"`
		} `json:"items"`
	}
	into := any(&one)
	if bytes.HasPrefix(answer, []byte("[")) {
		into = &one.Items
	}
	if err := json.Unmarshal(answer, into); err != nil {
		return nil, fmt.Errorf("%s: %w", c.Address(), err)
	}
	for _, item := range one.Items {
		if strings.HasPrefix(item.Name, prefix) {
			names = append(names, item.Name)
		}
	}
	return names, nil
}

// Queues returns the queues of a virtual host, or of all if vhost is empty.
func (c *Client) Queues(ctx context.Context, vhost string) ([]Queue, error) {
	return paged[Queue](ctx, c, InVHost("queues", vhost), nil)
}

// Exchanges returns the exchanges of a virtual host, or of all.
func (c *Client) Exchanges(ctx context.Context, vhost string) ([]Exchange, error) {
	return paged[Exchange](ctx, c, InVHost("exchanges", vhost), nil)
}

// Bindings returns the bindings of a virtual host, or of all. The server does not support
// pages for this list.
func (c *Client) Bindings(ctx context.Context, vhost string) (all []Binding, err error) {
	err = c.get(ctx, InVHost("bindings", vhost), &all)
	return all, err
}

// Consumers returns the consumers of a virtual host, or of all. The server does not
// support pages for this list.
func (c *Client) Consumers(ctx context.Context, vhost string) (all []Consumer, err error) {
	err = c.get(ctx, InVHost("consumers", vhost), &all)
	return all, err
}

// Channels returns all channels that the user may see.
func (c *Client) Channels(ctx context.Context) ([]Channel, error) {
	return paged[Channel](ctx, c, "/channels", nil)
}

// Connections returns all connections that the user may see.
func (c *Client) Connections(ctx context.Context) ([]Connection, error) {
	return paged[Connection](ctx, c, "/connections", nil)
}

// Peek takes at most n messages from the head of a queue and requeues them. They are then
// marked as redelivered, and the delivery counts if the server counts deliveries.
func (c *Client) Peek(ctx context.Context, vhost, queue string, n int) ([]Message, error) {
	in := struct {
		Count    int    `json:"count"`
		Mode     string `json:"ackmode"`
		Encoding string `json:"encoding"`
		Truncate int    `json:"truncate"`
	}{n, "ack_requeue_true", "auto", 1}
	var out []Message
	err := c.Send(ctx, Request{Method: http.MethodPost, Path: Path("queues", vhost, queue, "get"), Body: in}, &out)
	return out, err
}

// StatsDelay is how old the counts can be, because RabbitMQ collects them every five
// seconds.
const StatsDelay = 5 * time.Second
