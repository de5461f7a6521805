package wrongport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestHint(t *testing.T) {
	page := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello") })
	plain, secure := httptest.NewUnstartedServer(page), httptest.NewUnstartedServer(page)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0) // of handshakes that are none
	plain.Start()
	secure.StartTLS()
	defer plain.Close()
	defer secure.Close()
	says := func(text string) string {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { l.Close() })
		go func() {
			for {
				nc, err := l.Accept()
				if err != nil {
					return
				}
				go func() {
					defer nc.Close()
					_, _ = io.ReadFull(nc, make([]byte, 8))
					_, _ = io.WriteString(nc, text)
					_, _ = io.Copy(io.Discard, nc)
				}()
			}
		}()
		return l.Addr().String()
	}
	amqp, alert := says("AMQP\x00\x00\x09\x01"), says("\x15\x03\x01\x00\x02\x02\x0a")
	timeout := errors.New("no answer")
	for _, c := range []struct{ name, address, want string }{
		{"HTTP", plain.Listener.Addr().String(), isHTTP},
		{"HTTPS", secure.Listener.Addr().String(), isTLS},
		{"a TLS alert", alert, isTLS},
		{"AMQP", amqp, ""},
		{"nobody", "127.0.0.1:1", ""},
	} {
		dial := func(ctx context.Context) (net.Conn, error) { return new(net.Dialer).DialContext(ctx, "tcp", c.address) }
		if got := Hint(t.Context(), false, timeout, dial); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
	for address, want := range map[string]string{plain.Listener.Addr().String(): isHTTP, amqp: isPlain, says("SSH-2.0-OpenSSH\r\n"): noTLS} {
		nc, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true})
		if err == nil {
			nc.Close()
			t.Fatal("TLS with a server that has none")
		}
		if got := Hint(t.Context(), true, err, nil); got != want {
			t.Errorf("TLS to %s: %q, want %q", address, got, want)
		}
	}
}
