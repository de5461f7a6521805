package mgmtclient

import "net/http"

// Through makes the client send its requests through what wrap makes of its way to the network.
func (c *Client) Through(wrap func(network http.RoundTripper) http.RoundTripper) {
	c.http.Transport = wrap(c.http.Transport)
}
