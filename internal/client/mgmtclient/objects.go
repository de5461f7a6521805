package mgmtclient

import (
	"bytes"
	"context"
	"encoding/json"
	"net/url"
	"strings"
)

// Object has everything that the API returns about one object. Numbers are json.Number,
// so that large ones keep all digits.
type Object map[string]any

// UnmarshalJSON implements json.Unmarshaler.
func (o *Object) UnmarshalJSON(b []byte) error {
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	return d.Decode((*map[string]any)(o))
}

// Member returns the value at a path, with dots between the names of nested objects. It
// is nil if there is none.
func (o Object) Member(path string) any {
	var value any = map[string]any(o)
	for name := range strings.SplitSeq(path, ".") {
		inner, _ := value.(map[string]any)
		value = inner[name]
	}
	return value
}

// Text returns the string at a path, or "" if there is none.
func (o Object) Text(path string) string {
	s, _ := o.Member(path).(string)
	return s
}

// Object reads the object at a path of the API.
func (c *Client) Object(ctx context.Context, path string) (o Object, err error) {
	err = c.get(ctx, path, &o)
	return o, err
}

// Objects reads the list at a path of the API.
func (c *Client) Objects(ctx context.Context, path string) (all []Object, err error) {
	err = c.get(ctx, path, &all)
	return all, err
}

// PagedObjects reads a long list page by page. The list may be queues, exchanges,
// connections or channels, because RabbitMQ fails if it is asked for pages of some
// others. The query can select members with "columns".
func (c *Client) PagedObjects(ctx context.Context, path string, query url.Values) ([]Object, error) {
	return paged[Object](ctx, c, path, query)
}
