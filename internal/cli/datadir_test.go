package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/datadir"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// filledDir is a data directory with two queues, one of them with five messages
// of which one was delivered before and one is done.
func filledDir(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	s := clitest.StartServer(t, "--listen", "127.0.0.1:0", "--data", dir)
	t.Setenv(connect.URLEnv, "amqp://"+s.Addresses[0])
	for _, line := range [][]string{
		{"declare", "exchange", "events", "--type", "topic"}, {"declare", "queue", "orders"}, {"declare", "queue", "empty"},
		{"bind", "events", "orders", "-k", "order.#"}, {"get", "orders"}, {"get", "orders", "--requeue"},
	} {
		if line[0] == "get" && line[len(line)-1] == "orders" {
			clitest.Run(t, "one\ntwo\nthree\nfour\nfive\nsix\n", "publish", "-q", "orders").Want(t, command.ExitOK, "", "6 messages confirmed\n")
		}
		if got := clitest.Run(t, "", line...); got.Code != command.ExitOK {
			t.Fatalf("%v: %+v", line, got)
		}
	}
	s.End(t)
	return dir
}

func TestCheckDirectory(t *testing.T) {
	dir := filledDir(t)
	got := clitest.Run(t, "", "check", dir)
	if got.Code != command.ExitOK || got.Stderr != "" {
		t.Errorf("status %d, %s%s", got.Code, got.Stdout, got.Stderr)
	}
	for _, want := range []string{"log-00000001", "shut down cleanly\n", "1 exchange, 2 queues, 1 binding\n",
		"        5            1     19     0  orders in /\n", "        0            0      0     0  empty in /\n", "everything can be read\n"} {
		if !strings.Contains(got.Stdout, want) {
			t.Errorf("lacks %q:\n%s", want, got.Stdout)
		}
	}
}

// TestCheckJobs: a damaged list of jobs is named, and is no damage to the messages.
func TestCheckJobs(t *testing.T) {
	dir := filledDir(t)
	if err := os.WriteFile(filepath.Join(dir, "JOBS"), []byte("warren-jobs 1\ncrc 00000000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := clitest.Run(t, "", "check", dir)
	if got.Code != command.ExitOK || !strings.Contains(got.Stdout, "JOBS cannot be read") || !strings.HasSuffix(got.Stdout, "everything else can be read\n") {
		t.Errorf("status %d, %s%s", got.Code, got.Stdout, got.Stderr)
	}
}

func TestUpgradeFormat(t *testing.T) {
	dir := filledDir(t)
	if got := clitest.Run(t, "", "upgrade-format", dir); got.Code != command.ExitOK || !strings.HasPrefix(got.Stdout, dir+" already has format ") {
		t.Errorf("status %d, %s%s", got.Code, got.Stdout, got.Stderr)
	}
	if got := clitest.Run(t, "", "upgrade-format", t.TempDir()); got.Code != command.ExitUsage {
		t.Errorf("an empty directory: %+v", got)
	}
}

// Commands for data directories say what to do with that of a node of a cluster.
func TestDirectoryOfNode(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "cluster"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "cluster", "MANIFEST"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"check", dir}, {"dump", dir}, {"salvage", dir, t.TempDir()}, {"backup", dir, t.TempDir()}, {"upgrade-format", dir}, {"reset-password", dir, "guest"}} {
		if got := clitest.Run(t, "", args...); got.Code != command.ExitUsage || !strings.Contains(got.Stderr, "warren cluster extract --data "+dir) {
			t.Errorf("%s: status %d, %s", args[0], got.Code, got.Stderr)
		}
	}
	lock, err := vfs.OS{}.Lock(filepath.Join(dir, "cluster", "LOCK")) // as a node that runs
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	clitest.Run(t, "", "cluster", "extract", "--data", dir, "--out", filepath.Join(t.TempDir(), "new")).
		Want(t, command.ExitFailed, "", "warren: the node with the data in "+dir+" runs: stop it first\n")
}

