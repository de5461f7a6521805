package certificate_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/platform/certificate"
	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

// handshake connects a client to a server, and returns what the client sees.
func handshake(t *testing.T, server, client *tls.Config) (tls.ConnectionState, error) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	served := make(chan error, 1)
	go func() {
		nc, err := l.Accept()
		if err == nil {
			defer nc.Close()
			conn := tls.Server(nc, server)
			if err = conn.Handshake(); err == nil {
				_, err = conn.Write([]byte("x"))
			}
		}
		served <- err
	}()
	conn, err := tls.Dial("tcp", l.Addr().String(), client)
	if err != nil {
		<-served
		return tls.ConnectionState{}, err
	}
	defer conn.Close()
	_, err = conn.Read(make([]byte, 1)) // with TLS 1.3 a refused client learns it here
	return conn.ConnectionState(), errors.Join(err, <-served)
}

// TestReload: new handshakes see new files, all of them or none.
func TestReload(t *testing.T) {
	dir := t.TempDir()
	old, next := certtest.NewAuthority(t, "old"), certtest.NewAuthority(t, "next")
	certFile, keyFile := old.Server(t).Write(t, dir, "server")
	caFile := filepath.Join(dir, "ca.pem")
	certtest.WriteFile(t, caFile, old.PEM)
	k, err := certificate.Open(certificate.Files{Certificate: certFile, Key: keyFile, ClientCA: caFile, MinVersion: tls.VersionTLS12})
	if err != nil {
		t.Fatal(err)
	}
	config := k.Config(tls.RequireAndVerifyClientCert)
	client := old.Trusting(old.Client(t, "anna").TLS(t))
	client.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	for want := range 2 {
		if s, err := handshake(t, config, client); err != nil || s.DidResume != (want == 1) {
			t.Fatalf("connection %d: %v, resumed %v", want, err, s.DidResume)
		}
	}
	if changed, err := k.Reload(); changed || err != nil {
		t.Errorf("nothing has changed: %v, %v", changed, err)
	}

	certtest.WriteFile(t, certFile, next.Server(t).Certificate) // the key is still the old one
	var wrong *certificate.Error
	if changed, err := k.Reload(); changed || !errors.As(err, &wrong) || !strings.Contains(err.Error(), "do not go together") {
		t.Errorf("%v, %v", changed, err)
	}
	if _, err := handshake(t, config, client); err != nil {
		t.Errorf("after files that cannot be used: %v", err)
	}

	next.Server(t).Write(t, dir, "server")
	certtest.WriteFile(t, caFile, next.PEM)
	if changed, err := k.Reload(); !changed || err != nil {
		t.Fatalf("%v, %v", changed, err)
	}
	if _, err := handshake(t, config, next.Trusting(next.Client(t, "anna").TLS(t))); err != nil {
		t.Errorf("a client of the new authority: %v", err)
	}
	if _, err := handshake(t, config, next.Trusting(old.Client(t, "anna").TLS(t))); err == nil {
		t.Error("a client of the old authority is let in")
	}
	if _, err := handshake(t, config, client); err == nil {
		t.Error("a client of the old authority is let in with its old session")
	}
	own := k.Client()
	own.ServerName = client.ServerName
	if _, err := handshake(t, config, own); err != nil {
		t.Errorf("a server with the same files: %v", err)
	}
}

func TestWrongFiles(t *testing.T) {
	dir := t.TempDir()
	ca := certtest.NewAuthority(t, "ca")
	certFile, keyFile := ca.Server(t).Write(t, dir, "server")
	_, otherKey := ca.Server(t).Write(t, dir, "other")
	write := func(name, text string) string {
		name = filepath.Join(dir, name)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	encrypted := write("encrypted", string(pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte("x")})))
	empty := write("empty", "")
	large := write("large", strings.Repeat(" ", 1<<20+1))
	for _, c := range []struct {
		name  string
		files certificate.Files
		want  string
	}{
		{"no file", certificate.Files{Certificate: filepath.Join(dir, "none"), Key: keyFile}, "no such file"},
		{"empty", certificate.Files{Certificate: empty, Key: keyFile}, empty + ": there is no certificate in PEM form in it"},
		{"mixed up", certificate.Files{Certificate: keyFile, Key: certFile}, keyFile + ": there is no certificate in PEM form in it"},
		{"twice the certificate", certificate.Files{Certificate: certFile, Key: certFile}, certFile + ": this is a certificate, not a key"},
		{"another key", certificate.Files{Certificate: certFile, Key: otherKey}, "do not go together"},
		{"encrypted", certificate.Files{Certificate: certFile, Key: encrypted}, "the key is encrypted"},
		{"empty authority", certificate.Files{Certificate: certFile, Key: keyFile, ClientCA: empty}, empty + ": there is no"},
		{"large", certificate.Files{Certificate: certFile, Key: keyFile, ClientCA: large}, "too much"},
	} {
		if _, err := certificate.Open(c.files); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s", c.name, err, c.want)
		}
	}
}

// TestNames: names of users come from RabbitMQ's configuration, so they are written as it
// writes them.
func TestNames(t *testing.T) {
	ca := certtest.NewAuthority(t, "ca")
	parse := func(change func(*x509.Certificate)) *x509.Certificate {
		block, _ := pem.Decode(ca.Issue(t, change).Certificate)
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	name := func(id asn1.ObjectIdentifier, value string) pkix.AttributeTypeAndValue {
		return pkix.AttributeTypeAndValue{Type: id, Value: value}
	}
	cn, uid := asn1.ObjectIdentifier{2, 5, 4, 3}, asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 1}
	for _, c := range []struct {
		from certificate.LoginFrom
		cert *x509.Certificate
		want string
	}{
		{certificate.FromSubject, parse(func(c *x509.Certificate) {
			c.Subject = pkix.Name{CommonName: "anna", Organization: []string{"shop"}, Country: []string{"DE"}}
		}), "CN=anna,O=shop,C=DE"},
		{certificate.FromSubject, parse(func(c *x509.Certificate) {
			c.Subject.ExtraNames = []pkix.AttributeTypeAndValue{name(cn, `#a,b+"c" ä `), name(uid, "1"), name(asn1.ObjectIdentifier{1, 2, 3}, "x")}
		}), `1.2.3=x,UID=1,CN=\#a\,b\+\"c\" \C3\A4\ `},
		{certificate.FromSubject, parse(func(*x509.Certificate) {}), ""},
		{certificate.FromCommonName, parse(func(c *x509.Certificate) {
			c.Subject.ExtraNames = []pkix.AttributeTypeAndValue{name(cn, "a"), name(cn, "b")}
		}), "a,b"},
		{certificate.FromCommonName, parse(func(c *x509.Certificate) { c.Subject.Country = []string{"DE"} }), ""},
		{certificate.FromDNSName, parse(func(c *x509.Certificate) { c.DNSNames = []string{"one", "two"} }), "one"},
		{certificate.FromDNSName, parse(func(c *x509.Certificate) { c.Subject.CommonName = "anna" }), ""},
	} {
		got, err := c.from.Name(c.cert)
		if got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%s: %q, %v; want %q", c.from, got, err, c.want)
		}
	}
	at := func(hour int) time.Time { return time.Date(2026, 1, 2, hour, 4, 5, 0, time.FixedZone("", 3600)) }
	if got := certificate.Validity(&x509.Certificate{NotBefore: at(3), NotAfter: at(13)}); got != "2026-01-02T02:04:05Z - 2026-01-02T12:04:05Z" {
		t.Error(got)
	}
	if certificate.LoginFrom("cn").Check() == nil {
		t.Error("cn is not one of the words")
	}
}
