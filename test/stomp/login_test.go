package stomp

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

func threeUsers() []broker.User {
	return []broker.User{{Name: "guest", Password: "guest"}, {Name: "anna", Password: `se\t:ret`}, {Name: "bert", Password: "b"}}
}

// anna has a password that CONNECT does not escape.
const anna = `login:anna passcode:se\t:ret`

// user logs in, and returns the user's name as the broker sees it, or "" if the login is refused.
func (c *client) user(headers string) string {
	c.t.Helper()
	if f, _ := c.login(strings.Fields(headers)...).nextWithin(patience); f.command != "CONNECTED" {
		c.expect("closed")
		return ""
	}
	c.send("SEND destination:/topic/t user-id:nobody", "")
	_, name, _ := strings.Cut(c.expect("ERROR").body, "authenticated user was ")
	return strings.Trim(name, "'")
}

func TestOrigins(t *testing.T) {
	t.Parallel()
	const shop, other, unreachable = "https://shop.example", "https://other.example", "no WebSocket"
	brokers := map[string]embedded{}
	for name, c := range map[string]broker.Config{
		"default": {},
		"listed":  {WebSTOMP: broker.WebSTOMP{Origins: []string{shop}}},
		"star":    {WebSTOMP: broker.WebSTOMP{Origins: []string{"*", shop}, HTTPAuth: true}, STOMP: broker.STOMP{DefaultUser: "bert", DefaultPassword: "b"}},
	} {
		c.Users = threeUsers()
		brokers[name] = start(t, c)
	}
	for _, c := range []struct{ broker, origin, basic, headers, want string }{
		{"default", "", "", "", "guest"},
		{"default", "http://localhost:3000", "", "", "guest"},
		{"default", "http://[::1]", "", "", "guest"},
		{"default", "", "bert:b@", "", "guest"},
		{"default", other, "", "", ""},
		{"default", "null", "", "", ""},
		{"default", "http://localhost.other.example", "", "", ""},
		{"default", other, "", "login:guest passcode:guest", ""},
		{"default", other, "", anna, "anna"},
		{"listed", shop, "", "", "guest"},
		{"listed", "", "", "", "guest"},
		{"listed", other, "", anna, unreachable},
		{"listed", "http://localhost", "", anna, unreachable},
		{"star", shop, "", "", "bert"},
		{"star", shop, "guest:guest@", anna, "guest"},
		{"star", other, "", "", ""},
		{"star", "*", "", "", ""},
		{"star", other, "", "login:bert", ""},
		{"star", other, "bert:b@", "", ""},
		{"star", other, "", "login:bert passcode:b", "bert"},
	} {
		// With DNS rebinding, Host is that of the origin.
		o := &websocket.DialOptions{HTTPHeader: http.Header{}, Host: "other.example"}
		if c.origin != "" {
			o.HTTPHeader.Set("Origin", c.origin)
		}
		got := unreachable
		if web, _, err := dialWeb(t, "ws://"+c.basic+brokers[c.broker].web+"/ws", o); err == nil {
			got = web.user(c.headers)
		} else if !strings.Contains(err.Error(), "403") {
			t.Fatal(err)
		}
		if got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestTLS(t *testing.T) {
	t.Parallel()
	dir, ca, webCA := t.TempDir(), certtest.NewAuthority(t, "ca"), certtest.NewAuthority(t, "web")
	settings := func(a *certtest.Authority, name string) broker.TLS {
		s := broker.TLS{ClientCAFile: filepath.Join(dir, name+"-ca.pem"), ClientCertificates: broker.ClientOptional, LoginFrom: "common_name"}
		s.CertificateFile, s.KeyFile = a.Server(t).Write(t, dir, name)
		certtest.WriteFile(t, s.ClientCAFile, a.PEM)
		return s
	}
	own, web := settings(ca, "own"), settings(webCA, "web")
	bert := ca.Trusting(ca.Client(t, "bert").TLS(t))
	for _, certificateLogin := range []bool{false, true} {
		b := start(t, broker.Config{Users: threeUsers(), TLS: own, STOMP: broker.STOMP{CertificateLogin: certificateLogin}, EventLoops: 1})
		secure, secureWeb := listen(t, b.ServeSTOMPTLS), listen(t, b.ServeWebSTOMPTLS)
		overTLS := func(config *tls.Config) *client {
			conn, err := tls.Dial("tcp", secure, config)
			must(t, err)
			return newClient(t, conn)
		}
		got := fmt.Sprintf("%q", []string{overTLS(bert).user(""), overTLS(bert).user(anna), overTLS(ca.Trusting()).user(""),
			overWSS(t, secureWeb, bert, "http://localhost").user(""), overWSS(t, secureWeb, bert, "https://other.example").user("")})
		want := `["guest" "anna" "guest" "guest" ""]`
		if certificateLogin {
			want = `["bert" "anna" "" "bert" ""]`
		}
		if got != want {
			t.Errorf("with CertificateLogin %t the users are %s, want %s", certificateLogin, got, want)
		}
	}
	b := start(t, broker.Config{Users: threeUsers(), TLS: own, STOMP: broker.STOMP{CertificateLogin: true}, WebSTOMP: broker.WebSTOMP{TLS: web}})
	if got := overWSS(t, listen(t, b.ServeWebSTOMPTLS), webCA.Trusting(webCA.Client(t, "bert").TLS(t)), "http://localhost").user(""); got != "guest" {
		t.Errorf("a certificate of the WebSocket's own authority logs in %q", got)
	}
}

func overWSS(t *testing.T, address string, config *tls.Config, origin string) *client {
	c, _, err := dialWeb(t, "wss://"+address+"/ws", &websocket.DialOptions{
		HTTPClient: &http.Client{Transport: &http.Transport{TLSClientConfig: config}}, HTTPHeader: http.Header{"Origin": {origin}}})
	must(t, err)
	return c
}

// TestFromAnotherMachine uses the PROXY protocol to be there.
func TestFromAnotherMachine(t *testing.T) {
	t.Parallel()
	b := start(t, broker.Config{Users: threeUsers(), STOMP: broker.STOMP{ProxyProtocol: true}})
	for headers, want := range map[string]string{"": "", "login:guest passcode:guest": "", anna: "anna"} {
		c := dial(t, b.tcp)
		c.write("PROXY TCP4 192.0.2.1 192.0.2.2 1000 61613\r\n")
		if got := c.user(headers); got != want {
			t.Errorf("%q logs in %q", headers, got)
		}
	}
}

func TestTokenExpires(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	public, err := x509.MarshalPKIXPublicKey(&key.PublicKey)
	must(t, err)
	file := filepath.Join(t.TempDir(), "key.pem")
	must(t, os.WriteFile(file, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}), 0o600))
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: key, KeyID: "1"}}, nil)
	must(t, err)
	clock := brokertest.NewClock()
	token, err := jwt.Signed(signer).Claims(map[string]any{
		"aud": "mq", "sub": "anna", "exp": time.Now().Add(time.Hour).Unix(), "scope": "mq.write:*/amq.topic/mine"}).Serialize()
	must(t, err)
	b := start(t, broker.Config{Clock: clock, AuthBackends: []broker.AuthBackend{{Login: "oauth2"}},
		AuthOAuth2: broker.AuthOAuth2{ResourceServerID: "mq", KeyFiles: map[string]string{"1": file}}})
	c, other := b.connect(t, "login:", "passcode:"+token), b.connect(t, "login:", "passcode:"+token)
	c.call("SEND destination:/topic/mine", "")
	other.send("SEND destination:/topic/theirs receipt:1", "")
	other.expect("ERROR", "write access to topic")
	clock.Advance(2 * time.Hour)
	c.expect("ERROR", "credential expired")
	c.expect("closed")
}

