package server

import "testing"

// TestLoopback: who may log in as a user that is limited to this machine.
func TestLoopback(t *testing.T) {
	const here, there = "127.0.0.1:1234", "192.0.2.9:1234"
	for _, c := range []struct {
		proxy      bool
		from, peer string
		want       bool
	}{
		{false, here, here, true},
		{false, there, there, false},
		{true, here, "127.0.0.9:1", true},
		{true, here, there, false},
		{true, here, here, false},           // the load balancer does not say who it is
		{true, there, "127.0.0.1:1", false}, // said from another machine
	} {
		x := &Conn{from: c.from, peer: c.peer, transport: Transport{Proxy: c.proxy}}
		if got := x.loopback(); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
