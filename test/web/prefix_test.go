package web

import (
	"testing"

	"github.com/warrenmq/warren/broker"
)

// TestBelowAPathPrefix: the page finds its files and the API, and no link leaves the prefix.
func TestBelowAPathPrefix(t *testing.T) {
	s := newServerWith(t, broker.Config{HTTPRules: broker.HTTPRules{PathPrefix: "/tools/mq"}})
	s.url += "/tools/mq"
	furnish(s)
	p := open(t, s, look{1440, "light", "en", "guest"})
	for _, address := range []string{"#/", "#/dead-letters/%2F/dead", "#/definitions"} {
		p.visit(address)
		p.quiet(address)
		outside := ask[[]string](p, `[...document.querySelectorAll('a[href], link[href], img')].map((e) => e.href ?? e.src)
			.filter((to) => typeof to === 'string' && to.startsWith(location.origin) && !to.startsWith(location.origin + '/tools/mq/'))`)
		if len(outside) > 0 {
			t.Errorf("%s leads to %q", address, outside)
		}
	}
}
