package docs

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/cli"
	"github.com/warrenmq/warren/internal/cli/config"
	"github.com/warrenmq/warren/internal/cli/ctl"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/mgmt/checks"
)

// TestGeneratedTables compares the tables that are made from the code with what
// the pages have.
func TestGeneratedTables(t *testing.T) {
	for _, table := range []struct{ page, name, want string }{
		{"docs/run/configuration.md", "settings", settingsTable()},
		{"docs/start/compatibility.md", "deviations", reasonsTable(t, "deviations.txt")},
		{"docs/reference/http-api.md", "api-deviations", apiDeviations(t)},
		{"docs/reference/http-api.md", "missing-metrics", missingMetrics(t)},
		{"docs/run/monitoring.md", "checks", checksTable()},
		{"docs/start/compatibility.md", "later", reasonsTable(t, "later.txt")},
		{"docs/use/queues.md", "arguments", argumentsTable()},
		{"docs/reference/commands.md", "verbs", verbsTable()},
		{"docs/use/queues.md", "policy-keys", policyKeysTable()},
	} {
		file := filepath.Join(root, table.page)
		text := readFile(t, file)
		begin, end := "<!-- "+table.name+":begin -->\n", "<!-- "+table.name+":end -->"
		before, rest, found := strings.Cut(text, begin)
		have, after, closed := strings.Cut(rest, end)
		switch {
		case !found || !closed:
			t.Errorf("%s has no place for the table: %q ... %q", table.page, begin, end)
		case have == table.want:
		case os.Getenv("WARREN_UPDATE_DOCS") != "":
			if err := os.WriteFile(file, []byte(before+begin+table.want+end+after), 0o644); err != nil {
				t.Error(err)
			}
		default:
			t.Errorf("%s: the table of %s is out of date, run WARREN_UPDATE_DOCS=1 go test ./test/docs; it should be\n%s",
				table.page, table.name, table.want)
		}
	}
}

// argumentsTable is the arguments of queue.declare that some queue type here knows.
func argumentsTable() string {
	var b strings.Builder
	b.WriteString("| argument | queue types | values | what it does |\n|---|---|---|---|\n")
	for _, a := range topology.Arguments() {
		var types []string
		for _, t := range []topology.QueueType{topology.Classic, topology.Quorum, topology.Stream} {
			if a.Known(t) {
				types = append(types, t.String())
			}
		}
		if len(types) > 0 {
			fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", a.Name, strings.Join(types, ", "), a.Values, a.Effect)
		}
	}
	return b.String()
}

// policyKeysTable is what a policy can set, by the types of queues that a policy with the key can apply to.
func policyKeysTable() string {
	var keys grouped
	var operator, exchange []string
	for _, k := range policy.Keys() {
		var types []string
		for _, t := range k.Queues {
			types = append(types, t.String())
		}
		name := "`" + k.Name + "`"
		if k.Exchange != "" {
			exchange = append(exchange, name)
		}
		if k.Argument == "" && k.Exchange == "" {
			name += " (no effect)"
		}
		if k.Operator {
			operator = append(operator, "`"+k.Name+"`")
		}
		keys.add(strings.Join(types, ", "), name)
	}
	return keys.table("types of queues that the policy can apply to", "keys") +
		"\nThese keys act on exchanges: " + strings.Join(exchange, ", ") + ".\n" +
		"\nOperator policies can have these: " + strings.Join(operator, ", ") + ".\n"
}

// grouped is a table of two columns, whose rows list all that was added under the same text.
type grouped struct {
	order []string
	items map[string][]string
}

func (g *grouped) add(text, item string) {
	if g.items == nil {
		g.items = map[string][]string{}
	}
	if g.items[text] == nil {
		g.order = append(g.order, text)
	}
	g.items[text] = append(g.items[text], item)
}

