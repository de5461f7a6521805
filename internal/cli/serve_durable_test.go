package cli_test

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/cli"
	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
)

// dataDir is a directory with the queue q of one message, closed in order.
func dataDir(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	s := clitest.StartServer(t, "--listen", "127.0.0.1:0", "--data", dir)
	t.Setenv(connect.URLEnv, "amqp://"+s.Addresses[0])
	clitest.Run(t, "", "declare", "queue", "q").Want(t, command.ExitOK, "queue q: 0 messages, 0 consumers\n", "")
	clitest.Run(t, "", "publish", "-q", "q", "--body", "hello").Want(t, command.ExitOK, "", "1 message confirmed\n")
	s.End(t)
	return dir
}

func TestServeKeepsWhatIsDurable(t *testing.T) {
	dir := dataDir(t)
	s := clitest.StartServer(t, "--listen", "127.0.0.1:0", "--data", dir)
	if s.Where != "data in "+dir {
		t.Errorf("the start line says %q", s.Where)
	}
	t.Setenv(connect.URLEnv, "amqp://"+s.Addresses[0])
	clitest.Run(t, "", "get", "q").Want(t, command.ExitOK, "hello\n", "")
	s.End(t)
	if s := clitest.StartServer(t, "--listen", "127.0.0.1:0"); s.Where != "memory only: nothing survives a restart" {
		t.Errorf("the start line says %q", s.Where)
	}
}

func TestServeDefaultDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("WARREN_DATA", "")
	got := clitest.Run(t, "", "serve", "--print-config")
	if got.Code != command.ExitOK || !strings.Contains(got.Stdout, `data = "./warren-data" `) {
		t.Errorf("%+v", got)
	}
	if names, _ := filepath.Glob("*"); len(names) != 0 {
		t.Errorf("--print-config made %v", names)
	}
	clitest.Run(t, "", "serve", "--data", "x", "--memory").Want(t, command.ExitUsage, "",
		"warren: --data and --memory cannot be combined: one names a directory, and the other uses none\n")
}

// refused wants serve to end with status 1 and one line that has all of these.
func refused(t *testing.T, dir string, want ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // or else it serves for ever
	defer cancel()
	var stdout, stderr bytes.Buffer
	code := cli.Run(ctx, []string{"serve", "--listen", "127.0.0.1:0", "--data", dir}, strings.NewReader(""), &stdout, &stderr)
	got := clitest.Result{Stdout: stdout.String(), Stderr: stderr.String(), Code: code}
	if got.Code != command.ExitFailed || strings.Count(got.Stderr, "\n") != 1 {
		t.Fatalf("%+v", got)
	}
	for _, w := range want {
		if !strings.Contains(got.Stderr, w) {
			t.Errorf("lacks %q: %s", w, got.Stderr)
		}
	}
}

func TestServeRefusesADirectoryInUse(t *testing.T) {
	dir := t.TempDir()
	b, err := broker.Open(broker.Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Shutdown(t.Context())
	refused(t, dir, "warren: the data directory "+dir+" is in use by another broker: stop that broker, or choose another directory with --data\n")
}

func TestServeRefusesADamagedDirectory(t *testing.T) {
	dir := dataDir(t)
	logs, err := filepath.Glob(filepath.Join(dir, "log-*"))
	if err != nil || len(logs) == 0 {
		t.Fatalf("%v, %v", logs, err)
	}
	f, err := os.OpenFile(logs[0], os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteAt([]byte{1, 2, 3}, 40); err != nil {
		t.Fatal(err)
	}
	refused(t, dir, "warren: the data directory "+dir+" is damaged, and the broker has changed nothing: ", "log-00000001 at offset 0",
		fmt.Sprintf("'warren check %s' shows what is wrong, and 'warren salvage %s NEWDIR' copies everything that can be read", dir, dir))
}

func TestServeRefusesDefinitions(t *testing.T) {
	name := file(t, `{"queues":[{"name":"q","vhost":"nowhere"}]}`)
	t.Setenv("WARREN_DEFINITIONS_FILE", name)
	refused(t, t.TempDir(), "warren: definitions file "+name+": refused: queue 'q' in vhost 'nowhere': there is no such virtual host\n")
}

func TestServeRefusesAnotherFormat(t *testing.T) {
	dir := t.TempDir()
	// The checksum of a later format's manifest has to be right for it to be one.
	text := "warren-log 1000\n"
	text += fmt.Sprintf("crc %08x\n", crc32.Checksum([]byte(text), crc32.MakeTable(crc32.Castagnoli)))
	if err := os.WriteFile(filepath.Join(dir, "MANIFEST"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	refused(t, dir, "has format 1000, and this version knows only the formats up to ", ": use the version that wrote it")
}

// TestServeKeepsVhosts: a virtual host that the configuration does not name any more is
// still there, with its queues.
func TestServeKeepsVhosts(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	s := clitest.StartServer(t, "--listen", "127.0.0.1:0", "--data", dir, "--vhost", "shop")
	clitest.Run(t, "", "declare", "queue", "orders", "--url", "amqp://"+s.Addresses[0]+"/shop").Want(t, command.ExitOK, "queue orders: 0 messages, 0 consumers\n", "")
	s.End(t)
	s = clitest.StartServer(t, "--listen", "127.0.0.1:0", "--data", dir)
	clitest.Run(t, "", "purge", "orders", "--url", "amqp://"+s.Addresses[0]+"/shop").Want(t, command.ExitOK, "queue orders: 0 messages purged\n", "")
	s.End(t)
}

// TestServeEndsWithItsDisk takes the directory away: the log can make no file when the
// first one is full.
func TestServeEndsWithItsDisk(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	s := clitest.StartServer(t, "--listen", "127.0.0.1:0", "--data", dir)
	clitest.Run(t, "", "declare", "queue", "q", "--url", "amqp://"+s.Addresses[0]).Want(t, command.ExitOK, "queue q: 0 messages, 0 consumers\n", "")
	if err := os.Rename(dir, dir+".gone"); err != nil { // RemoveAll can fail while the broker still makes files
		t.Fatal(err)
	}
	line := strings.Repeat("x", 200_000) + "\n"
	const lines = 700 // more than two files
	got := clitest.Run(t, strings.Repeat(line, lines), "publish", "-q", "q", "--url", "amqp://"+s.Addresses[0])
	if got.Code != command.ExitFailed {
		t.Errorf("all was confirmed: %+v", got)
	}
	if code := <-s.Code; code != command.ExitFailed || !strings.Contains(s.Stderr.String(), "warren: the data directory "+dir+" has failed, so the broker has stopped") {
		t.Errorf("status %d, %s", code, s.Stderr.String())
	}
}
