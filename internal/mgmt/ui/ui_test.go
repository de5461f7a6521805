package ui

import (
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func TestServe(t *testing.T) {
	h := New()
	for _, c := range []struct {
		method, path string
		status       int
		contentType  string
	}{
		{"GET", "/", 200, "text/html; charset=utf-8"},
		{"HEAD", "/ui/main.js", 200, "text/javascript; charset=utf-8"},
		{"GET", "/ui/style.css", 200, "text/css; charset=utf-8"},
		{"GET", "/ui/icon.svg", 200, "image/svg+xml"},
		{"POST", "/", 405, "text/plain; charset=utf-8"},
		{"GET", "/ui/", 404, "text/plain; charset=utf-8"},
		{"GET", "/ui/../doc.go", 404, "text/plain; charset=utf-8"},
	} {
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequest(c.method, c.path, nil))
		if w.Code != c.status || w.Header().Get("Content-Type") != c.contentType {
			t.Errorf("%s %s: %d %s, want %d %s", c.method, c.path, w.Code, w.Header().Get("Content-Type"), c.status, c.contentType)
		}
	}
	r := httptest.NewRequest("GET", "/", nil)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	r.Header.Set("If-None-Match", w.Header().Get("ETag"))
	again := httptest.NewRecorder()
	h.ServeHTTP(again, r)
	if again.Code != 304 {
		t.Errorf("what the browser has already: %d", again.Code)
	}
}

// TestEverythingIsServed: each file that another one names is there, and none comes from elsewhere.
func TestEverythingIsServed(t *testing.T) {
	served := load()
	imports := regexp.MustCompile(`(?m)^(?:import .*|}) from '([^']+)';$`)
	named := regexp.MustCompile(`(?:src|href)(?:=|: )["']([^"'#]+)["']`)
	for name, f := range served {
		for _, m := range imports.FindAllStringSubmatch(string(f.content), -1) {
			if _, ok := served[resolve(name, m[1])]; !ok {
				t.Errorf("%s imports %s, which is not there", name, m[1])
			}
		}
		for _, m := range named.FindAllStringSubmatch(string(f.content), -1) {
			if name == "/" {
				m[1] = "/" + m[1] // it has to be relative, because of path prefixes
			}
			if _, ok := served[m[1]]; !ok && !strings.HasPrefix(m[1], "/api/") {
				t.Errorf("%s refers to %s, which is not there", name, m[1])
			}
		}
	}
}

// resolve is where an import of a module leads.
func resolve(from, to string) string {
	dir := from[:strings.LastIndex(from, "/")]
	for {
		switch {
		case strings.HasPrefix(to, "./"):
			to = to[2:]
		case strings.HasPrefix(to, "../"):
			to, dir = to[3:], dir[:strings.LastIndex(dir, "/")]
		default:
			return dir + "/" + to
		}
	}
}