func (g *grouped) table(left, right string) string {
	if len(g.order) == 0 {
		return "" // rather than a table without rows
	}
	var b strings.Builder
	fmt.Fprintf(&b, "| %s | %s |\n|---|---|\n", left, right)
	for _, text := range g.order {
		fmt.Fprintf(&b, "| %s | %s |\n", strings.ReplaceAll(text, "|", `\|`), strings.Join(g.items[text], ", "))
	}
	return b.String()
}

// checksTable is what warren doctor looks for.
func checksTable() string {
	var b strings.Builder
	b.WriteString("| check | finds | severity | seen when |\n|---|---|---|---|\n")
	for _, c := range checks.Checks() {
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", c.Name, c.Finds, c.Worst, c.When)
	}
	return b.String()
}

// verbsTable is the verbs of RabbitMQ's tools: those that work the same, those that differ, and those that are not here.
func verbsTable() string {
	var same, differ, missing grouped
	for _, section := range ctl.Verbs() {
		for _, v := range section.Verbs {
			switch name := "`" + v.Name + "`"; {
			case v.Own:
				differ.add("only here: "+v.Short, name)
			case v.Differs != "":
				differ.add(v.Differs, name)
			default:
				same.add(section.Title, name)
			}
		}
	}
	elsewhere := ctl.Elsewhere()
	for _, name := range slices.Sorted(maps.Keys(elsewhere)) {
		missing.add(elsewhere[name], "`"+name+"`")
	}
	return same.table("subject", "verbs that work as in RabbitMQ") + "\n" + differ.table("what differs", "verbs") + "\n" +
		missing.table("what to do instead", "verbs that are not here")
}

// settingsTable has a table for each table of the TOML file.
func settingsTable() string {
	var order []string
	rows := map[string]string{}
	for _, s := range config.Settings() {
		title, key := "At the top of the file", "`"+s.Key+"`"
		if table, name, ok := strings.Cut(s.Key, "."); ok {
			title, key = "`["+table+"]`", "`"+name+"`"
		}
		if s.Key == "user" || s.Key == "user_hash" {
			key = "`[[users]]`"
		}
		flag := "`" + strings.TrimSpace("--"+s.Flag+" "+s.Arg) + "`"
		if s.Env != "WARREN_"+strings.ToUpper(strings.ReplaceAll(s.Flag, "-", "_")) {
			flag += ", `" + s.Env + "`"
		}
		usage := s.Usage
		if s.Default() != "" && s.Default() != "false" {
			usage += " (default `" + s.Default() + "`)"
		}
		if rows[title] == "" {
			order = append(order, title)
		}
		rows[title] += fmt.Sprintf("| %s | %s | %s |\n", key, strings.ReplaceAll(flag, "|", `\|`), strings.ReplaceAll(usage, "|", `\|`))
	}
	var b strings.Builder
	for _, title := range order {
		fmt.Fprintf(&b, "\n### %s\n\n| key | flag | what it is |\n|---|---|---|\n%s", title, rows[title])
	}
	return b.String()
}

// reasonsTable groups the scripts of test/parity that have the same reason.
func reasonsTable(t *testing.T, file string) string {
	var scripts grouped
	for line := range strings.Lines(readFile(t, filepath.Join(root, "test/parity", file))) {
		if name, reason, ok := strings.Cut(strings.TrimSpace(line), ": "); ok && !strings.HasPrefix(name, "#") {
			scripts.add(reason, "`"+name+"`")
		}
	}
	return scripts.table("what and why", "scripts")
}

// apiDeviations are the lines of test/mgmt, those with the same reason together.
func apiDeviations(t *testing.T) string {
	var places grouped
	for line := range strings.Lines(readFile(t, filepath.Join(root, "test/mgmt/deviations.txt"))) {
		parts := strings.Split(strings.TrimSpace(line), " | ")
		if len(parts) != 3 || strings.HasPrefix(line, "#") {
			continue
		}
		request, field := parts[0], strings.TrimLeft(parts[1], "$*.")
		switch {
		case request == "*":
			places.add(parts[2], "`"+field+"`")
		case field == "":
			places.add(parts[2], "`"+request+"`")
		default:
			places.add(parts[2], "`"+field+"` in `"+request+"`")
		}
	}
	return places.table("what and why", "where")
}

