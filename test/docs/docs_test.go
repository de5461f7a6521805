package docs

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/testkit/port"
)

// pythonVariable names a Python that has pika. Without it what needs pika is left out.
const pythonVariable = "WARREN_DOCS_PYTHON"

// withPython has a command use that Python.
func withPython(command string) string {
	if python := os.Getenv(pythonVariable); python != "" {
		return strings.ReplaceAll(command, "python3 ", python+" ")
	}
	return command
}

// commandTimeout bounds every command of a page.
const commandTimeout = 10 * time.Minute

// TestPages runs what the pages show.
func TestPages(t *testing.T) {
	if testing.Short() {
		t.Skip("builds warren, and takes longer than everything else here")
	}
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("there is no sh here")
	}
	t.Parallel()
	bin := t.TempDir()
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", filepath.Join(bin, "warren"), "./cmd/warren")
	build.Dir, build.Env = root, append(os.Environ(), "CGO_ENABLED=0") // as test/e2e builds it, for the cache
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	originals := slices.DeleteFunc(pages(t), func(file string) bool { return original(file) != "" }) // see TestTranslations
	var ran, pagesRun atomic.Int64
	sideBySide(t, originals, func(t *testing.T, file string) {
		list, err := blocks(readFile(t, filepath.Join(root, file)))
		if err != nil {
			t.Fatal(err)
		}
		p := newPage(t, bin, file)
		defer p.stop()
		pagesRun.Add(1)
		for _, b := range list {
			ran.Add(int64(p.check(b)))
		}
	})
	if int(pagesRun.Load()) == len(originals) && ran.Load() < 150 { // not if -run chose some
		t.Errorf("only %d commands on %d pages were run: are the blocks still found?", ran.Load(), len(originals))
	}
}

// sideBySide runs a subtest for each name, several at a time, and waits for them. They mostly wait for
// other processes, so t.Parallel, which runs one for each processor, would leave the machine idle.
func sideBySide(t *testing.T, names []string, test func(t *testing.T, name string)) {
	var all sync.WaitGroup
	running := make(chan struct{}, 6)
	for _, name := range names {
		running <- struct{}{}
		all.Go(func() {
			defer func() { <-running }()
			t.Run(name, func(t *testing.T) { test(t, name) })
		})
	}
	all.Wait()
}

// page is one page being run. Its methods belong to the test's goroutine.
type page struct {
	t      *testing.T
	name   string
	dir    string
	env    []string
	ports  map[string]string // the free port for each that a page may name
	broker *process
}

func newPage(t *testing.T, bin, file string) *page {
	p := &page{t: t, name: file, dir: t.TempDir()}
	scratch := p.dir
	if inRepository(file) {
		p.dir, _ = filepath.Abs(root)
	}
	for _, v := range os.Environ() {
		if !strings.HasPrefix(v, "WARREN_") && !strings.HasPrefix(v, "AMQP_URL=") && !strings.HasPrefix(v, "PATH=") {
			p.env = append(p.env, v)
		}
	}
	p.ports = map[string]string{}
	for _, named := range []string{"5672", "15672", "5671", "15671", "61613", "15674"} {
		_, p.ports[named], _ = strings.Cut(port.Reserve(t), ":")
	}
	installed := filepath.Join(scratch, "bin") // not bin: other pages are running what is there
	path := strings.Join([]string{installed, bin, os.Getenv("PATH")}, string(os.PathListSeparator))
	p.env = append(p.env, "PATH="+path, "GOBIN="+installed, "WARREN_DATA="+filepath.Join(scratch, "warren-data"),
		"WARREN_LISTEN=127.0.0.1:"+p.ports["5672"], "WARREN_MANAGEMENT=127.0.0.1:"+p.ports["15672"])
	return p
}

