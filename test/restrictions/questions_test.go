package restrictions

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
)

const (
	patience = time.Minute
	refused  = "refused"
)

func listens(address string) bool {
	if address == "" {
		return false
	}
	c, err := net.Dial("tcp", address)
	if err == nil {
		c.Close()
	}
	return err == nil
}

func awaitListener(t *testing.T, address string) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(patience); !listens(address); <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("nothing listens at %s", address)
		}
	}
}

// ask puts all questions at the same time, because some refusals take three seconds.
func (s *site) ask(at map[string]string) map[string]string {
	questions := map[string]func() string{}
	for _, name := range listeners() {
		open := listens(at[name])
		questions[name+" listens"] = func() string { return fmt.Sprint(open) }
		if !open {
			continue
		}
		var usual *tls.Config
		if name == "amqps" || name == "https" || name == "metrics-tls" {
			usual = s.askTLS(questions, name, at[name])
		}
		switch {
		case strings.HasPrefix(name, "amqp"):
			questions[name+" offers"] = func() string { offered, _ := login(at[name], usual, "", ""); return offered }
			for _, mechanism := range []string{"PLAIN", "AMQPLAIN", "EXTERNAL"} {
				questions[name+", "+mechanism] = func() string { _, who := login(at[name], usual, mechanism, "otto"); return who }
			}
			for _, user := range []string{"first", "guest"} {
				questions[name+", user "+user] = func() string { _, who := login(at[name], usual, "PLAIN", user); return who }
			}
		case strings.HasPrefix(name, "http"):
			for _, user := range []string{"", "otto", "first", "guest"} {
				questions[fmt.Sprintf("%s, whoami as %q", name, user)] = func() string { return request(http.MethodGet, at[name], usual, s.prefix()+"/api/whoami", user) }
			}
			for _, queue := range []string{"allowed", "forbidden"} {
				questions[name+", first declares "+queue] = func() string {
					return request(http.MethodPut, at[name], usual, s.prefix()+"/api/queues/%2F/"+queue, "first")
				}
			}
			for _, path := range []string{"/api/whoami", "/metrics", s.prefix() + "/", s.prefix() + "/api/vhosts/closed/permissions"} {
				questions[name+", "+path] = func() string { return request(http.MethodGet, at[name], usual, path, "otto") }
			}
		default:
			for _, user := range []string{"", "otto", "first"} {
				questions[fmt.Sprintf("%s, /metrics as %q", name, user)] = func() string { return request(http.MethodGet, at[name], usual, "/metrics", user) }
			}
		}
	}
	answers := map[string]string{}
	var mu sync.Mutex
	var all sync.WaitGroup
	for question, f := range questions {
		all.Go(func() {
			answer := f()
			mu.Lock()
			defer mu.Unlock()
			answers[question] = answer
		})
	}
	all.Wait()
	return answers
}

func (s *site) prefix() string {
	_, rest, _ := strings.Cut(s.conf, "path_prefix = ")
	prefix, _, _ := strings.Cut(rest, "\n")
	return prefix
}

// askTLS adds the questions about a listener with TLS, and returns a client that may connect.
func (s *site) askTLS(questions map[string]func() string, name, address string) *tls.Config {
	showing := func(client string) *tls.Config {
		c := s.servers.Trusting()
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return s.clients[client], nil }
		return c
	}
	usual := showing("app")
	if handshake(address, usual) == refused {
		usual = showing("operator")
	}
	for client := range s.clients {
		questions[name+", handshake of "+client] = func() string { return handshake(address, showing(client)) }
		if name == "amqps" {
			questions[name+", EXTERNAL of "+client] = func() string { _, who := login(address, showing(client), "EXTERNAL", ""); return who }
		}
	}
	for _, version := range []uint16{tls.VersionTLS11, tls.VersionTLS12, tls.VersionTLS13} {
		c := usual.Clone()
		c.MinVersion, c.MaxVersion = version, version
		questions[name+", only "+tls.VersionName(version)] = func() string { return handshake(address, c) }
	}
	for _, suite := range []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA} {
		c := usual.Clone()
		c.MaxVersion, c.CipherSuites = tls.VersionTLS12, []uint16{suite}
		questions[name+", only "+tls.CipherSuiteName(suite)] = func() string { return handshake(address, c) }
	}
	if name == "amqps" && strings.Contains(s.conf, "reuse_sessions") {
		c := usual.Clone()
		c.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		questions[name+", second handshake"] = func() string { handshake(address, c); return handshake(address, c) }
	}
	return usual
}

