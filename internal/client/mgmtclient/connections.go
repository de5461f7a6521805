package mgmtclient

import (
	"context"
	"encoding/json"
	"net/url"
	"slices"
)

// HasConnection reports whether the user sees a connection to which its client has given this name.
func (c *Client) HasConnection(ctx context.Context, name string) (bool, error) {
	type row struct {
		Properties json.RawMessage `json:"client_properties"`
	}
	all, err := paged[row](ctx, c, "/connections", url.Values{"columns": {"client_properties.connection_name"}})
	return slices.ContainsFunc(all, func(r row) bool {
		var p struct {
			Name string `json:"connection_name"`
		}
		return json.Unmarshal(r.Properties, &p) == nil && p.Name == name // RabbitMQ writes an empty object as []
	}), err
}

// AMQPPort returns a port on which the broker listens for AMQP, if possible one with TLS or without as secure says. It is 0
// if the user may not see the listeners.
func (c *Client) AMQPPort(ctx context.Context, secure bool) (port int, withTLS bool, err error) {
	var overview struct {
		Listeners []struct {
			Protocol string `json:"protocol"`
			Port     int    `json:"port"`
		} `json:"listeners"`
	}
	err = c.get(ctx, "/overview", &overview)
	withTLS = secure
	for _, l := range overview.Listeners {
		if has := l.Protocol == "amqp/ssl"; (has || l.Protocol == "amqp") && (port == 0 || has == secure) {
			port, withTLS = l.Port, has
		}
	}
	return port, withTLS, err
}
