//go:build !linux

package loadgen

import (
	"net"
	"sync/atomic"
)

// socket is only used on Linux. On other systems the runtime handles every connection.
type socket struct{ net.Conn }

func adopt(*Client, *atomic.Bool) error { return nil }

func (c *Client) giveBack() {}

func (c *Client) reason(err error) error { return err }

func (p *publisher) drive(*socket) error { return nil }
