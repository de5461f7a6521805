package status

import "testing"

func TestProtocolNames(t *testing.T) {
	for _, c := range []struct {
		protocol                      Protocol
		web                           bool
		name, term, listener, overTLS string
	}{
		{AMQP091, false, "AMQP 0-9-1", "{0,9,1}", "amqp", "amqp/ssl"},
		{STOMP, false, "STOMP 1.2", `{'STOMP',"1.2"}`, "stomp", "stomp/ssl"},
		{STOMP, true, "Web STOMP 1.2", `{'Web STOMP',"1.2"}`, "http/web-stomp", "https/web-stomp"},
	} {
		conn := Connection{Client: Client{Protocol: c.protocol}, ProtocolVersion: "1.2", WebSocket: c.web}
		got := [...]string{conn.ProtocolName(), conn.ProtocolTerm(), c.protocol.Listener(false, c.web), c.protocol.Listener(true, c.web)}
		if want := [...]string{c.name, c.term, c.listener, c.overTLS}; got != want {
			t.Errorf("names are %q, want %q", got, want)
		}
	}
}