// TestCheckJSON holds the names of the fields, which programs rely on.
func TestCheckJSON(t *testing.T) {
	dir := filledDir(t)
	got := clitest.Run(t, "", "check", "--json", dir)
	const whole = `{
  "directory": "DIR",
  "damaged": false,
  "shut_down_in_order": true,
  "next_lsn": N,
  "unconfirmed_bytes": N,
  "checkpoint": null,
  "files": [
    {
      "file": "log-00000001",
      "bytes": N,
      "used_bytes": N,
      "records": N,
      "first_lsn": N,
      "next_lsn": N
    }
  ],
  "exchanges": N,
  "bindings": N,
  "queues": [
    {
      "vhost": "/",
      "name": "empty",
      "id": N,
      "messages": N,
      "redelivered": N,
      "body_bytes": N,
      "definition_lost": false,
      "lost": []
    },
    {
      "vhost": "/",
      "name": "orders",
      "id": N,
      "messages": N,
      "redelivered": N,
      "body_bytes": N,
      "definition_lost": false,
      "lost": []
    }
  ],
  "lost_records": N,
  "lost_messages": N,
  "damage": [],
  "blobs": {
    "files": N,
    "bytes": N,
    "unneeded": N
  }
}
`
	names := regexp.MustCompile(`: \d+`).ReplaceAllString(strings.ReplaceAll(got.Stdout, dir, "DIR"), ": N")
	if got.Code != command.ExitOK || got.Stderr != "" || names != whole {
		t.Errorf("status %d, %s%s", got.Code, got.Stderr, names)
	}
	var r datadir.CheckReport
	if err := json.Unmarshal([]byte(got.Stdout), &r); err != nil || r.Exchanges != 1 || r.Bindings != 1 ||
		r.Queues[1].Messages != 5 || r.Queues[1].Redelivered != 1 || r.Queues[1].BodyBytes != 19 || r.Files[0].NextLSN != r.NextLSN {
		t.Errorf("%v: %+v", err, r)
	}
	damageBody(t, dir, "four")
	got = clitest.Run(t, "", "check", "--json", dir)
	r = datadir.CheckReport{}
	if err := json.Unmarshal([]byte(got.Stdout), &r); err != nil || got.Code != command.ExitFailed || got.Stderr != "" {
		t.Fatalf("status %d, %v, %s", got.Code, err, got.Stderr)
	}
	if len(r.Damage) != 1 || r.LostRecords != 1 || !r.Damaged || r.LostMessages != 0 {
		t.Fatalf("%+v", r)
	}
	d := r.Damage[0]
	if d.File != "log-00000001" || d.Offset == 0 || d.Reason == "" || d.LostRecords != 1 || d.FirstLSN != 12 || d.NextLSN != 13 {
		t.Errorf("%+v", d)
	}
	for _, name := range []string{"file", "offset", "reason", "lost_records", "first_lsn", "next_lsn"} {
		if damage := got.Stdout[strings.Index(got.Stdout, `"damage"`):]; !strings.Contains(damage, `"`+name+`": `) {
			t.Errorf("no field %s in %s", name, damage)
		}
	}
	none := t.TempDir()
	if got = clitest.Run(t, "", "check", "--json", none); got.Code != command.ExitUsage || got.Stdout != "" {
		t.Errorf("without data: %+v", got)
	}
}

