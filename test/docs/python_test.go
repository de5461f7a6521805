package docs

import (
	"bytes"
	"context"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// runPython runs a command of a "console python" block and returns its standard output. note is what its standard
// error must contain; "" means that it must be empty, so that a program that has fallen back to queues in memory
// is not taken for one that has used a broker.
func (p *page) runPython(command, note string) string {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	var errors bytes.Buffer
	cmd.Stderr = &errors
	cmd.Dir, cmd.Env = p.dir, append(p.environment(), "PYTHONDONTWRITEBYTECODE=1")
	out, err := cmd.Output()
	if err != nil {
		p.t.Errorf("$ %s\n%v\n%s", command, err, errors.String())
	}
	if text := errors.String(); note == "" && text != "" || !strings.Contains(text, note) {
		p.t.Errorf("$ %s\nits standard error is %q, want %q", command, text, note)
	}
	return string(out)
}

// TestPythonWithoutBroker runs the lessons in Python without a broker and without pika: they use queues in memory
// then, say so, and print what the pages show.
func TestPythonWithoutBroker(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	if out, err := exec.Command("python3", "-c", "print(1)").Output(); err != nil || strings.TrimSpace(string(out)) != "1" {
		t.Skip("there is no python3 here, which the examples in examples/python need")
	}
	t.Parallel()
	const nobody = "AMQP_URL=amqp://guest:guest@127.0.0.1:1/" // nothing listens there
	type way struct {
		name, python, env, note string
	}
	ways := []way{
		{"no address", "python3 ", "", "AMQP_URL is not set: using "},
		{"no pika", "python3 -S ", nobody, "pika is not installed (pip install pika): using "}, // -S: no installed packages
	}
	if python := os.Getenv(pythonVariable); python != "" {
		ways = append(ways, way{"no broker", python + " ", nobody, "no broker answers at AMQP_URL ("})
	}
	programs := map[string]string{} // with what they print
	for _, file := range pages(t) {
		if original(file) != "" {
			continue
		}
		list, err := blocks(readFile(t, filepath.Join(root, file)))
		if err != nil {
			t.Fatal(err)
		}
		for _, b := range list {
			if b.lang != "console" || b.info != "python" {
				continue
			}
			list, err := steps(b.text)
			if err != nil {
				t.Fatal(err)
			}
			for _, s := range list {
				programs[s.command] = s.want
			}
		}
	}
	if len(programs) < 6 {
		t.Errorf("only %d programs on the pages: are they still found?", len(programs))
	}
	for _, w := range ways {
		t.Run(w.name, func(t *testing.T) {
			sideBySide(t, slices.Sorted(maps.Keys(programs)), func(t *testing.T, command string) {
				p := newPage(t, t.TempDir(), "docs/tutorial/README.md")
				if w.env != "" {
					p.env = append(p.env, w.env)
				}
				if got := p.runPython(strings.ReplaceAll(command, "python3 ", w.python), w.note); !matches(programs[command], got) {
					t.Errorf("$ %s\nprinted:\n%s\nthe page says:\n%s", command, got, programs[command])
				}
			})
		})
	}
}