// check checks one block and returns how many commands it ran.
func (p *page) check(b block) (ran int) {
	p.t.Helper()
	fail := func(format string, args ...any) {
		p.t.Helper()
		p.t.Errorf("%s:%d: "+format, append([]any{p.name, b.line}, args...)...)
	}
	switch {
	case b.lang == "sh" && strings.HasPrefix(b.info, "not-run: "):
		return 0
	case b.lang == "sh" && b.info == "background":
		p.start(b, fail)
		return 1
	case b.lang == "sh" && b.info == "":
		if out, err := p.run("set -e\n" + b.text); err != nil {
			fail("%v\n%s", err, out)
		}
		return strings.Count(b.text, "\n")
	case strings.HasPrefix(b.info, "in "):
		if !isPart(b.text, readFile(p.t, filepath.Join(root, strings.TrimPrefix(b.info, "in ")))) {
			fail("%s has no such lines", strings.TrimPrefix(b.info, "in "))
		}
	case b.lang == "console" && b.info == "python" && os.Getenv(pythonVariable) == "":
		return 0
	case b.lang == "console" && slices.Contains([]string{"", "python", "stopped", "until-interrupted"}, b.info):
		list, err := steps(b.text)
		if err != nil {
			fail("%v", err)
		}
		if b.info == "stopped" {
			p.stop()
		}
		for _, s := range list {
			if got, err := p.step(b.info, s); err != nil || !matches(s.want, got) {
				fail("$ %s\nprinted (%v):\n%s\nthe page says:\n%s", s.command, err, got, s.want)
			}
		}
		return len(list)
	case b.lang == "toml" && b.info != "":
		if err := os.WriteFile(filepath.Join(p.dir, b.info), []byte(b.text), 0o600); err != nil {
			fail("%v", err)
		}
		if out, err := p.run("warren serve --print-config --config " + b.info); err != nil {
			fail("%v\n%s", err, out)
		}
	case b.lang == "json":
		for line := range strings.Lines(b.text) {
			if !json.Valid([]byte(line)) {
				fail("not JSON: %s", line)
			}
		}
	case b.lang == "go", b.lang == "text": // see TestGoBlocks
	default:
		fail("a block of kind %q is not checked: see the kinds in blocks_test.go", strings.TrimSpace(b.lang+" "+b.info))
	}
	return 0
}

// step runs one command of a console block of that kind. A page may show a command that fails, so an exit
// status is no error.
func (p *page) step(kind string, s step) (string, error) {
	switch kind {
	case "python":
		return p.runPython(withPython(p.withPort(s.command)), ""), nil
	case "until-interrupted":
		running := p.spawn(s.command, p.environment())
		defer running.end(syscall.SIGKILL)
		running.await(func(out string) bool { return matches(s.want, out) })
		return running.output.String(), nil
	}
	if m := regexp.MustCompile(`^(\w+)=(\S+|\$\(.*\))$`).FindStringSubmatch(s.command); m != nil {
		value, err := p.run(s.command + `; printf %s "$` + m[1] + `"`)
		p.env = append(p.env, m[1]+"="+p.withPort(value))
		return "", err
	}
	got, err := p.run(s.command)
	if _, exited := errors.AsType[*exec.ExitError](err); exited {
		err = nil
	}
	return got, err
}

// run runs a command in the page's folder and returns what it printed.
func (p *page) run(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-c", withPython(p.withPort(script)))
	cmd.WaitDelay = time.Minute // for what it has printed, too: a busy machine may take a while to read that
	cmd.Dir, cmd.Env = p.dir, p.environment()
	out, err := cmd.CombinedOutput()
	var back []string
	for named, free := range p.ports {
		back = append(back, ":"+free, ":"+named)
	}
	return strings.NewReplacer(back...).Replace(string(out)), err
}

// withPort puts the free ports in the place of those that a page names.
func (p *page) withPort(script string) string {
	var pairs []string
	for named, free := range p.ports {
		pairs = append(pairs, ":"+named, ":"+free)
	}
	return strings.NewReplacer(pairs...).Replace(script)
}

// environment names the page's broker once there is one.
func (p *page) environment() []string {
	if p.broker == nil {
		return p.env
	}
	return append(slices.Clip(p.env), "AMQP_URL=amqp://guest:guest@127.0.0.1:"+p.ports["5672"]+"/", "WARREN_API=http://127.0.0.1:"+p.ports["15672"])
}

// start starts a broker and waits until all its listeners are open.
func (p *page) start(b block, fail func(string, ...any)) {
	p.stop()
	env := slices.Clip(p.env)
	if p.hasCertificate(b.text) { // without one nothing listens there
		env = append(env, "WARREN_TLS_LISTEN=127.0.0.1:"+p.ports["5671"], "WARREN_TLS_MANAGEMENT=127.0.0.1:"+p.ports["15671"])
	}
	p.broker = p.spawn(strings.TrimSpace(b.text), env)
	if !p.broker.await(func(out string) bool { return strings.Contains(out, "clients can connect") }) {
		fail("the broker has not started:\n%s", &p.broker.output)
		p.t.FailNow()
	}
}

// hasCertificate says whether a command starts a broker with a certificate, from its flags or its configuration.
func (p *page) hasCertificate(command string) bool {
	_, file, _ := strings.Cut(command, "--config ")
	file, _, _ = strings.Cut(strings.TrimSpace(file), " ")
	config, _ := os.ReadFile(filepath.Join(p.dir, file)) // no file, no certificate
	return strings.Contains(command, "--tls-cert ") || strings.Contains(string(config), "[tls]")
}

// stop stops the page's broker, which must end in order.
func (p *page) stop() {
	if p.broker == nil {
		return
	}
	p.broker.end(syscall.SIGTERM)
	if p.broker.err != nil {
		p.t.Errorf("%s: the broker ended with %v\n%s", p.name, p.broker.err, &p.broker.output)
	}
	p.broker = nil
}
