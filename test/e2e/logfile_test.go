//go:build unix

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestLogFile: the log goes on in a new file after somebody has renamed the old one and sent
// SIGHUP, as logrotate does.
func TestLogFile(t *testing.T) {
	t.Parallel()
	skipUnderNohup(t)
	path := filepath.Join(t.TempDir(), "warren.log")
	if err := os.WriteFile(path, []byte("from before\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s := serve(t, "--listen", "127.0.0.1:0", "--log-file", path)
	if err := os.Rename(path, path+".1"); err != nil {
		t.Fatal(err)
	}
	if err := s.cmd.Process.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the log goes on in a new file", func() bool {
		text, _ := os.ReadFile(path)
		return strings.Contains(string(text), "log file reopened")
	})
	if code := s.terminate(); code != 0 {
		t.Errorf("status %d", code)
	}
	text, err := os.ReadFile(path)
	if err != nil || !strings.Contains(string(text), "msg=stopped") {
		t.Errorf("the new file has no last line: %v\n%s", err, text)
	}
	old, err := os.ReadFile(path + ".1")
	if err != nil || !strings.HasPrefix(string(old), "from before\n") || strings.Contains(string(old), "msg=stopped") {
		t.Errorf("the old file: %v\n%s", err, old)
	}
	if s.stderr.String() != "" {
		t.Errorf("stderr has %q", s.stderr.String())
	}
	if o := run(t, "serve", "--memory", "--listen", "127.0.0.1:0", "--log-file", filepath.Join(path, "x")); o.code != 1 || !strings.Contains(o.stderr, "cannot open the log file") {
		t.Errorf("status %d: %s", o.code, o.stderr)
	}
}
