package docs

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestGoBlocks compiles the Go blocks of all pages, and runs the tests among them.
// They are laid over the repository as packages of their own, so that their imports
// resolve. One program calls all the tests, because linking takes longer than they do.
func TestGoBlocks(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles and links, which takes both processors for seconds")
	}
	t.Parallel()
	base, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	temp := t.TempDir()
	write := func(name, text string) string {
		name = filepath.Join(temp, name)
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	const folder = "test/docs/snippets/"
	overlay := struct{ Replace map[string]string }{map[string]string{}}
	var imports, calls, all []string
	for name, text := range goBlocks(t) {
		overlay.Replace[filepath.Join(base, folder, name, "snippet.go")] = write(name+".go", text)
		all = append(all, "./"+folder+name)
		for _, m := range regexp.MustCompile(`(?m)^func (Test\w+)`).FindAllStringSubmatch(text, -1) {
			imports = append(imports, fmt.Sprintf("import p%d %q", len(calls), "github.com/warrenmq/warren/"+folder+name))
			calls = append(calls, fmt.Sprintf("t.Run(%q, p%d.%s)", name, len(calls), m[1]))
		}
	}
	if len(all) < 10 || len(calls) < 3 {
		t.Fatalf("%d blocks with %d tests: are they still found?", len(all), len(calls))
	}
	overlay.Replace[filepath.Join(base, folder, "all_test.go")] = write("all_test.go", "package snippets\nimport \"testing\"\n"+
		strings.Join(imports, "\n")+"\nfunc TestAll(t *testing.T) {\n"+strings.Join(calls, "\n")+"\n}\n")
	text, err := json.Marshal(overlay)
	if err != nil {
		t.Fatal(err)
	}
	flag, program := "-overlay="+write("overlay.json", string(text)), filepath.Join(temp, "snippets.exe")
	for _, command := range [][]string{
		// With several packages go build keeps nothing. go vet would do, but wants the folders to be there.
		append([]string{"go", "build", flag}, all...),
		// A package of the overlay has no folder to be run in, so its test is only compiled by go test.
		{"go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", program, flag, "./" + folder},
		{program, "-test.timeout=10m"},
	} {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Dir = root
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
}

// goBlocks are the Go blocks as whole files, by a name that says where they are.
func goBlocks(t *testing.T) map[string]string {
	files := map[string]string{}
	for _, page := range pages(t) {
		if original(page) != "" {
			continue
		}
		list, err := blocks(readFile(t, filepath.Join(root, page)))
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range list {
			if b.lang == "go" && b.info == "" {
				name := regexp.MustCompile(`\W+`).ReplaceAllString(strings.ToLower(strings.TrimSuffix(page, ".md")), "_")
				files[fmt.Sprintf("%s_line%d", name, b.line)] = wholeFile(b.text)
			}
		}
	}
	return files
}

// packages are what a block without imports may use.
func packages() map[string]string {
	return map[string]string{
		"amqp": "github.com/rabbitmq/amqp091-go", "broker": "github.com/warrenmq/warren/broker",
		"brokertest": "github.com/warrenmq/warren/brokertest", "dedup": "github.com/warrenmq/warren/reliable/dedup",
		"sqlstore": "github.com/warrenmq/warren/reliable/dedup/sqlstore", "outbox": "github.com/warrenmq/warren/reliable/outbox",
		"dialect": "github.com/warrenmq/warren/reliable/dialect", "reliabletest": "github.com/warrenmq/warren/reliable/reliabletest",
		"reliable": "github.com/warrenmq/warren/reliable", "sql": "database/sql", "context": "context", "errors": "errors",
		"fmt": "fmt", "http": "net/http", "log": "log", "slog": "log/slog", "net": "net", "os": "os", "testing": "testing", "time": "time",
	}
}

// wholeFile makes a file of functions or statements.
func wholeFile(text string) string {
	if strings.HasPrefix(text, "package ") {
		return text
	}
	if !regexp.MustCompile(`(?m)^(func|type) `).MatchString(text) {
		text = "func snippet() {\n" + text + "}\n"
	}
	head := "package snippet\n\n"
	for name, path := range packages() {
		if regexp.MustCompile(`\b` + name + `\.[A-Z]`).MatchString(text) {
			head += fmt.Sprintf("import %s %q\n", name, path)
		}
	}
	return head + "\n" + text
}
