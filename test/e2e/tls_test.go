package e2e

import (
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

// TestCertificateSwap replaces the certificate, and the authority of the clients, while clients
// with certificates publish and consume: no connection ends and no message is lost, and new
// connections see the new files. First SIGHUP tells the broker, then nobody does.
func TestCertificateSwap(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca := certtest.NewAuthority(t, "first")
	certFile, keyFile := ca.Server(t).Write(t, dir, "server")
	caFile := filepath.Join(dir, "ca.pem")
	certtest.WriteFile(t, caFile, ca.PEM)
	s := serve(t, "--listen", "off", "--management", "off", "--tls-listen", "127.0.0.1:0", "--tls-management", "off",
		"--tls-cert", certFile, "--tls-key", keyFile, "--tls-client-ca", caFile, "--tls-client-certs", "required")
	dial := func(ca *certtest.Authority) (*amqp.Connection, error) {
		return amqp.DialTLS("amqps://guest:guest@"+s.addr+"/", ca.Trusting(ca.Client(t, "anna").TLS(t)))
	}

	var published, consumed atomic.Int64
	stop := make(chan struct{})
	var load sync.WaitGroup
	for range 4 {
		conn, err := dial(ca)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		load.Go(func() { echo(t, conn, stop, &published, &consumed) })
	}
	swaps := []string{"SIGHUP", "files"}
	if testing.Short() {
		swaps = swaps[:1] // the broker looks at the files every ten seconds
	}
	for _, swap := range swaps {
		before := ca
		ca = certtest.NewAuthority(t, swap)
		ca.Server(t).Write(t, dir, "server")
		certtest.WriteFile(t, caFile, ca.PEM)
		if swap == "SIGHUP" {
			if err := s.cmd.Process.Signal(syscall.SIGHUP); err != nil {
				t.Fatal(err)
			}
		}
		leisurely(t, "new connections see the new certificate ("+swap+")", func() bool {
			conn, err := dial(ca)
			if err == nil {
				conn.Close()
			}
			return err == nil
		})
		if conn, err := dial(before); err == nil {
			conn.Close()
			t.Errorf("%s: the old certificate is still there", swap)
		}
		since := consumed.Load()
		eventually(t, "the load goes on after "+swap, func() bool { return consumed.Load() > since+1000 })
	}
	close(stop)
	load.Wait()
	if p, c := published.Load(), consumed.Load(); p != c {
		t.Errorf("%d messages were published and %d consumed", p, c)
	}
	if code := s.terminate(); code != 0 {
		t.Errorf("status %d", code)
	}
}

// echo publishes to a queue of its own and waits for each message to come back.
func echo(t *testing.T, conn *amqp.Connection, stop chan struct{}, published, consumed *atomic.Int64) {
	ch, err := conn.Channel()
	if err != nil {
		t.Error(err)
		return
	}
	q, err := ch.QueueDeclare("", false, false, true, false, nil)
	if err != nil {
		t.Error(err)
		return
	}
	got, err := ch.Consume(q.Name, "", true, true, false, false, nil)
	if err != nil {
		t.Error(err)
		return
	}
	for {
		select {
		case <-stop:
			return
		case <-time.After(5 * time.Millisecond):
		}
		if err := ch.PublishWithContext(t.Context(), "", q.Name, true, false, amqp.Publishing{Body: make([]byte, 100)}); err != nil {
			t.Errorf("a connection has ended: %v", err)
			return
		}
		published.Add(1)
		if _, ok := <-got; !ok {
			t.Error("a connection has ended")
			return
		}
		consumed.Add(1)
	}
}

// TestTLSPortMixups: the built client says what is wrong with the port.
func TestTLSPortMixups(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ca := certtest.NewAuthority(t, "ca")
	certFile, keyFile := ca.Server(t).Write(t, dir, "server")
	for _, x := range []struct {
		scheme string
		args   []string
		want   string
	}{
		{"amqp", []string{"--listen", "off", "--tls-listen", "127.0.0.1:0", "--tls-cert", certFile, "--tls-key", keyFile}, "the port requires TLS; use an amqps:// URL"},
		{"amqps", []string{"--listen", "127.0.0.1:0"}, "the port speaks AMQP without TLS; use an amqp:// URL"},
	} {
		s := serve(t, append(x.args, "--management", "off", "--tls-management", "off")...)
		got := run(t, "declare", "queue", "q", "--url", x.scheme+"://"+s.addr+"/")
		if got.code != 1 || !strings.Contains(got.stderr, x.want) {
			t.Errorf("%s: %+v", x.scheme, got)
		}
	}
}
