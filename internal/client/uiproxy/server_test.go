package uiproxy_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/client/uiproxy"
)

// TestGuestFromElsewhere: guest may log in from the broker's machine only. That this program runs there
// does not open the broker to everybody who reaches the page.
func TestGuestFromElsewhere(t *testing.T) {
	b := brokertest.New(t)
	api := httptest.NewServer(b.ManagementHandler())
	t.Cleanup(api.Close)
	s, err := uiproxy.New(uiproxy.Config{API: api.URL, AMQP: "amqp://127.0.0.1", Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	for from, want := range map[string]int{"127.0.0.1:1": http.StatusOK, "[::1]:1": http.StatusOK, "192.0.2.1:1": http.StatusForbidden} {
		r := httptest.NewRequest(http.MethodPost, "/api/session", strings.NewReader(`{"username":"guest","password":"guest"}`))
		r.RemoteAddr = from
		w := httptest.NewRecorder()
		s.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("from %s: %d %s, want %d", from, w.Code, w.Body, want)
		}
	}
}
