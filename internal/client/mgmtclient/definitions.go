package mgmtclient

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
)

// definitionsPath returns the path for all definitions, or for those of one virtual host.
func definitionsPath(vhost string) string {
	if vhost == "" {
		return "/definitions"
	}
	return Path("definitions", vhost)
}

// Definitions exports the definitions of a broker, or of one virtual host.
func (c *Client) Definitions(ctx context.Context, vhost string, query url.Values) (file json.RawMessage, err error) {
	err = c.Send(ctx, Request{Method: http.MethodGet, Path: definitionsPath(vhost), Query: query}, &file)
	return withoutExclusiveBindings(file), err
}

// ImportDefinitions imports a file, or only tries to if the query contains dry-run=true.
// The broker has to be a WarrenMQ, because RabbitMQ returns no report. If the import
// fails, the Body of the StatusError contains a report too.
func (c *Client) ImportDefinitions(ctx context.Context, vhost string, query url.Values, file []byte) (report json.RawMessage, err error) {
	err = c.Send(ctx, Request{Method: http.MethodPost, Path: definitionsPath(vhost), Query: query, Body: json.RawMessage(file)}, &report)
	return report, err
}

// ImportIntoRabbitMQ imports a file, and expects no report.
func (c *Client) ImportIntoRabbitMQ(ctx context.Context, vhost string, file []byte) error {
	return c.Send(ctx, Request{Method: http.MethodPost, Path: definitionsPath(vhost), Body: json.RawMessage(file)}, nil)
}

// Features describes what is in use on a RabbitMQ besides queues and exchanges.
type Features struct {
	Product, Version string
	Nodes            int
	Plugins          []string       // enabled on any node
	PluginsKnown     bool           // false during the first seconds of a node
	Listeners        []string       // protocols, such as amqp/ssl
	Clients          map[string]int // number of connections by protocol, such as "AMQP 0-9-1"
}

// Features reads the features in use. The user needs the tag monitoring.
func (c *Client) Features(ctx context.Context) (f Features, err error) {
	var overview struct {
		Product   string `json:"product_name"`
		Version   string `json:"rabbitmq_version"`
		Listeners []struct {
			Protocol string `json:"protocol"`
		} `json:"listeners"`
	}
	if err := c.get(ctx, "/overview", &overview); err != nil {
		return f, err
	}
	f.Product, f.Version, f.Clients = overview.Product, overview.Version, make(map[string]int)
	for _, l := range overview.Listeners {
		f.Listeners = appendNew(f.Listeners, l.Protocol)
	}
	var nodes []struct {
		Plugins []string `json:"enabled_plugins"`
	}
	if err := c.get(ctx, "/nodes", &nodes); err != nil {
		return f, err
	}
	f.Nodes, f.PluginsKnown = len(nodes), true
	for _, n := range nodes {
		f.PluginsKnown = f.PluginsKnown && n.Plugins != nil
		for _, p := range n.Plugins {
			f.Plugins = appendNew(f.Plugins, p)
		}
	}
	connections, err := paged[struct {
		Protocol any `json:"protocol"`
	}](ctx, c, "/connections", nil)
	for _, x := range connections {
		if s, ok := x.Protocol.(string); ok {
			f.Clients[strings.TrimSpace(s)]++
		}
	}
	return f, err
}

func appendNew(list []string, s string) []string {
	for _, x := range list {
		if x == s {
			return list
		}
	}
	return append(list, s)
}
