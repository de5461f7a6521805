package broker_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

// secured is a broker with TLS listeners.
type secured struct {
	*broker.Broker
	t          *testing.T
	ca         *certtest.Authority
	dir        string // has server.pem, server.key and ca.pem
	amqp, http string // addresses
}

// openSecured opens a broker whose authority is also that of its clients.
func openSecured(t *testing.T, c broker.Config) *secured {
	t.Helper()
	s := &secured{t: t, ca: certtest.NewAuthority(t, "ca"), dir: t.TempDir()}
	c.TLS.CertificateFile, c.TLS.KeyFile = s.ca.Server(t).Write(t, s.dir, "server")
	c.TLS.ClientCAFile = filepath.Join(s.dir, "ca.pem")
	certtest.WriteFile(t, c.TLS.ClientCAFile, s.ca.PEM)
	var err error
	if s.Broker, err = broker.Open(c); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 2)
	serve := func(serve func(net.Listener) error) string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		go func() { ended <- serve(l) }()
		return l.Addr().String()
	}
	s.amqp, s.http = serve(s.ServeTLS), serve(s.ServeManagementTLS)
	t.Cleanup(func() {
		shutdown(t, s.Broker)
		for range 2 {
			if err := <-ended; !errors.Is(err, broker.ErrClosed) {
				t.Error(err)
			}
		}
	})
	return s
}

func (s *secured) dial(c *tls.Config) (*amqp.Connection, error) {
	return amqp.DialTLS("amqps://guest:guest@"+s.amqp+"/", c)
}

