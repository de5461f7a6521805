package broker_test

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

func statusFor(b *broker.Broker, user, path string) int {
	r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
	r.SetBasicAuth(user, "secret")
	b.ManagementHandler().ServeHTTP(w, r)
	return w.Code
}

func TestServeTakesAListenerThatDoesTLSItself(t *testing.T) {
	s := openSecured(t, broker.Config{})
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{s.ca.Server(t).TLS(t)}})
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }()
	conn, err := amqp.DialTLS("amqps://guest:guest@"+l.Addr().String()+"/", s.ca.Trusting())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Channel(); err != nil {
		t.Error(err)
	}
}

func TestOnlyAdministratorsReadTheLog(t *testing.T) {
	s := openSecured(t, broker.Config{Users: []broker.User{{Name: "anna", Password: "secret"}, {Name: "otto", Password: "secret", Tags: []string{"monitoring"}}}})
	if anna, otto := statusFor(s.Broker, "anna", "/api/log"), statusFor(s.Broker, "otto", "/api/log"); anna != 200 || otto != 401 {
		t.Errorf("the administrator gets %d, the monitoring user %d", anna, otto)
	}
}

func TestUserUnlessDefinitions(t *testing.T) {
	file := filepath.Join(t.TempDir(), "definitions.json")
	certtest.WriteFile(t, file, []byte(`{"vhosts":[{"name":"shop"}]}`))
	start := func(dir, definitions string) int {
		b, err := broker.Open(broker.Config{Dir: dir, DefinitionsFile: definitions, Users: []broker.User{{Name: "first", Password: "secret", UnlessDefinitions: true}}})
		if err != nil {
			t.Fatal(err)
		}
		defer shutdown(t, b)
		return statusFor(b, "first", "/api/whoami")
	}
	twice := t.TempDir()
	for i := range 2 {
		if start(twice, file) != 401 {
			t.Errorf("start %d has created the user beside definitions", i+1)
		}
	}
	if dir := t.TempDir(); start(dir, "") != 200 || start(dir, file) != 200 {
		t.Error("the user of an earlier start is gone")
	}
}
