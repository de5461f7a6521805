package restrictions

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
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

// endpoint is a listener as a client reaches it.
type endpoint struct {
	address string
	from    string      // the address that a line of the PROXY protocol claims; "" for no such line
	tls     *tls.Config // nil for none
}

func (e endpoint) with(c *tls.Config) endpoint {
	e.tls = c
	return e
}

func (e endpoint) dial() (net.Conn, error) {
	c, err := net.Dial("tcp", e.address)
	if err != nil {
		return nil, err
	}
	_ = c.SetDeadline(time.Now().Add(patience)) // if it fails, so does the next call
	if e.from != "" {
		fmt.Fprintf(c, "PROXY TCP4 %s %[1]s 40000 5672\r\n", e.from)
	}
	if e.tls == nil {
		return c, nil
	}
	config := e.tls.Clone()
	config.ServerName = "localhost"
	return tls.Client(c, config), nil
}

// ask puts all questions at the same time, because some refusals take three seconds.
func (s *site) ask(at map[string]string) map[string]string {
	questions := map[string]func() string{}
	var plain endpoint
	for _, name := range listeners() {
		open := listens(at[name])
		questions[name+" listens"] = func() string { return fmt.Sprint(open) }
		if !open {
			continue
		}
		e := endpoint{address: at[name]}
		if strings.HasPrefix(name, "amqp") && s.has("proxy_protocol = true") {
			e.from = "127.0.0.1"
		}
		if name == "amqps" || name == "https" || name == "metrics-tls" {
			e.tls = s.askTLS(questions, name, e)
		}
		s.askAccounts(questions, name, e)
		if name == "amqp" {
			plain = e
		}
		switch {
		case strings.HasPrefix(name, "amqp"):
			questions[name+" offers"] = func() string { offered, _ := login(e, "", ""); return offered }
			for _, mechanism := range []string{"PLAIN", "AMQPLAIN", "EXTERNAL"} {
				questions[name+", "+mechanism] = func() string { _, who := login(e, mechanism, "otto"); return who }
			}
			for _, user := range []string{"first", "guest"} {
				questions[name+", user "+user] = func() string { _, who := login(e, "PLAIN", user); return who }
			}
			if remote := (endpoint{e.address, "192.0.2.7", e.tls}); e.from != "" {
				for _, user := range []string{"otto", "anna", "guest"} {
					questions[name+", user "+user+" from afar"] = func() string { _, who := login(remote, "PLAIN", user); return who }
				}
				questions[name+", EXTERNAL from afar"] = func() string { _, who := login(remote, "EXTERNAL", ""); return who }
				questions[name+", without the line of PROXY"] = func() string { _, who := login(endpoint{e.address, "", e.tls}, "PLAIN", "otto"); return who }
			}
		case strings.HasPrefix(name, "http"):
			if s.has("login_session_timeout") {
				questions[name+", minutes of a session"] = func() string { return sessionMinutes(e) }
			}
			for _, header := range []string{"Content-Security-Policy", "X-Content-Type-Options", "X-XSS-Protection", "Referrer-Policy"} {
				for _, path := range []string{"/", "/api/whoami"} {
					if s.has("csp.policy") && header+path != "Referrer-Policy/" { // that page sends the strictest one
						questions[name+", "+header+" of "+path] = func() string { return headerOf(e, path, header) }
					}
				}
			}
			for _, user := range []string{"", "otto", "first", "guest"} {
				questions[fmt.Sprintf("%s, whoami as %q", name, user)] = func() string { return request(http.MethodGet, e, s.prefix()+"/api/whoami", user) }
			}
			for _, queue := range []string{"allowed", "forbidden"} {
				questions[name+", first declares "+queue] = func() string {
					return request(http.MethodPut, e, s.prefix()+"/api/queues/%2F/"+queue, "first")
				}
			}
			for _, path := range []string{"/api/whoami", "/metrics", s.prefix() + "/", s.prefix() + "/api/vhosts/closed/permissions"} {
				questions[name+", "+path] = func() string { return request(http.MethodGet, e, path, "otto") }
			}
		default:
			for _, user := range []string{"", "otto", "first"} {
				questions[fmt.Sprintf("%s, /metrics as %q", name, user)] = func() string { return request(http.MethodGet, e, "/metrics", user) }
			}
		}
	}
	if s.has("stomp.") {
		s.askSTOMP(questions, at)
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
	if limit := regexp.MustCompile(`(?m)^(?:connection_max|max_connections) = (\d+)`).FindStringSubmatch(s.conf); limit != nil {
		n, _ := strconv.Atoi(limit[1])
		answers["amqp, connections"] = fillUp(plain, n) // last, because it leaves no room for others
	}
	return answers
}

func (s *site) prefix() string {
	_, rest, _ := strings.Cut(s.conf, "path_prefix = ")
	prefix, _, _ := strings.Cut(rest, "\n")
	return prefix
}

// askTLS adds the questions about a listener with TLS, and returns a client that may connect.
func (s *site) askTLS(questions map[string]func() string, name string, e endpoint) *tls.Config {
	showing := s.showing
	usual := showing("app")
	if handshake(e.with(usual)) == refused {
		usual = showing("operator")
	}
	for client := range s.clients {
		questions[name+", handshake of "+client] = func() string { return handshake(e.with(showing(client))) }
		if name == "amqps" {
			questions[name+", EXTERNAL of "+client] = func() string { _, who := login(e.with(showing(client)), "EXTERNAL", ""); return who }
		}
	}
	for _, version := range []uint16{tls.VersionTLS11, tls.VersionTLS12, tls.VersionTLS13} {
		c := usual.Clone()
		c.MinVersion, c.MaxVersion = version, version
		questions[name+", only "+tls.VersionName(version)] = func() string { return handshake(e.with(c)) }
	}
	for _, suite := range []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
		tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA} {
		c := usual.Clone()
		c.MaxVersion, c.CipherSuites = tls.VersionTLS12, []uint16{suite}
		questions[name+", only "+tls.CipherSuiteName(suite)] = func() string { return handshake(e.with(c)) }
	}
	if s.has(map[string]string{"amqps": "ssl_options", "https": "management.ssl", "metrics-tls": "prometheus.ssl", "wss": "web_stomp.ssl"}[name]+".reuse_sessions") ||
		name == "https" && s.has("ssl_opts.reuse_sessions") {
		c := usual.Clone()
		c.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		questions[name+", second handshake"] = func() string { handshake(e.with(c)); return handshake(e.with(c)) }
	}
	return usual
}