// get asks the management API, and returns its status.
func (s *secured) get(path string, into any) int {
	s.t.Helper()
	client := http.Client{Transport: &http.Transport{TLSClientConfig: s.ca.Trusting(), DisableKeepAlives: true}}
	req, err := http.NewRequest(http.MethodGet, "https://"+s.http+path, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	req.SetBasicAuth("guest", "guest")
	res, err := client.Do(req)
	if err != nil {
		s.t.Fatal(err)
	}
	defer res.Body.Close()
	if err := json.NewDecoder(res.Body).Decode(into); err != nil {
		s.t.Fatal(err)
	}
	return res.StatusCode
}

// TestMessagesOverTLS: all sizes come back whole, with confirms, from the memory and from
// the disk.
func TestMessagesOverTLS(t *testing.T) {
	s := openSecured(t, broker.Config{Dir: t.TempDir(), TLS: broker.TLS{ClientCertificates: broker.ClientOptional}})
	anna := s.ca.Client(t, "anna").TLS(t)
	conn, err := s.dial(s.ca.Trusting(anna))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	if err := ch.Confirm(false); err != nil {
		t.Fatal(err)
	}
	if _, err := ch.QueueDeclare("q", true, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	got, err := ch.Consume("q", "", false, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	for i, size := range []int{0, 1, 16 << 10, 200 << 10, 5 << 20, 100} {
		body := bytes.Repeat([]byte{byte('a' + i)}, size)
		confirm, err := ch.PublishWithDeferredConfirmWithContext(ctx, "", "q", false, false, amqp.Publishing{Body: body, DeliveryMode: amqp.Persistent})
		if err != nil {
			t.Fatal(err)
		}
		if ok, err := confirm.WaitContext(ctx); !ok || err != nil {
			t.Fatalf("%d bytes: %v, %v", size, ok, err)
		}
		select {
		case d := <-got:
			if !bytes.Equal(d.Body, body) || d.Ack(false) != nil {
				t.Fatalf("%d bytes went in, %d came out", size, len(d.Body))
			}
		case <-ctx.Done():
			t.Fatalf("%d bytes do not come", size)
		}
	}

	var rows []map[string]any
	s.get("/api/connections", &rows)
	if len(rows) != 1 {
		t.Fatalf("connections %v", rows)
	}
	for name, want := range map[string]any{
		"ssl": true, "ssl_protocol": "tlsv1.3", "ssl_key_exchange": "any", "ssl_hash": "aead",
		"peer_cert_subject": "CN=anna", "peer_cert_issuer": "CN=ca",
		"peer_cert_serial_number": fmt.Sprintf("%X", anna.Leaf.SerialNumber),
	} {
		if rows[0][name] != want {
			t.Errorf("%s is %v, want %v", name, rows[0][name], want)
		}
	}
}

// TestClientCertificates: who has to show one is refused without, and with one of another
// authority or of another time.
func TestClientCertificates(t *testing.T) {
	s := openSecured(t, broker.Config{TLS: broker.TLS{ClientCertificates: broker.ClientRequired}})
	for _, c := range []struct {
		name  string
		shows []tls.Certificate
		ok    bool
	}{
		{"none", nil, false},
		{"of the authority", []tls.Certificate{s.ca.Client(t, "anna").TLS(t)}, true},
		{"of another authority", []tls.Certificate{certtest.NewAuthority(t, "other").Client(t, "anna").TLS(t)}, false},
		{"expired", []tls.Certificate{s.ca.Issue(t, expired).TLS(t)}, false},
	} {
		conn, err := s.dial(s.ca.Trusting(c.shows...))
		if (err == nil) != c.ok {
			t.Errorf("%s: %v", c.name, err)
		}
		if err == nil {
			conn.Close()
		}
	}
	var got struct{ Status string }
	if code := s.get("/api/health/checks/alarms", &got); code != http.StatusOK {
		t.Errorf("HTTP clients need no certificate: %d", code)
	}
}

// TestExpiration: the health check names the listeners with TLS.
func TestExpiration(t *testing.T) {
	s := openSecured(t, broker.Config{})
	var got struct {
		Status, Reason string
		Expired        []struct {
			Protocol string
			Certfile string
			On       []string `json:"certfile_expires_on"`
		}
	}
	if code := s.get("/api/health/checks/certificate-expiration/0/days", &got); code != http.StatusOK || got.Status != "ok" {
		t.Errorf("%d %+v", code, got)
	}
	code := s.get("/api/health/checks/certificate-expiration/3/days", &got)
	if code != http.StatusServiceUnavailable || got.Reason != "Certificates expiring" || len(got.Expired) != 2 || len(got.Expired[0].On) != 1 || !strings.HasSuffix(got.Expired[0].Certfile, "server.pem") {
		t.Errorf("%d %+v", code, got)
	}
	var overview struct {
		Listeners []struct {
			Protocol string
			Ends     int64 `json:"certificate_expires_at"`
		}
	}
	s.get("/api/overview", &overview)
	if len(overview.Listeners) != 2 {
		t.Errorf("listeners %+v", overview.Listeners)
	}
	for _, l := range overview.Listeners {
		if end := time.UnixMilli(l.Ends).UTC().Format(time.DateTime); end != got.Expired[0].On[0] {
			t.Errorf("the certificate of %s ends at %s, not %s", l.Protocol, end, got.Expired[0].On[0])
		}
	}
}

func TestWrongTLS(t *testing.T) {
	if _, err := broker.Open(broker.Config{TLS: broker.TLS{CertificateFile: "x"}}); err == nil {
		t.Error("a certificate without a key")
	}
	dir := t.TempDir()
	ca := certtest.NewAuthority(t, "ca")
	certFile, keyFile := ca.Server(t).Write(t, dir, "server")
	for name, c := range map[string]broker.TLS{
		"no authority":   {ClientCertificates: broker.ClientRequired},
		"no such choice": {ClientCertificates: "maybe"},
		"old version":    {MinVersion: tls.VersionTLS11},
		"login":          {LoginFrom: "cn"},
	} {
		c.CertificateFile, c.KeyFile = certFile, keyFile
		if _, err := broker.Open(broker.Config{TLS: c}); err == nil {
			t.Errorf("%s: accepted", name)
		}
	}
	b, err := broker.Open(broker.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer shutdown(t, b)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := b.ServeTLS(l); !errors.Is(err, broker.ErrNoTLS) {
		t.Error(err)
	}
}

func expired(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Minute) }
