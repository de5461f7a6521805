package httpapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
)

func (r *rig) send(method, path, body string, cookies ...*http.Cookie) *http.Response {
	req := httptest.NewRequest(method, path, strings.NewReader(body))
	req.Header.Set("Content-Type", "application/json")
	for _, c := range cookies {
		req.AddCookie(c)
	}
	w := httptest.NewRecorder()
	r.api.ServeHTTP(w, req)
	return w.Result()
}

const ottosLogin = `{"username":"otto","password":"otto"}`

// echoingProvider sends the browser straight to the callback.
type echoingProvider struct{ Provider }

func (echoingProvider) Page(_ context.Context, callback, _, _ string) (string, error) {
	return callback, nil
}

func TestPathPrefix(t *testing.T) {
	r := newRig(t)
	r.api.Rules.PathPrefix, r.api.Provider = "/tools/mq", echoingProvider{}
	if code, _ := r.ask("127.0.0.1:1", "guest", "guest", "PUT", "/tools/mq/api/things/%2F/a%2Fb"); code != 201 || !slices.Equal(r.things, []string{"/ a/b"}) {
		t.Errorf("status %d, things %q", code, r.things)
	}
	for path, want := range map[string]int{"/api/version": 404, "/tools/mqx/api/version": 404, "/tools/mq/api/version": 200, "/metrics": 200, "/tools/mq/metrics": 200} {
		if got := r.send("GET", path, "").StatusCode; got != want {
			t.Errorf("%s: %d, want %d", path, got, want)
		}
	}
	for path, want := range map[string]string{
		"/": "/tools/mq/", "/tools/mq": "/tools/mq/", "/tools/mq/api": "/tools/mq/api/index.html",
		"/tools/mq/api/session/provider": "http://example.com/tools/mq/api/session/callback",
		"/tools/mq/api/session/callback": "/tools/mq/?login=not-begun",
	} {
		answer := r.send("GET", path, "")
		if got := answer.Header.Get("Location"); got != want {
			t.Errorf("%s leads to %q, want %s", path, got, want)
		}
		if c := answer.Cookies(); len(c) > 0 && c[0].Path != "/tools/mq/api/session/callback" {
			t.Errorf("%s: the cookie is for %s", path, c[0].Path)
		}
	}
}

func TestNoPasswords(t *testing.T) {
	for _, x := range []struct {
		rules             Rules
		provider          Provider
		basic, form, page int
	}{
		{Rules{}, nil, 200, 200, 200},
		{Rules{NoPasswords: true}, nil, 401, 401, 401},
		{Rules{NoPagePasswords: true}, nil, 200, 200, 200},
		{Rules{NoPagePasswords: true}, echoingProvider{}, 200, 200, 401},
	} {
		r := newRig(t)
		r.api.Rules, r.api.Provider = x.rules, x.provider
		basic, _ := r.ask("192.0.2.1:1", "otto", "otto", "GET", "/api/whoami")
		form, page := r.send("POST", "/api/login", "username=otto&password=otto").StatusCode, r.send("POST", "/api/session", ottosLogin).StatusCode
		if basic != x.basic || form != x.form || page != x.page {
			t.Errorf("%+v: got %d, %d and %d", x, basic, form, page)
		}
	}
}

func TestSessionAge(t *testing.T) {
	r, now := newRig(t), time.Now()
	r.api.Rules.SessionAge, r.api.Now = 5*time.Minute, func() time.Time { return now }
	cookies := r.send("POST", "/api/session", ottosLogin).Cookies()
	for _, want := range []int{200, 401} {
		now = now.Add(3 * time.Minute)
		if got := r.send("GET", "/api/whoami", "", cookies...).StatusCode; got != want {
			t.Errorf("got %d, want %d", got, want)
		}
	}
}
