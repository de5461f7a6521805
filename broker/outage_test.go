package broker_test

import (
	"crypto/tls"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
)

func askingAt(url string, h broker.AuthHTTP) broker.Config {
	h.UserPath, h.VHostPath, h.ResourcePath, h.TopicPath = url, url, url, url
	return broker.Config{AuthBackends: []broker.AuthBackend{{Login: "http"}}, AuthHTTP: h}
}

// TestBackendOutageEnds: a connection that was refused while the server was down may publish afterwards.
func TestBackendOutageEnds(t *testing.T) {
	var down atomic.Bool
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusBadGateway)
		}
		_, _ = io.WriteString(w, "allow")
	}))
	defer s.Close()
	addr, _ := serving(t, askingAt(s.URL, broker.AuthHTTP{}))
	c, err := dialAs(addr, "/", "anna", "x")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, outage := range []bool{true, false} {
		down.Store(outage)
		ch, err := c.Channel()
		if err != nil || ch.Confirm(false) != nil {
			t.Fatal("no channel: ", err)
		}
		confirm, err := ch.PublishWithDeferredConfirm("amq.topic", "key", false, false, amqp.Publishing{})
		if accepted := err == nil && confirm.Wait(); accepted == outage {
			t.Errorf("outage %v: accepted %v (%v)", outage, accepted, err)
		}
	}
}

// TestBackendTLSRules: a server that breaks a rule of AuthTLS lets nobody in.
func TestBackendTLSRules(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "allow") }))
	s.TLS, s.Config.ErrorLog = &tls.Config{MaxVersion: tls.VersionTLS12}, log.New(io.Discard, "", 0)
	s.StartTLS()
	defer s.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for rule, want := range map[broker.AuthTLS]bool{{}: true, {MaxChain: 1}: true, {OnlyTLS13: true}: false, {ServerName: "other.test"}: false} {
		addr, _ := serving(t, askingAt(s.URL, broker.AuthHTTP{CAFile: ca, TLS: rule}))
		c, err := dialAs(addr, "/", "anna", "x")
		if (err == nil) != want {
			t.Errorf("%+v: %v", rule, err)
		}
		if err == nil {
			c.Close()
		}
	}
}
