package serve

import (
	"bufio"
	"context"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/cli/config"
	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

// A node that does not lead reopens its log file on SIGHUP, and reads its certificates again. This one waits for the other nodes.
func TestHangupOfFollower(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "log")
	cert, key := certtest.NewAuthority(t, "clients").Server(t).Write(t, dir, "broker")
	c, err := config.Load(config.Sources{Getenv: func(string) (string, bool) { return "", false }, Flags: map[string][]string{
		"data": {filepath.Join(dir, "data")}, "listen": {"127.0.0.1:0"}, "management": {"off"}, "log-file": {file}, "tls-cert": {cert}, "tls-key": {key},
		"tls-listen": {"127.0.0.1:0"}, "tls-management": {"off"}, "cluster": {"a=127.0.0.1:1", "b=127.0.0.1:2", "c=127.0.0.1:3"}, "cluster-node": {"a"},
		"cluster-listen": {"127.0.0.1:0"},
	}})
	if err != nil {
		t.Fatal(err)
	}
	signals := make(chan os.Signal)
	ctx, end := context.WithCancel(WithHangup(t.Context(), signals, func() {}))
	defer end()
	out, stdout := io.Pipe()
	ended := make(chan error, 1)
	go func() { ended <- serve(ctx, c, func(*slog.Logger) {}, stdout, io.Discard) }()
	if line, err := bufio.NewReader(out).ReadString('\n'); err != nil || !strings.Contains(line, "node a of the cluster") {
		t.Fatalf("%q, %v", line, err)
	}
	hangup := func(want string) {
		t.Helper()
		signals <- syscall.SIGHUP
		for end := time.Now().Add(5 * time.Minute); ; <-time.After(time.Millisecond) {
			if text, _ := os.ReadFile(file); strings.Contains(string(text), want) {
				return
			} else if time.Now().After(end) {
				t.Fatalf("the log has %s, want %q", text, want)
			}
		}
	}
	if err := os.Rename(file, file+".1"); err == nil { // Windows does not rename open files
		hangup("log file reopened")
	}
	hangup("certificates reloaded")
	certtest.WriteFile(t, cert, []byte("no certificate"))
	hangup("cannot use the new certificates")
	end()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}