// damageBody flips a bit of a body that stands in the log.
func damageBody(t *testing.T, dir, body string) {
	t.Helper()
	name := filepath.Join(dir, "log-00000001")
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	at := strings.Index(string(data), body)
	if at < 0 {
		t.Fatalf("%q is not in %s", body, name)
	}
	data[at] ^= 1
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestCheckAndSalvageDamage(t *testing.T) {
	dir := filledDir(t)
	damageBody(t, dir, "four")
	before, err := os.ReadFile(filepath.Join(dir, "log-00000001"))
	if err != nil {
		t.Fatal(err)
	}
	got := clitest.Run(t, "", "check", dir)
	if got.Code != command.ExitFailed || got.Stderr != "" {
		t.Errorf("status %d, %s", got.Code, got.Stderr)
	}
	for _, want := range []string{"DAMAGED log-00000001 at offset ", "wrong checksum of a batch; LSN 12 is lost\n",
		"1 place damaged; 1 confirmed record lost", "'warren salvage " + dir + " NEWDIR' copies everything that can be read\n", "        4 "} {
		if !strings.Contains(got.Stdout, want) {
			t.Errorf("lacks %q:\n%s", want, got.Stdout)
		}
	}
	copied := filepath.Join(t.TempDir(), "new")
	got = clitest.Run(t, "", "salvage", dir, copied)
	if got.Code != command.ExitFailed || !strings.Contains(got.Stdout, "queue orders in /: 4 messages kept, 0 lost\n") ||
		!strings.Contains(got.Stdout, "LSN 12 is lost") {
		t.Errorf("%+v", got)
	}
	if after, _ := os.ReadFile(filepath.Join(dir, "log-00000001")); string(after) != string(before) {
		t.Error("the damaged directory was changed")
	}
	s := clitest.StartServer(t, "--listen", "127.0.0.1:0", "--data", copied)
	t.Setenv(connect.URLEnv, "amqp://"+s.Addresses[0])
	clitest.Run(t, "", "get", "orders", "--count", "9").Want(t, command.ExitOK, "two\nthree\nfive\nsix\n", "")
	s.End(t)
	clitest.Run(t, "", "salvage", dir, copied).Want(t, command.ExitUsage, "", "warren: "+copied+": the directory is not empty: salvage writes to a new one\n")
}

func TestCheckWithoutData(t *testing.T) {
	dir := t.TempDir()
	for _, args := range [][]string{{"check", dir}, {"dump", filepath.Join(dir, "none")}, {"salvage", dir, filepath.Join(dir, "new")}} {
		if got := clitest.Run(t, "", args...); got.Code != command.ExitUsage || !strings.Contains(got.Stderr, "is not a data directory") {
			t.Errorf("%v: %+v", args, got)
		}
	}
	b, err := broker.Open(broker.Config{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Shutdown(t.Context())
	clitest.Run(t, "", "check", dir).Want(t, command.ExitUsage, "", "warren: the data directory "+dir+" is in use by a broker: stop it first\n")
}

func TestDump(t *testing.T) {
	dir := filledDir(t)
	got := clitest.Run(t, "", "dump", dir)
	lines := strings.Split(strings.TrimSpace(got.Stdout), "\n")
	lines = lines[max(0, slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, "exchange vhost=") })):] // behind the catalogue
	for i, want := range []string{"exchange vhost=\"/\" name=\"events\" topic", "queue vhost=\"/\" name=\"orders\" id=1 x-queue-type=classic",
		"queue vhost=\"/\" name=\"empty\"", "binding vhost=\"/\" source=\"events\" name=\"orders\" key=\"order.#\"",
		"publish orders#0 exchange=\"\" key=\"orders\" 3 bytes"} {
		if i >= len(lines) || !strings.Contains(lines[i], want) {
			t.Errorf("line %d lacks %q:\n%s", i+1, want, got.Stdout)
		}
	}
	got = clitest.Run(t, "", "dump", dir, "--type", "publish", "--queue", "orders", "--json", "--bodies")
	bodies := ""
	for line := range strings.Lines(got.Stdout) {
		var l datadir.DumpLine
		if err := json.Unmarshal([]byte(line), &l); err != nil || l.Type != "publish" || l.Body == nil || len(l.Queues) != 1 {
			t.Fatalf("%v: %s", err, line)
		}
		bodies += *l.Body + " "
	}
	if bodies != "one two three four five six " {
		t.Errorf("bodies %q", bodies)
	}
	if got := clitest.Run(t, "", "dump", dir, "--queue", "empty"); strings.Count(got.Stdout, "\n") != 1 {
		t.Errorf("of an empty queue:\n%s", got.Stdout)
	}
	if got := clitest.Run(t, "", "dump", dir, "--type", "settled"); !strings.Contains(got.Stdout, " settled orders#0\n") {
		t.Errorf("settled:\n%s", got.Stdout)
	}
	clitest.Run(t, "", "dump", dir, "--type", "x").Want(t, command.ExitUsage, "", "warren: --type: there are no records of type \"x\" (see warren dump --help)\n")
}
