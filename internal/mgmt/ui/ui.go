package ui

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"
)

//go:embed static/*.html static/*.js static/*.css static/*.svg static/lib static/parts static/pages
var files embed.FS

// policy lets the page load only files from this handler, and run only its own scripts.
// If the text of a message gets into the page as markup by mistake, it can do nothing.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// file is one of the page's files, ready to be served.
type file struct {
	content     []byte
	contentType string
	etag        string
}

// New returns the handler for / and for /ui/, where the page's files are.
// It reads them at the first request, because many brokers never get one.
func New() http.Handler { return handler(sync.OnceValue(load)) }

func load() map[string]file {
	served := make(map[string]file)
	err := fs.WalkDir(files, "static", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := files.ReadFile(name)
		if err != nil {
			return err
		}
		sum := sha256.Sum256(content)
		served["/ui/"+strings.TrimPrefix(name, "static/")] = file{content, contentTypeOf(name), `"` + hex.EncodeToString(sum[:8]) + `"`}
		return nil
	})
	if err != nil {
		panic("ui: " + err.Error()) // embedded files can always be read
	}
	index := served["/ui/index.html"] // with relative links, it also works below a path prefix
	index.content = bytes.ReplaceAll(index.content, []byte(`"/ui/`), []byte(`"ui/`))
	served["/"] = index
	return served
}

type handler func() map[string]file

func contentTypeOf(name string) string {
	switch path.Ext(name) {
	case ".html":
		return "text/html; charset=utf-8"
	case ".css":
		return "text/css; charset=utf-8"
	case ".svg":
		return "image/svg+xml"
	}
	return "text/javascript; charset=utf-8"
}

// ServeHTTP implements http.Handler.
func (h handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f, ok := h()[r.URL.Path]
	if !ok {
		http.NotFound(w, r)
		return
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "this is a page to read", http.StatusMethodNotAllowed)
		return
	}
	header := w.Header()
	header.Set("Content-Type", f.contentType)
	// A browser keeps to all policies, so an operator's holds beside this one.
	header["Content-Security-Policy"] = append([]string{policy}, header["Content-Security-Policy"]...)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cache-Control", "no-cache") // the browser asks each time, which costs a 304
	header.Set("ETag", f.etag)
	http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(f.content))
}
