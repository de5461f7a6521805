package cli_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/datadir"
)

// actsOnTerminals has an escape sequence, one of eight bits, a bell, a deletion, and a change of direction.
const actsOnTerminals = "a\x1b[2J\u009b2J\a\x7f\u202ez"

// dirWithText returns a data directory in which every text that users choose is the given one. It is what a crash has
// left. With damaged, the bodies of two large messages are missing.
func dirWithText(t *testing.T, text string, damaged bool) string {
	t.Helper()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := filepath.Join(t.TempDir(), "data")
	if runtime.GOOS != "windows" {
		dir += text
	}
	b, err := broker.Open(broker.Config{Dir: dir})
	check(err)
	check(b.AddVHost(text))
	conn, err := amqp.DialConfig("amqp://guest:guest@embedded/", amqp.Config{Dial: b.Dial, Vhost: text})
	check(err)
	defer conn.Close()
	ch, err := conn.Channel()
	check(err)
	check(ch.Confirm(false))
	args := amqp.Table{text: text + "\n\xff"}
	check(ch.ExchangeDeclare(text, "fanout", true, false, false, false, args))
	for name, args := range map[string]amqp.Table{text: args, "stream" + text: {"x-queue-type": "stream"}} {
		_, err = ch.QueueDeclare(name, true, false, false, false, args)
		check(err)
		check(ch.QueueBind(name, text, text, false, args))
	}
	for _, body := range []string{text, strings.Repeat("x", 300_000), strings.Repeat("y", 300_000)} {
		c, err := ch.PublishWithDeferredConfirm(text, text, false, false, amqp.Publishing{DeliveryMode: 2, MessageId: text, Body: []byte(body)})
		check(err)
		c.Wait()
	}
	b.Faults().Crash()
	entries, err := os.ReadDir(dir)
	check(err)
	for _, e := range entries {
		if damaged && strings.HasPrefix(e.Name(), "blob-") {
			check(os.Remove(filepath.Join(dir, e.Name())))
		}
	}
	return dir
}

func TestDataCommandsPrintOnlyText(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		dir := dirWithText(t, actsOnTerminals, damaged)
		for _, args := range [][]string{
			{"check", dir}, {"check", dir, "--json"}, {"dump", dir, "--bodies"}, {"dump", dir, "--bodies", "--json"},
			{"salvage", dir, dir + "-salvaged"}, {"backup", dir, dir + "-backups"}, {"restore", dir + "-backups", "--list"},
			{"restore", dir + "-backups", dir + "-restored"}, {"restore", dir + "-backups", dir}, {"upgrade-format", dir},
			{"reset-password", dir, actsOnTerminals, "--administrator"}, {"dump", dir, "--type", "entry"}, {"check", dir + "-missing"},
		} {
			got := clitest.Run(t, "secret\n", args...)
			out := got.Stdout + got.Stderr
			acts := func(r rune) bool { return r != '\n' && !unicode.IsPrint(r) }
			if out == "" || !utf8.ValidString(out) || strings.ContainsFunc(out, acts) {
				t.Errorf("%q prints %.2000q", args, out)
			}
		}
	}
}

// The escapes lose nothing: people can read the name, and programs get it as it is.
func TestCheckNamesStayReadable(t *testing.T) {
	dir := dirWithText(t, actsOnTerminals+"é订", false)
	if got := clitest.Run(t, "", "check", dir); !strings.Contains(got.Stdout, `  a\x1b[2J\u009b2J\a\x7f\u202ezé订 in a\x1b`) {
		t.Errorf("%q", got.Stdout)
	}
	var report datadir.CheckReport
	if err := json.Unmarshal([]byte(clitest.Run(t, "", "check", dir, "--json").Stdout), &report); err != nil || report.Queues[0].Name != actsOnTerminals+"é订" {
		t.Errorf("%+v, %v", report.Queues, err)
	}
}

// stateOfFiles returns everything about the files below a directory.
func stateOfFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	state := map[string]string{}
	if err := filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		var data []byte
		if !e.IsDir() {
			data, err = os.ReadFile(name)
		}
		state[name] = fmt.Sprintf("%v %v %x", info.Mode(), info.ModTime(), sha256.Sum256(data))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return state
}

// Commands that read a data directory or a repository change nothing there, not even what a start or the next backup
// would tidy up.
func TestReadingChangesNothing(t *testing.T) {
	for _, damaged := range []bool{false, true} {
		dir := dirWithText(t, "q", damaged)
		backups := dir + "-backups"
		if got := clitest.Run(t, "", "backup", dir, backups); got.Code != command.ExitOK {
			t.Fatalf("%+v", got)
		}
		for _, name := range []string{filepath.Join(dir, "ckpt-99"), filepath.Join(dir, "blob-0000000000000001"), filepath.Join(backups, "files", "piece.new")} {
			if err := os.WriteFile(name, []byte("left over"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if damaged { // nor do they make a file for a lock
			if err := os.Remove(filepath.Join(dir, "LOCK")); err != nil {
				t.Fatal(err)
			}
		}
		before := stateOfFiles(t, filepath.Dir(dir))
		for _, args := range [][]string{
			{"check", dir}, {"check", dir, "--json"}, {"dump", dir, "--bodies"}, {"dump", dir, "--json"}, {"salvage", dir, t.TempDir()},
			{"restore", backups, "--list"}, {"restore", backups, dir + "-new", "--list"}, {"restore", backups, t.TempDir()},
		} {
			if got := clitest.Run(t, "", args...); got.Stdout == "" || got.Code == command.ExitUsage {
				t.Errorf("%q: %+v", args, got)
			}
			if after := stateOfFiles(t, filepath.Dir(dir)); !maps.Equal(before, after) {
				t.Fatalf("%q has changed\n%v\nto\n%v", args, before, after)
			}
		}
	}
}

func TestCheckNamesAnOldFormat(t *testing.T) {
	got := clitest.Run(t, "", "check", "../protocol/amqp091/channel/testdata/data-v4-format2")
	if got.Code != command.ExitOK || !strings.Contains(got.Stdout, "format 2: until 'warren upgrade-format' these are off: priorities in quorum queues") {
		t.Errorf("%+v", got)
	}
}
