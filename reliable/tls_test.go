package reliable_test

import (
	"net"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
	"github.com/warrenmq/warren/reliable"
)

// TestCertificatesInURL: a client trusts, and shows, what the query of its URL says, as
// RabbitMQ's clients do.
func TestCertificatesInURL(t *testing.T) {
	dir := t.TempDir()
	ca := certtest.NewAuthority(t, "ca")
	caFile := dir + "/ca.pem"
	certtest.WriteFile(t, caFile, ca.PEM)
	c := broker.TLS{ClientCAFile: caFile, ClientCertificates: broker.ClientRequired}
	c.CertificateFile, c.KeyFile = ca.Server(t).Write(t, dir, "server")
	certFile, keyFile := ca.Client(t, "anna").Write(t, dir, "anna")
	b, err := broker.Open(broker.Config{TLS: c})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- b.ServeTLS(l) }()
	defer func() {
		if err := b.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
		<-served
	}()
	url := "amqps://guest:guest@" + l.Addr().String() + "/"
	for query, want := range map[string]string{
		"?cacertfile=" + caFile + "&certfile=" + certFile + "&keyfile=" + keyFile: "",
		"?cacertfile=" + caFile:  "the server requires a client certificate",
		"":                       "the server's certificate is signed by an authority that is not trusted",
		"?verify=maybe":          "verify=maybe in the AMQP URL is neither verify_peer nor verify_none",
		"?cacertfile=" + keyFile: "there is no certificate in PEM form in it",
	} {
		client, err := reliable.Open(t.Context(), reliable.ToURL(url+query), reliable.Config{})
		if err == nil {
			err = client.Close(t.Context())
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", query, err, want)
		}
	}
}
