package cli_test

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
)

// A port on which something else listens is called so, by every command that connects. Only an HTTP server stays
// silent until the timeout. The probe after it has two seconds, so no other test runs meanwhile.
func TestWrongPorts(t *testing.T) {
	page := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	plain, secure := httptest.NewServer(page), httptest.NewUnstartedServer(page)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0) // of handshakes that are none
	secure.StartTLS()
	defer plain.Close()
	defer secure.Close()
	web, https := plain.Listener.Addr().String(), secure.Listener.Addr().String()
	amqp := strings.TrimPrefix(strings.TrimSuffix(brokertest.New(t).URL(), "/"), "amqp://guest:guest@")
	const isHTTP = "an HTTP server listens there, such as the management API; AMQP usually is on port 5672"
	for _, c := range []struct {
		args string
		want []string
	}{
		{"get q --timeout 500ms --url amqp://guest:guest@" + web, []string{"cannot connect to amqp://guest@" + web + "/: ", isHTTP}},
		{"get q --url amqps://guest:guest@" + web, []string{isHTTP}},
		{"get q --url amqp://guest:guest@" + https, []string{"the port requires TLS; use an amqps:// URL"}},
		{"get q --url amqps://guest:guest@" + amqp, []string{"the port speaks AMQP without TLS; use an amqp:// URL"}},
		{"dlq ls q --timeout 500ms --url amqp://guest:guest@" + web, []string{isHTTP}},
		{"dlq ls q --url amqp://guest:guest@" + https, []string{"the port requires TLS; use an amqps:// URL"}},
		{"bench --timeout 500ms --url amqp://guest:guest@" + web, []string{isHTTP}},
		{"doctor --api http://" + amqp, []string{"is not a management API: it does not speak HTTP"}},
		{"doctor --api https://" + web, []string{"use an http:// URL"}},
		{"doctor --api https://" + amqp, []string{"does not speak TLS"}},
		{"doctor --api http://" + https, []string{"requires TLS; use an https:// URL"}},
		{"doctor --api amqp://" + amqp, []string{"is the URL for AMQP"}},
		{"get q --url http://guest:s3cret@" + web, []string{"is the URL of a web server, such as the management API; use amqp://"}},
	} {
		got := clitest.Run(t, "", strings.Fields(c.args)...)
		if got.Code == command.ExitOK || strings.Count(got.Stderr, "\n") != 1 || strings.Contains(got.Stderr, "s3cret") || strings.Count(got.Stderr, "cannot connect to") > 1 {
			t.Errorf("%s: %+v", c.args, got)
		}
		for _, w := range c.want {
			if !strings.Contains(got.Stderr, w) {
				t.Errorf("%s:\n%s lacks %q", c.args, got.Stderr, w)
			}
		}
	}
}
