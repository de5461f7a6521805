//go:build unix

package serve

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestDataDirectoryOfTheImage(t *testing.T) {
	const own, below, rabbit = "/var/lib/warren", "/var/lib/warren/warren-data", "/var/lib/rabbitmq"
	for _, c := range []struct{ name, configured, mounted, base, node, files, want, unused string }{
		{name: "no volume of the user", configured: own, want: own},
		{name: "RabbitMQ's place", configured: own, mounted: rabbit, want: rabbit + "/warren"},
		{name: "RabbitMQ's place, and WARREN_CONFIG", configured: below, mounted: rabbit, want: rabbit + "/warren"},
		{name: "only mnesia", configured: own, mounted: rabbit + "/mnesia", want: rabbit + "/mnesia/warren"},
		{name: "only the node's folder", configured: own, mounted: rabbit + "/mnesia/rabbit@mq", want: rabbit + "/mnesia/rabbit@mq/warren"},
		{name: "MNESIA_BASE", configured: own, mounted: rabbit + " /store", base: "/store/all", want: "/store/all/warren"},
		{name: "MNESIA_BASE in no volume", configured: own, mounted: rabbit, base: "/store", want: rabbit + "/warren"},
		{name: "MNESIA_DIR", configured: own, mounted: rabbit + " /store", node: "/store/one", want: "/store/one/warren"},
		{name: "MNESIA_DIR in the usual volume", configured: own, mounted: rabbit, node: rabbit + "/mnesia/one", want: rabbit + "/warren"},
		{name: "MNESIA_DIR is new", configured: own, mounted: rabbit + " /store", node: "/store", files: rabbit + "/warren/MANIFEST", want: rabbit + "/warren"},
		{name: "only the cookie", configured: own, mounted: rabbit + "/.erlang.cookie", want: own},
		{name: "a directory of the user's choice", configured: "/data", mounted: rabbit, files: own + "/MANIFEST", want: "/data"},
		{name: "data stays where it is", configured: own, mounted: rabbit, files: own + "/MANIFEST", want: own},
		{name: "so does a node's", configured: own, mounted: rabbit, files: own + "/cluster", want: own},
		{name: "WARREN_CONFIG is new", configured: below, files: own + "/MANIFEST", want: own},
		{name: "WARREN_CONFIG is gone", configured: own, files: below + "/MANIFEST", want: below},
		{name: "both, with WARREN_CONFIG", configured: below, files: own + "/MANIFEST " + below + "/MANIFEST", want: below, unused: own},
		{name: "both, without", configured: own, files: own + "/MANIFEST " + below + "/MANIFEST", want: own, unused: below},
		{name: "a volume with data comes back", configured: own, mounted: rabbit, files: own + "/MANIFEST " + rabbit + "/warren/MANIFEST", want: rabbit + "/warren", unused: own},
	} {
		v := volumes{root: t.TempDir(), mounted: append(strings.Fields(c.mounted), "/", own), base: c.base, node: c.node}
		for _, name := range strings.Fields(c.files) {
			if err := os.MkdirAll(filepath.Dir(v.root+name), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(v.root+name, nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got, others := v.dataDirectory(c.configured); got != c.want || !slices.Equal(others, strings.Fields(c.unused)) {
			t.Errorf("%s: got %s and %v, want %s and [%s]", c.name, got, others, c.want, c.unused)
		}
	}
}