// missingMetrics are the lines of test/mgmt/metrics-missing.txt.
func missingMetrics(t *testing.T) string {
	var metrics grouped
	for line := range strings.Lines(readFile(t, filepath.Join(root, "test/mgmt/metrics-missing.txt"))) {
		parts := strings.Split(strings.TrimSpace(line), "|")
		if len(parts) != 3 || strings.HasPrefix(line, "#") {
			continue
		}
		what := "`" + strings.TrimSpace(parts[0]) + "`"
		if labels := strings.TrimSpace(parts[1]); labels != "" {
			what += " (" + labels + ")"
		}
		metrics.add(strings.TrimSpace(parts[2]), what)
	}
	return metrics.table("why", "metrics")
}

// documents are all files of prose.
func documents(t *testing.T) []string {
	return append(pages(t), "ARCHITECTURE.md", "CONTRIBUTING.md", "CHANGELOG.md", "SECURITY.md", "bench/README.md", "test/interop/README.md")
}

// TestNamesExist looks for links to, and names of, files that are not there.
func TestNamesExist(t *testing.T) {
	fenced := regexp.MustCompile("(?ms)^```.*?^```$")
	link := regexp.MustCompile(`\]\(([^)#:]+)(#[^)]*)?\)`)
	name := regexp.MustCompile("`((?:internal|cmd|broker|brokertest|reliable|examples|test|docs|bench|\\.ci)/[A-Za-z0-9_./-]*)`")
	for _, file := range documents(t) {
		text := readFile(t, filepath.Join(root, file))
		for _, m := range link.FindAllStringSubmatch(fenced.ReplaceAllString(text, ""), -1) {
			if _, err := os.Stat(filepath.Join(root, filepath.Dir(file), m[1])); err != nil {
				t.Errorf("%s links to %s: %v", file, m[1], err)
			}
		}
		for _, m := range name.FindAllStringSubmatch(text, -1) {
			if _, err := os.Stat(filepath.Join(root, m[1])); err != nil {
				t.Errorf("%s names %s: %v", file, m[1], err)
			}
		}
	}
}

// TestCommandsAreDescribed wants every command of the binary on its page.
func TestCommandsAreDescribed(t *testing.T) {
	page := readFile(t, filepath.Join(root, "docs/reference/commands.md"))
	commands := cli.Root().Commands()
	for _, c := range commands {
		if c.IsAvailableCommand() && !strings.Contains(page, "`warren "+c.Name()+"`") {
			t.Errorf("docs/reference/commands.md does not mention warren %s", c.Name())
		}
	}
	if len(commands) < 10 {
		t.Errorf("found only %d commands", len(commands))
	}
}

// TestFolders wants every folder with Go files in ARCHITECTURE.md, by itself or with one
// of the folders above.
func TestFolders(t *testing.T) {
	text := readFile(t, filepath.Join(root, "ARCHITECTURE.md"))
	files, err := filepath.Glob(filepath.Join(root, "*", "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, pattern := range []string{"*/*/*.go", "*/*/*/*.go"} {
		more, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, more...)
	}
	missing := map[string]bool{}
	for _, f := range files {
		dir, err := filepath.Rel(root, filepath.Dir(f))
		if err != nil {
			t.Fatal(err)
		}
		dir = filepath.ToSlash(dir)
		above := dir
		for above != "." && !strings.Contains(text, "| `"+above+"/`") {
			above = path.Dir(above)
		}
		if above == "." {
			missing[dir] = true
		}
	}
	for dir := range missing {
		t.Errorf("ARCHITECTURE.md has no line for `%s/`: say there what it holds", dir)
	}
	if len(files) < 100 {
		t.Errorf("found only %d files", len(files))
	}
	if len(text) > 16<<10 {
		t.Errorf("ARCHITECTURE.md has %d bytes, and nobody reads more than 16 KiB: move what is about one decision to docs/internals/design, and limits to docs/internals/constants.md", len(text))
	}
}
