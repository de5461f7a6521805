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
