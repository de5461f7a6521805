package httpbackend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// rig is a backend whose server gives one answer, and counts the questions.
type rig struct {
	*Backend
	status, asked int
	answer        string
	now           time.Time
}

func newRig(t *testing.T, c Config) *rig {
	r := &rig{status: http.StatusOK, answer: "allow", now: time.Unix(1e9, 0)}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		r.asked++
		if r.status == http.StatusFound {
			w.Header().Set("Location", "/elsewhere")
		}
		w.WriteHeader(r.status)
		io.WriteString(w, r.answer)
	}))
	t.Cleanup(s.Close)
	c.UserPath, c.VhostPath, c.ResourcePath, c.TopicPath = s.URL, s.URL, s.URL, s.URL
	c.Now = func() time.Time { return r.now }
	var err error
	if r.Backend, err = New(c); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

func (r *rig) login(password string) error {
	_, err := r.Login(context.Background(), auth.Attempt{Name: "anna", Password: password})
	return err
}

// TestCache: an answer counts for its time, and for the password that it was given for.
func TestCache(t *testing.T) {
	r := newRig(t, Config{CacheTTL: time.Minute})
	want := func(what string, asked int) {
		t.Helper()
		if r.asked != asked {
			t.Errorf("%s: asked %d times, want %d", what, r.asked, asked)
		}
	}
	for range 3 {
		if err := r.login("right"); err != nil {
			t.Fatal(err)
		}
	}
	want("the same login", 1)
	r.answer = "deny"
	for range 2 {
		if r.login("wrong") == nil {
			t.Fatal("let in")
		}
	}
	want("refusals are not kept", 3)
	r.now = r.now.Add(time.Minute)
	if r.login("right") == nil {
		t.Error("a decision counts for longer than its time")
	}
	want("too old", 4)
}

// TestCacheIsBounded fills it with more than it holds.
func TestCacheIsBounded(t *testing.T) {
	c, now := auth.NewCache[question, answer](), time.Unix(1e9, 0)
	for i := range 3 * auth.MaxAnswers {
		c.Put(question{name: fmt.Sprint(i)}, answer{}, now, time.Hour)
	}
	if n := c.Len(); n > auth.MaxAnswers {
		t.Errorf("%d answers", n)
	}
	if _, ok := c.Get(question{name: fmt.Sprint(3*auth.MaxAnswers - 1)}, now); !ok {
		t.Error("the last answer is not there")
	}
}

// TestAnswers: what is not an answer lets nobody in and does not count as a wrong password.
func TestAnswers(t *testing.T) {
	for _, c := range []struct {
		status      int
		answer      string
		unavailable bool
	}{
		{200, "deny", false}, {200, "DENY no such user\n", false}, {200, "", true}, {200, "allowed", true}, {200, "<html>", true},
		{500, "allow", true}, {404, "allow", true}, {302, "allow", true}, {204, "", true}, {200, strings.Repeat("x", 1<<20), true},
	} {
		r := newRig(t, Config{})
		r.status, r.answer = c.status, c.answer
		if err := r.login("secret"); err == nil || errors.Is(err, auth.ErrUnavailable) != c.unavailable || strings.Contains(err.Error(), "secret") {
			t.Errorf("%d %.20q: %v", c.status, c.answer, err)
		}
	}
}

// TestAccessAsksOnce: a decision that is known is given without waiting.
func TestAccessAsksOnce(t *testing.T) {
	r := newRig(t, Config{CacheTTL: time.Minute})
	who, err := r.Login(context.Background(), auth.Attempt{Name: "anna", Password: "x"})
	if err != nil {
		t.Fatal(err)
	}
	waited := 0
	a := who.Grants.In("/", func() func() { waited++; return func() {} })
	for range 3 {
		if !a.Allows(rights.Read, exchange.Queue, "q") || !a.AllowsTopic(rights.Write, "x", "key") {
			t.Fatal("refused")
		}
	}
	if waited != 3 || r.asked != 4 {
		t.Errorf("waited %d times and asked %d times, want 3 (virtual host, queue, key) and 4 (the user, too)", waited, r.asked)
	}
	if allocs := testing.AllocsPerRun(100, func() { a.AllowsTopic(rights.Write, "x", "key") }); allocs > 0 {
		t.Errorf("%v allocations for a decision that is known", allocs)
	}
}

// TestServerHangs: after a time-out further questions about that login are refused at once, and a
// moment later it is asked again. Other logins do not suffer.
func TestServerHangs(t *testing.T) {
	r := newRig(t, Config{})
	who, err := r.Login(context.Background(), auth.Attempt{Name: "anna", Password: "x"})
	if err != nil {
		t.Fatal(err)
	}
	hangs := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, q *http.Request) { <-q.Context().Done() }))
	defer hangs.Close()
	r.c.VhostPath, r.c.Timeout = hangs.URL, 50*time.Millisecond
	asked := 0
	for range 5 {
		if who.Grants.In("/", func() func() { asked++; return func() {} }) != nil {
			t.Fatal("let in")
		}
	}
	if asked != 1 {
		t.Errorf("asked %d times, want once", asked)
	}
	r.c.VhostPath, r.c.Timeout = r.c.UserPath, time.Minute
	if err := r.login("x"); err != nil {
		t.Errorf("another login: %v", err)
	}
	r.now = r.now.Add(pause)
	if who.Grants.In("/", nil) == nil {
		t.Error("refused after the pause")
	}
}

// TestServerClosesConnections: a request is repeated three times, and a part of an answer is none.
func TestServerClosesConnections(t *testing.T) {
	for _, post := range []bool{false, true} {
		for _, part := range []string{"", "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nallow"} {
			var failures atomic.Int32
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if failures.Add(-1) < 0 {
					io.WriteString(w, "allow")
				} else if c, _, err := w.(http.Hijacker).Hijack(); err == nil {
					io.WriteString(c, part)
					c.Close()
				}
			}))
			t.Cleanup(s.Close)
			r := newRig(t, Config{Post: post, Timeout: time.Minute})
			r.c.UserPath = s.URL
			for _, n := range []int32{0, 1, maxRetries, 100, 0} {
				failures.Store(n)
				if err := r.login("x"); errors.Is(err, auth.ErrUnavailable) != (n > maxRetries) || err != nil && n <= maxRetries {
					t.Errorf("post %v, %d times closed after %q: %v", post, n, part, err)
				}
			}
		}
	}
}

func TestPathsHaveToBeURLs(t *testing.T) {
	for _, path := range []string{"", "localhost:8000/user", "ftp://x/user", "http:///user", "http://x/user?a=b", "http://x\n"} {
		if _, err := New(Config{UserPath: path, VhostPath: "http://x", ResourcePath: "http://x", TopicPath: "http://x"}); err == nil || !strings.Contains(err.Error(), "user_path") {
			t.Errorf("%q: %v", path, err)
		}
	}
}

// TestLongName: a name that nobody can have is not asked for, and takes no place in the cache.
func TestLongName(t *testing.T) {
	r := newRig(t, Config{CacheTTL: time.Minute, CacheRefusals: true})
	r.answer = "deny"
	_, err := r.Login(context.Background(), auth.Attempt{Name: strings.Repeat("x", 256), Password: "x"})
	if err == nil || r.asked != 0 || r.cache.Len() != 0 {
		t.Errorf("%v, asked %d times, %d answers are kept", err, r.asked, r.cache.Len())
	}
}
