package docs

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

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
		{"docs/management.md", "api-deviations", apiDeviations(t)},
		{"docs/management.md", "missing-metrics", missingMetrics(t)},
		{"docs/doctor.md", "checks", checksTable()},
		{"docs/start/compatibility.md", "later", reasonsTable(t, "later.txt")},
		{"docs/use/queues.md", "arguments", argumentsTable()},
		{"docs/ctl.md", "verbs", verbsTable()},
		{"docs/policies.md", "policy-keys", policyKeysTable()},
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

// policyKeysTable is what a policy can set.
func policyKeysTable() string {
	var b strings.Builder
	b.WriteString("| key | does the same as | can apply to queues of type | operator policies |\n|---|---|---|---|\n")
	for _, k := range policy.Keys() {
		same, operator := "nothing yet", "no"
		switch {
		case k.Argument != "" && k.Exchange != "":
			same = "`" + k.Argument + "`, also of an exchange"
		case k.Argument != "":
			same = "`" + k.Argument + "`"
		case k.Exchange != "":
			same = "`" + k.Exchange + "` of an exchange"
		}
		if k.Operator {
			operator = "yes"
		}
		var types []string
		for _, t := range k.Queues {
			types = append(types, t.String())
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", k.Name, same, strings.Join(types, ", "), operator)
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

// verbsTable is the verbs of RabbitMQ's tools, those of warren ctl by what they are about.
func verbsTable() string {
	var b strings.Builder
	b.WriteString("| verb | works as it is, differs, or is not here |\n|---|---|\n")
	for _, section := range ctl.Verbs() {
		for _, v := range section.Verbs {
			text := "works as it is"
			switch {
			case v.Own:
				text = "only here: " + v.Short
			case v.Differs != "":
				text = "differs: " + v.Differs
			}
			fmt.Fprintf(&b, "| `%s` | %s |\n", strings.TrimSpace(v.Name+" "+v.Args), text)
		}
	}
	names := map[string][]string{}
	for name, why := range ctl.Elsewhere() {
		names[why] = append(names[why], "`"+name+"`")
	}
	for _, why := range slices.Sorted(maps.Keys(names)) {
		slices.Sort(names[why])
		fmt.Fprintf(&b, "| %s | not here: %s |\n", strings.Join(names[why], " "), why)
	}
	return b.String()
}

func settingsTable() string {
	var b strings.Builder
	b.WriteString("| in the file | flag | variable | default | what it is |\n|---|---|---|---|---|\n")
	for _, s := range config.Settings() {
		key, value := "`"+s.Key+"`", "`"+s.Default()+"`"
		if s.Default() == "" {
			value = "none"
		}
		if s.Key == "user" || s.Key == "user_hash" {
			key = "`[[users]]`"
		}
		usage := strings.ReplaceAll(s.Usage, "|", `\|`)
		fmt.Fprintf(&b, "| %s | `%s` | `%s` | %s | %s |\n", key, strings.TrimSpace("--"+s.Flag+" "+strings.ReplaceAll(s.Arg, "|", `\|`)), s.Env, value, usage)
	}
	return b.String()
}

// reasonsTable groups the scripts of test/parity that have the same reason.
func reasonsTable(t *testing.T, file string) string {
	scripts := map[string][]string{}
	var order []string
	for line := range strings.Lines(readFile(t, filepath.Join(root, "test/parity", file))) {
		line = strings.TrimSpace(line)
		name, reason, ok := strings.Cut(line, ": ")
		if !ok || strings.HasPrefix(line, "#") {
			continue
		}
		if scripts[reason] == nil {
			order = append(order, reason)
		}
		scripts[reason] = append(scripts[reason], "`"+name+"`")
	}
	if len(order) == 0 {
		return "" // rather than a table without rows
	}
	var b strings.Builder
	b.WriteString("| what and why | scripts |\n|---|---|\n")
	for _, reason := range order {
		fmt.Fprintf(&b, "| %s | %s |\n", strings.ReplaceAll(reason, "|", `\|`), strings.Join(scripts[reason], " "))
	}
	return b.String()
}

// apiDeviations are the lines of test/mgmt, those with the same reason together.
func apiDeviations(t *testing.T) string {
	var b strings.Builder
	b.WriteString("| request | where | why |\n|---|---|---|\n")
	for line := range strings.Lines(readFile(t, filepath.Join(root, "test/mgmt/deviations.txt"))) {
		parts := strings.Split(strings.TrimSpace(line), " | ")
		if len(parts) != 3 || strings.HasPrefix(line, "#") {
			continue
		}
		if parts[0] == "*" {
			parts[0] = "any"
		}
		fmt.Fprintf(&b, "| %s | `%s` | %s |\n", parts[0], parts[1], parts[2])
	}
	return b.String()
}

// missingMetrics are the lines of test/mgmt/metrics-missing.txt.
func missingMetrics(t *testing.T) string {
	var b strings.Builder
	b.WriteString("| metric | what is missing | why |\n|---|---|---|\n")
	for line := range strings.Lines(readFile(t, filepath.Join(root, "test/mgmt/metrics-missing.txt"))) {
		parts := strings.Split(strings.TrimSpace(line), "|")
		if len(parts) != 3 || strings.HasPrefix(line, "#") {
			continue
		}
		what := "the metric"
		if labels := strings.TrimSpace(parts[1]); labels != "" {
			what = "`" + strings.ReplaceAll(labels, ", ", "`, `") + "`"
		}
		fmt.Fprintf(&b, "| `%s` | %s | %s |\n", strings.TrimSpace(parts[0]), what, strings.TrimSpace(parts[2]))
	}
	return b.String()
}

// documents are all files of prose.
func documents(t *testing.T) []string {
	return append(pages(t), "ARCHITECTURE.md", "CONTRIBUTING.md", "CHANGELOG.md")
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
	if testing.Short() {
		t.Skip("builds warren")
	}
	help := exec.Command("go", "run", "./cmd/warren", "--help")
	help.Dir = root
	out, err := help.Output()
	if err != nil {
		t.Fatal(err)
	}
	page := readFile(t, filepath.Join(root, "docs/reference/commands.md"))
	found := 0
	for _, m := range regexp.MustCompile(`(?m)^  ([a-z-]+) +[A-Z]`).FindAllStringSubmatch(string(out), -1) {
		found++
		if m[1] != "help" && !strings.Contains(page, "`warren "+m[1]) {
			t.Errorf("docs/reference/commands.md does not mention warren %s", m[1])
		}
	}
	if found < 10 {
		t.Errorf("found only %d commands in:\n%s", found, out)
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
		t.Errorf("ARCHITECTURE.md has %d bytes, and nobody reads more than 16 KiB: move what is about one decision to docs/internals/design, and limits to docs/reference/limits.md", len(text))
	}
}
