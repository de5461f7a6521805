package httpapi

import (
	"fmt"
	"html"
	"net/http"
	"slices"
	"strings"
)

// index is a page for browsers that lists all paths. It is generated from the routes.
func (q *Request) index() error {
	var lines []string
	for _, routes := range q.router.routes {
		for i := range routes {
			r := &routes[i]
			methods := strings.TrimSuffix(strings.TrimPrefix(r.allowed(), "HEAD, "), ", OPTIONS")
			lines = append(lines, "/api/"+strings.Join(r.segments, "/")+" \t"+methods)
		}
	}
	slices.Sort(lines)
	var b strings.Builder
	fmt.Fprintf(&b, "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\"><title>%[1]s</title></head><body>\n"+
		"<h1>%[1]s</h1>\n<p>This is the management HTTP API; the <a href=\"../\">web page</a> is next to it. These are its paths, and\n"+
		"<a href=\"../metrics\">/metrics</a> is for Prometheus. A * stands for a name.</p>\n<table>\n", html.EscapeString(q.router.Title))
	for _, line := range lines {
		path, methods, _ := strings.Cut(line, "\t")
		fmt.Fprintf(&b, "<tr><td><code>%s</code></td><td>%s</td></tr>\n", html.EscapeString(path), methods)
	}
	b.WriteString("</table></body></html>\n")
	q.begin(http.StatusOK, "text/html; charset=utf-8")
	q.W.Write([]byte(b.String())) // the client may have gone
	return nil
}
