package cli_test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/platform/version"
	"github.com/warrenmq/warren/internal/testkit/port"
)

func TestServe(t *testing.T) {
	hash, err := auth.HashPassword("s3cret")
	if err != nil {
		t.Fatal(err)
	}
	s := clitest.StartServer(t, "--listen", port.Reserve(t), "--listen", "127.0.0.1:0", "--user-hash", "anna:"+hash, "--vhost", "shop")
	if len(s.Addresses) != 2 || s.Addresses[0] == s.Addresses[1] {
		t.Fatalf("listens on %v", s.Addresses)
	}
	for _, addr := range s.Addresses {
		conn, err := amqp.Dial("amqp://anna:s3cret@" + addr + "/shop")
		if err != nil {
			t.Fatalf("%s: %v", addr, err)
		}
		if p := conn.Properties; p["product"] != "RabbitMQ" || p["version"] != "4.3.0" || p["warren_version"] != version.Number() {
			t.Errorf("server properties %v", conn.Properties)
		}
		if err := conn.Close(); err != nil {
			t.Error(err)
		}
	}
	conn, err := amqp.Dial("amqp://anna:s3cret@" + s.Addresses[0] + "/")
	if err != nil {
		t.Fatalf("the vhost / must be there beside shop: %v", err)
	}
	defer conn.Close()
	closed := conn.NotifyClose(make(chan *amqp.Error, 1))
	s.Stop()
	if e := <-closed; e == nil || e.Code != amqp.ConnectionForced {
		t.Errorf("clients are told %v, want 320", e)
	}
	if code := <-s.Code; code != command.ExitOK {
		t.Errorf("status %d: %s", code, s.Stderr.String())
	}
	if _, err := net.Dial("tcp", s.Addresses[0]); err == nil {
		t.Error("still listening")
	}
	if strings.Contains(s.Stderr.String()+s.Stdout.String(), "s3cret") {
		t.Error("a password was logged")
	}
}

func TestServeRefusesWhoIsUnknown(t *testing.T) {
	t.Parallel()
	s := clitest.StartServer(t, "--listen", "127.0.0.1:0", "--user", "anna:s3cret")
	var refused sync.WaitGroup // each takes the three seconds for which the server is silent
	strangers := []string{"guest:guest", "anna:wrong"}
	if testing.Short() {
		strangers = nil
	}
	for _, who := range strangers {
		refused.Go(func() {
			got := clitest.Run(t, "", "get", "q", "--url", "amqp://"+who+"@"+s.Addresses[0]+"/")
			if got.Code != command.ExitFailed || !strings.Contains(got.Stderr, "the login was refused") || strings.Contains(got.Stderr, who) {
				t.Errorf("%s: %+v", who, got)
			}
		})
	}
	refused.Wait()
	clitest.Run(t, "", "get", "q", "--url", "amqp://anna:s3cret@"+s.Addresses[0]+"/nowhere").Want(t, command.ExitFailed, "", fmt.Sprintf("warren: cannot connect to amqp://anna@%s/nowhere: NOT_ALLOWED - vhost nowhere not found (530)\n", s.Addresses[0]))
}

func TestServeTakenPort(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	got := clitest.Run(t, "", "serve", "--memory", "--listen", "127.0.0.1:0", "--listen", l.Addr().String())
	got.Want(t, command.ExitFailed, "", "warren: cannot listen on "+l.Addr().String()+": the address is already in use (choose another with --listen)\n")
}

func TestServeConfigurationErrors(t *testing.T) {
	file := filepath.Join(t.TempDir(), "w.toml")
	if err := os.WriteFile(file, []byte("[limits]\nframe_mx = 1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	clitest.Run(t, "", "serve", "--config", file).Want(t, command.ExitUsage, "", "warren: "+file+": unknown key limits.frame_mx, did you mean limits.frame_max?\n")
	clitest.Run(t, "", "serve", "--frame-max", "12").Want(t, command.ExitUsage, "", "warren: --frame-max: 12 is out of range, it must be from 4096 to 16777216\n")
	clitest.Run(t, "", "serve", "--frame-max", "12", "--frame-max", "13").Want(t, command.ExitUsage, "", "warren: --frame-max: 13 is out of range, it must be from 4096 to 16777216\n")
	clitest.Run(t, "", "serve", "--lisen", ":1").Want(t, command.ExitUsage, "", "warren: unknown flag --lisen, did you mean --listen? (see warren serve --help)\n")
	t.Setenv("WARREN_LOG_LEVEL", "loud")
	clitest.Run(t, "", "serve").Want(t, command.ExitUsage, "", "warren: WARREN_LOG_LEVEL: \"loud\" is not a log level, choose debug, info, warn or error\n")
}

func TestServePrintConfig(t *testing.T) {
	t.Setenv("WARREN_CHANNEL_MAX", "99")
	got := clitest.Run(t, "", "serve", "--print-config", "--listen", ":1", "--listen", ":2", "--user", "anna:s3cret", "--loopback-user", "")
	if got.Code != command.ExitOK || got.Stderr != "" {
		t.Fatalf("%+v", got)
	}
	for _, want := range []string{`listen = [":1", ":2"]`, `loopback_users = []`, `channel_max = 99 `, "# WARREN_CHANNEL_MAX\n", "# --listen\n", "name = \"anna\"\npassword_hash = \"***\"\n"} {
		if !strings.Contains(got.Stdout, want) {
			t.Errorf("lacks %q:\n%s", want, got.Stdout)
		}
	}
	if strings.Contains(got.Stdout, "s3cret") {
		t.Errorf("shows a password:\n%s", got.Stdout)
	}
}

func TestServeHelpNamesEverySetting(t *testing.T) {
	got := clitest.Run(t, "", "serve", "--help")
	for _, want := range []string{"--listen HOST:PORT", "[$WARREN_LISTEN] (default :5672)", "--memory-limit BYTES|N%", "(default 60%)", "--config FILE"} {
		if !strings.Contains(got.Stdout, want) {
			t.Errorf("lacks %q:\n%s", want, got.Stdout)
		}
	}
}

func TestDemoRunsEmbedded(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Setenv(connect.URLEnv, "")
	got := clitest.Run(t, "", "demo", "--json")
	if got.Code != command.ExitOK || !strings.Contains(got.Stdout, `"summary"`) {
		t.Errorf("status %d, %s", got.Code, got.Stderr)
	}
}

// TestDemoKillsItsBroker: nothing confirmed is lost, and the directory is whole
// and empty afterwards.
func TestDemoKillsItsBroker(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Setenv(connect.URLEnv, "amqp://unused.invalid/")
	dir := filepath.Join(t.TempDir(), "data")
	got := clitest.Run(t, "", "demo", "--data", dir)
	if got.Code != command.ExitOK || !strings.Contains(got.Stdout, "8/8") || !strings.Contains(got.Stdout, "All numbers add up") {
		t.Errorf("status %d, %s%s", got.Code, got.Stdout, got.Stderr)
	}
	if got := clitest.Run(t, "", "check", dir); got.Code != command.ExitOK || !strings.Contains(got.Stdout, "0 exchanges, 0 queues, 0 bindings") {
		t.Errorf("status %d, %s", got.Code, got.Stdout)
	}
}
