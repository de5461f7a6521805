package server

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// beating is lines with heartbeats.
type beating struct {
	lines
	send, expect time.Duration
}

func (p beating) Handshake(c *Conn) Handler {
	h := p.lines.Handshake(c)
	c.KeepAlive(p.send, p.expect, []byte("\n"))
	return h
}

// The two directions have intervals of their own. The client is silent, and counts the pings until it is cut.
func TestKeepAlive(t *testing.T) {
	const watched = time.Hour + time.Second/2
	for _, c := range []struct {
		send, expect, lasts time.Duration
		pings               int
	}{
		{0, 0, watched, 0},
		{time.Second, 0, watched, 3600},
		{time.Minute, 0, watched, 60},
		{0, 8 * time.Second, 8 * time.Second, 0},
		{time.Second, 8 * time.Second, 8 * time.Second, 7},
		{5 * time.Second, 8 * time.Second, 8 * time.Second, 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newUnservedRig(t, 0)
			near, far := net.Pipe()
			r.ServeConn(far, beating{send: c.send, expect: c.expect})
			client, began := login(t, near), time.Now()
			must(t, near.SetDeadline(began.Add(watched)))
			pings, _ := io.ReadAll(client.in)
			if lasted := time.Since(began); lasted != c.lasts || len(pings) != c.pings {
				t.Errorf("%+v: %d pings in %s", c, len(pings), lasted)
			}
		})
	}
}
