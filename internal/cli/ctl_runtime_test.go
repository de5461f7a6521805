package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
)

// TestCtlRuntime changes settings of a running broker, and sees each take effect.
func TestCtlRuntime(t *testing.T) {
	dir := t.TempDir()
	log := filepath.Join(dir, "warren.log")
	s := clitest.StartServer(t, "--listen", "127.0.0.1:0", "--management", "127.0.0.1:0", "--data", filepath.Join(dir, "data"), "--log-file", log)
	defer s.End(t)
	url := "amqp://guest:guest@" + s.Addresses[0] + "/"
	api := strings.TrimPrefix(s.Management, ", web page and management API on ")
	ctl := func(code int, says string, args ...string) {
		t.Helper()
		got := clitest.Run(t, "", append([]string{"ctl", "--api", api, "--url", url}, args...)...)
		if got.Code != code || !strings.Contains(got.Stdout+got.Stderr, says) {
			t.Errorf("%s: %+v, want status %d and %q", strings.Join(args, " "), got, code, says)
		}
	}
	for _, x := range []struct {
		code int
		says string
		line string
	}{
		{command.ExitOK, "publishers are blocked", "set_vm_memory_high_watermark 0"},
		{command.ExitFailed, "alarms", "check_alarms"},
		{command.ExitOK, "Memory alarm", "alarms"},
		{command.ExitOK, "above 1.0 GiB", "set_vm_memory_high_watermark absolute 1G"},
		{command.ExitOK, "", "check_alarms"},
		{command.ExitOK, "Memory high watermark: 1.0 GiB", "status"},
		{command.ExitOK, "publishers are blocked,", "set_vm_memory_high_watermark 0.000000001"},
		{command.ExitFailed, "alarms", "check_alarms"},
		{command.ExitOK, "", "set_vm_memory_high_watermark 0.4"},
		{command.ExitUsage, "fraction", "set_vm_memory_high_watermark 1.5"},
		{command.ExitUsage, "size", "set_vm_memory_high_watermark absolute 1Q"},
		{command.ExitUsage, "absolute", "set_vm_memory_high_watermark 1 2"},
		{command.ExitOK, "less than 1.0 PiB", "set_disk_free_limit 1PiB"},
		{command.ExitOK, "disk space alarm", "alarms"},
		{command.ExitOK, "", "set_disk_free_limit 0"},
		{command.ExitOK, "", "check_alarms"},
		{command.ExitOK, "until the broker starts again", "set_log_level warning"},
		{command.ExitFailed, "critical, none", "set_log_level loud"},
		{command.ExitOK, log, "log_location"},
	} {
		ctl(x.code, x.says, strings.Fields(x.line)...)
	}

	if err := os.Rename(log, log+".1"); err != nil {
		t.Fatal(err)
	}
	ctl(command.ExitOK, "", "rotate_logs")
	ctl(command.ExitOK, "", "set_log_level", "warning")
	var text []byte
	clitest.Eventually(t, func() bool { // the broker does not wait for its log
		text, _ = os.ReadFile(log)
		return strings.Contains(string(text), "log_level")
	}, func() string { return "the new log has " + string(text) })

	old, err := amqp.Dial(url)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	ctl(command.ExitOK, "", "suspend_listeners")
	if conn, err := amqp.Dial(url); err == nil {
		conn.Close()
		t.Error("a new client gets in")
	}
	if _, err := old.Channel(); err != nil {
		t.Errorf("the old client: %v", err)
	}
	ctl(command.ExitOK, "", "resume_listeners")
	conn, err := amqp.Dial(url)
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
}