func TestHTTPBackend(t *testing.T) {
	t.Parallel()
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("password") == "wrong" || r.FormValue("name") == "theirs" {
			fmt.Fprint(w, "deny")
			return
		}
		fmt.Fprint(w, "allow")
	}))
	t.Cleanup(backend.Close)
	b := start(t, broker.Config{EventLoops: 1, AuthBackends: []broker.AuthBackend{{Login: "http"}},
		AuthHTTP: broker.AuthHTTP{UserPath: backend.URL, VHostPath: backend.URL, ResourcePath: backend.URL, TopicPath: backend.URL, Timeout: patience, ConnectTimeout: patience}})
	dial(t, b.tcp).login("login:anna", "passcode:wrong").expect("ERROR", "Access refused")
	c := b.connect(t, "login:anna", "passcode:right")
	c.write("SEND\ndestination:/queue/mine\nreceipt:1\n\n\x00SEND\ndestination:/topic/t\nreceipt:2\n\n\x00SEND\ndestination:/queue/theirs\nreceipt:3\n\n\x00")
	c.expect("RECEIPT", "receipt-id:1")
	c.expect("RECEIPT", "receipt-id:2")
	c.expect("ERROR", "receipt-id:3", "configure access")
}

// TestWebSocketMessages: each frame is one message, and text unless it cannot be.
func TestWebSocketMessages(t *testing.T) {
	t.Parallel()
	for _, binary := range []bool{false, true} {
		b := start(t, broker.Config{EventLoops: 1, WebSTOMP: broker.WebSTOMP{Path: "/stomp", Binary: binary, MaxConnections: 1, MaxMessageBytes: 500, HSTS: "max-age=1"}})
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		status := func(path string) int {
			ws, w, err := websocket.Dial(ctx, "ws://"+b.web+path, nil)
			if err == nil {
				_ = ws.CloseNow()
			} else if w == nil {
				t.Fatal(err)
			}
			return w.StatusCode
		}
		ws, w, err := websocket.Dial(ctx, "ws://"+b.web+"/stomp", nil)
		must(t, err)
		if got := fmt.Sprint(w.Header.Get("Strict-Transport-Security"), " ", status("/ws"), status("/stomp")); got != "max-age=1 404 503" {
			t.Errorf("got %s", got)
		}
		must(t, ws.Write(ctx, websocket.MessageBinary, []byte("CONNECT\n\n\x00SUBSCRIBE\ndestination:/queue/q\n\n\x00"+
			"SEND\ndestination:/queue/q\n\n\n\ncontent-length:9\x00SEND\ndestination:/queue/q\n\n\xff\x00SEND\ndestination:/queue/q\n\n\x00")))
		for _, end := range []string{"version:1.0\n\n", "\n\n\n\ncontent-length:9", "\xff", "redelivered:false\n\n"} {
			kind, text, err := ws.Read(ctx)
			must(t, err)
			if !strings.HasSuffix(string(text), end+"\x00\n") || strings.Count(string(text), "\x00") != 1 || (kind == websocket.MessageBinary) != (binary || end == "\xff") {
				t.Errorf("got %v %q, want the end %q", kind, text, end)
			}
		}
		ended := make(chan error, 1)
		go func() { _, _, err := ws.Read(ctx); ended <- err }()
		must(t, ws.Ping(ctx))
		want := websocket.StatusNormalClosure
		if binary {
			must(t, ws.Write(ctx, websocket.MessageText, []byte("DISCONNECT\n\n\x00")))
		} else {
			want = websocket.StatusMessageTooBig
			must(t, ws.Write(ctx, websocket.MessageText, []byte(strings.Repeat("\n", 501))))
		}
		if err := <-ended; websocket.CloseStatus(err) != want {
			t.Errorf("it has ended with %v, want %v", err, want)
		}
		eventually(t, "there is room again", func() bool { return status("/stomp") == http.StatusSwitchingProtocols })
	}
}
