package restrictions

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/coder/websocket"
)

// stompListeners are asked only on a file that is about STOMP.
func stompListeners() []string { return []string{"stomp", "stomps", "ws", "wss"} }

type dialer func() (net.Conn, error)

func (s *site) askSTOMP(questions map[string]func() string, at map[string]string) {
	for _, name := range stompListeners() {
		e := endpoint{address: at[name], from: "127.0.0.1"}
		switch name {
		case "stomps":
			for client := range s.clients {
				questions["stomps, no login, "+client] = func() string { return stompUser(e.with(s.showing(client)).dial, "CONNECT") }
			}
			e.tls = s.showing("app")
		case "wss":
			e.tls = s.askTLS(questions, name, e)
		}
		over := func(e endpoint) dialer { return e.dial }
		if strings.HasPrefix(name, "ws") {
			over = func(e endpoint) dialer { return webSocket(e, "/stomp", nil) }
			questions[name+", at /ws"] = func() string { return stompUser(webSocket(e, "/ws", nil), "CONNECT") }
			for title, header := range map[string]http.Header{
				"listed origin":       {"Origin": {"https://shop.example"}},
				"other origin":        {"Origin": {"https://other.example"}},
				"HTTP login":          {"Authorization": {basic("otto", "secret")}},
				"HTTP wrong password": {"Authorization": {basic("otto", "wrong")}},
			} {
				questions[name+", "+title] = func() string { return stompUser(webSocket(e, "/stomp", header), "CONNECT login:anna passcode:secret") }
			}
		}
		for title, connect := range map[string]string{
			"no CONNECT": "", "no login": "CONNECT", "otto": "CONNECT login:otto passcode:secret",
			"otto, wrong password": "CONNECT login:otto passcode:wrong", "otto, no password": "CONNECT login:otto",
			"default user, no password": "CONNECT login:bert", "only a wrong password": "CONNECT passcode:wrong",
			"otto in closed": "CONNECT login:otto passcode:secret host:closed", "guest": "CONNECT login:guest passcode:guest",
		} {
			questions[name+", "+title] = func() string { return stompUser(over(e), connect) }
		}
		questions[name+", default user from afar"] = func() string {
			return stompUser(over(endpoint{e.address, "192.0.2.7", e.tls}), "CONNECT login:bert passcode:secret")
		}
	}
}

func (s *site) showing(client string) *tls.Config {
	c := s.servers.Trusting()
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return s.clients[client], nil }
	return c
}

func webSocket(e endpoint, path string, header http.Header) dialer {
	return func() (net.Conn, error) {
		transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return e.dial() }}
		defer transport.CloseIdleConnections()
		ws, _, err := websocket.Dial(context.Background(), "ws://localhost"+path,
			&websocket.DialOptions{HTTPClient: &http.Client{Transport: transport}, HTTPHeader: header, Subprotocols: []string{"v12.stomp"}})
		if err != nil {
			return nil, err
		}
		return websocket.NetConn(context.Background(), ws, websocket.MessageText), nil
	}
}

// stompUser learns who and where a client is from its rights: each user may declare only the queue of their name, in shop.
func stompUser(dial dialer, connect string) string {
	for _, user := range []string{"bert", "otto", "anna"} {
		in, declared := stompDeclares(dial, connect, user)
		if declared {
			return user + " in shop"
		}
		if !in {
			break
		}
	}
	return refused
}

func stompDeclares(dial dialer, connect, queue string) (in, declared bool) {
	c, err := dial()
	if err != nil {
		return false, false
	}
	defer c.Close()
	r := bufio.NewReader(c)
	call := func(head string) (command string) {
		_, _ = io.WriteString(c, strings.ReplaceAll(head, " ", "\n")+"\n\n\x00")
		for {
			frame, _ := r.ReadString(0)
			// Without CONNECT, there may be a CONNECTED all the same.
			if command, _, _ = strings.Cut(strings.TrimSpace(frame), "\n"); command != "CONNECTED" || head == connect {
				return command
			}
		}
	}
	if connect != "" && call(connect) != "CONNECTED" {
		return false, false
	}
	return true, call("SUBSCRIBE id:1 receipt:1 destination:/queue/"+queue) == "RECEIPT"
}
