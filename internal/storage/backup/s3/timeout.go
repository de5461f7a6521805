package s3

import (
	"context"
	"net"
	"net/http"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
)

// withTimeout returns a client that gives up a connection on which no byte moves for that long. A limit
// for whole requests would fail large pieces on slow lines, and so would the SDK's limit for reads,
// which also runs during an upload.
func withTimeout(c *awshttp.BuildableClient, timeout time.Duration) aws.HTTPClient {
	return c.WithReadTimeout(0).WithTransportOptions(func(t *http.Transport) {
		t.Protocols = new(http.Protocols)
		t.Protocols.SetHTTP1(true) // with HTTP/2, other requests would hide that one has stalled
		t.ForceAttemptHTTP2, t.TLSNextProto = false, nil
		if t.TLSClientConfig != nil {
			t.TLSClientConfig.NextProtos = nil
		}
		dial := t.DialContext
		t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return &idleConn{conn, timeout}, nil
		}
	}).Freeze()
}

// idleConn moves the deadline of both directions with each read and write.
type idleConn struct {
	net.Conn
	timeout time.Duration
}

func (c *idleConn) Read(b []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

func (c *idleConn) Write(b []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.timeout)); err != nil {
		return 0, err
	}
	return c.Conn.Write(b)
}
