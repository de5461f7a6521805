package tidy

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestDependencies holds what programs of others have to compile. Who imports the toolkit or an embedded
// broker compiles no database, and no command line; the demo compiles no database. And the main module
// requires no driver, so that nobody has to download one to build or to test.
func TestDependencies(t *testing.T) {
	root := moduleRoot(t)
	list := func(args ...string) []string {
		t.Helper()
		command := exec.Command("go", append([]string{"list"}, args...)...)
		command.Dir = root
		text, err := command.Output()
		if err != nil {
			t.Fatalf("%v: %v", command, err)
		}
		return strings.Fields(string(text))
	}
	drivers := []string{"github.com/jackc/", "modernc.org/", "github.com/redis/", "github.com/mattn/go-sqlite3", "github.com/lib/pq"}
	database := append([]string{"go.etcd.io/bbolt"}, drivers...)
	commands := []string{"github.com/spf13/", "github.com/BurntSushi/toml"}
	for _, c := range []struct {
		packages, forbidden []string
	}{
		{[]string{"./reliable", "./reliable/outbox", "./reliable/dedup/sqlstore", "./broker", "./brokertest", "./reliable/reliabletest", "./reliable/otel"},
			slices.Concat(database, commands, []string{modulePath + "/internal/cli/", modulePath + "/internal/client/demo"})},
		{[]string{"./cmd/warren"}, database},
	} {
		for _, pkg := range c.packages {
			deps := list("-deps", pkg)
			if len(deps) < 50 {
				t.Fatalf("go list -deps %s printed only %d packages", pkg, len(deps))
			}
			for _, dep := range deps {
				if slices.ContainsFunc(c.forbidden, func(prefix string) bool { return strings.HasPrefix(dep+"/", prefix) }) {
					t.Errorf("a program that imports %s compiles %s: see with \"go mod why %s\" what leads there", pkg, dep, dep)
				}
			}
		}
	}
	text, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	for _, driver := range drivers {
		if strings.Contains(string(text), "\t"+driver) {
			t.Errorf("the main go.mod requires %s…: put what needs it into a module of its own, as reliable/outbox/pgnotify is", driver)
		}
	}
}