// handshake also waits for an answer, because in TLS 1.3 a server refuses a certificate after the
// client has finished. A server for AMQP answers a request of HTTP with its protocol header.
func handshake(e endpoint) string {
	c, err := e.dial()
	if err != nil {
		return refused
	}
	defer c.Close()
	_, _ = io.WriteString(c, "GET /none HTTP/1.1\r\nHost: localhost\r\n\r\n")
	if n, _ := c.Read(make([]byte, 1)); n == 0 {
		return refused
	}
	state := c.(*tls.Conn).ConnectionState()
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
func login(e endpoint, mechanism, user string) (offered, who string) {
	c, err := e.dial()
	if err != nil {
		return refused, refused
	}
	defer c.Close()
	_, _ = io.WriteString(c, wire.ProtocolHeader)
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
	_, _ = c.Write(wire.AppendMethodFrame(nil, 0, &wire.ConnectionStartOk{Mechanism: mechanism, Response: response[mechanism], Locale: "en_US",
		ClientProperties: amqp.Table{{Key: "capabilities", Value: amqp.Table{{Key: "authentication_failure_close", Value: true}}}}}))
	tune, ok := next(c).(*wire.ConnectionTune)
	if !ok {
		return offered, refused
	}
	_, _ = c.Write(wire.AppendMethodFrame(nil, 0, &wire.ConnectionTuneOk{ChannelMax: tune.ChannelMax, FrameMax: tune.FrameMax}))
	_, _ = c.Write(wire.AppendMethodFrame(nil, 0, &wire.ConnectionOpen{VirtualHost: "closed"}))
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

// send returns the answer with what it says about a user, or nil.
func send(method string, e endpoint, path, authorization string) (*http.Response, whoami) {
	scheme := "http://"
	if e.tls != nil {
		scheme = "https://"
	}
	r, _ := http.NewRequest(method, scheme+e.address+path, nil)
	if method == http.MethodPut {
		r, _ = http.NewRequest(method, scheme+e.address+path, strings.NewReader(`{"durable":true}`))
		r.Header.Set("Content-Type", "application/json")
	}
	if authorization != "" {
		r.Header.Set("Authorization", authorization)
	}
	client := http.Client{Timeout: patience, Transport: &http.Transport{TLSClientConfig: e.tls, DisableKeepAlives: true}}
	var who whoami
	answer, err := client.Do(r)
	if err != nil {
		return nil, who
	}
	defer answer.Body.Close()
	_ = json.NewDecoder(answer.Body).Decode(&who) // other answers name nobody
	return answer, who
}

type whoami struct {
	Name    string
	Tags    []string
	Minutes int `json:"login_session_timeout"`
}

func basic(user, password string) string {
	if user == "" {
		return ""
	}
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
}

func request(method string, e endpoint, path, user string) string {
	answer, who := send(method, e, path, basic(user, password(user)))
	switch {
	case answer == nil:
		return refused
	case who.Name == "":
		return answer.Status
	}
	return fmt.Sprintf("%s %v, HSTS %q, frames %q", who.Name, who.Tags, answer.Header.Get("Strict-Transport-Security"), answer.Header.Get("X-Frame-Options"))
}

// sessionMinutes asks what RabbitMQ's page asks. That page ends a session by itself, so a server shows no more than this.
func sessionMinutes(e endpoint) string {
	_, who := send(http.MethodGet, e, "/api/whoami", basic("otto", "secret"))
	return strconv.Itoa(who.Minutes)
}

func headerOf(e endpoint, path, name string) string {
	answer, _ := send(http.MethodGet, e, path, basic("otto", "secret"))
	if answer == nil {
		return refused
	}
	values := append([]string{""}, answer.Header.Values(name)...)
	return strconv.Quote(values[len(values)-1]) // WarrenMQ's page has a policy of its own before the operator's
}