// handshake also waits for an answer, because in TLS 1.3 a server refuses a certificate after the
// client has finished. A server for AMQP answers a request of HTTP with its protocol header.
func handshake(address string, config *tls.Config) string {
	c, err := tls.Dial("tcp", address, config)
	if err != nil {
		return refused
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(patience))
	io.WriteString(c, "GET /none HTTP/1.1\r\nHost: localhost\r\n\r\n")
	if n, _ := c.Read(make([]byte, 1)); n == 0 {
		return refused
	}
	state := c.ConnectionState()
	return fmt.Sprintf("%s with the certificate %s, resumed %v", tls.VersionName(state.Version), state.PeerCertificates[0].Subject.CommonName, state.DidResume)
}

func password(user string) string {
	if user == "guest" {
		return "guest"
	}
	return "secret"
}

// login uses a mechanism whether it is offered or not. It learns who it is from the refusal of a
// virtual host that nobody may open. WarrenMQ has no ANONYMOUS, which is left out of the offer.
func login(address string, config *tls.Config, mechanism, user string) (offered, who string) {
	c, err := net.Dial("tcp", address)
	if err != nil {
		return refused, refused
	}
	defer c.Close()
	c.SetDeadline(time.Now().Add(patience))
	if config != nil {
		c = tls.Client(c, config)
	}
	io.WriteString(c, wire.ProtocolHeader)
	start, ok := next(c).(*wire.ConnectionStart)
	if !ok {
		return refused, refused
	}
	names := slices.DeleteFunc(strings.Fields(start.Mechanisms), func(m string) bool { return m == "ANONYMOUS" })
	if offered = fmt.Sprint(slices.Sorted(slices.Values(names))); mechanism == "" {
		return offered, ""
	}
	field := func(name, value string) string {
		return fmt.Sprintf("%c%sS\x00\x00\x00%c%s", len(name), name, len(value), value)
	}
	response := map[string]string{"PLAIN": "\x00" + user + "\x00" + password(user), "AMQPLAIN": field("LOGIN", user) + field("PASSWORD", password(user))}
	c.Write(wire.AppendMethodFrame(nil, 0, &wire.ConnectionStartOk{Mechanism: mechanism, Response: response[mechanism], Locale: "en_US",
		ClientProperties: amqp.Table{{Key: "capabilities", Value: amqp.Table{{Key: "authentication_failure_close", Value: true}}}}}))
	tune, ok := next(c).(*wire.ConnectionTune)
	if !ok {
		return offered, refused
	}
	c.Write(wire.AppendMethodFrame(nil, 0, &wire.ConnectionTuneOk{ChannelMax: tune.ChannelMax, FrameMax: tune.FrameMax}))
	c.Write(wire.AppendMethodFrame(nil, 0, &wire.ConnectionOpen{VirtualHost: "closed"}))
	if closed, ok := next(c).(*wire.ConnectionClose); ok {
		_, who, _ = strings.Cut(closed.ReplyText, "refused for ")
	}
	return offered, strings.TrimSuffix("logged in as "+who, " as ")
}

// next reads a method, and returns nil if there is none.
func next(c net.Conn) wire.Method {
	var read []byte
	for buf := make([]byte, 4096); ; {
		n, readErr := c.Read(buf)
		read = append(read, buf[:n]...)
		if f, size, _ := wire.ParseFrame(read, 1<<17); size > 0 {
			m, _ := wire.DecodeMethod(f.Payload)
			return m
		}
		if readErr != nil {
			return nil
		}
	}
}

func request(method, address string, config *tls.Config, path, user string) string {
	scheme := "http://"
	if config != nil {
		scheme = "https://"
	}
	r, _ := http.NewRequest(method, scheme+address+path, nil)
	if method == http.MethodPut {
		r, _ = http.NewRequest(method, scheme+address+path, strings.NewReader(`{"durable":true}`))
		r.Header.Set("Content-Type", "application/json")
	}
	if user != "" {
		r.SetBasicAuth(user, password(user))
	}
	client := http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	answer, err := client.Do(r)
	if err != nil {
		return refused
	}
	defer answer.Body.Close()
	var who struct {
		Name string
		Tags []string
	}
	if json.NewDecoder(answer.Body).Decode(&who) != nil || who.Name == "" {
		return answer.Status
	}
	return fmt.Sprintf("%s %v, HSTS %q, frames %q", who.Name, who.Tags, answer.Header.Get("Strict-Transport-Security"), answer.Header.Get("X-Frame-Options"))
}
