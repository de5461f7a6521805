package cli_test

import (
	"encoding/json"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/client/doctor"
)

// lengthOf returns the number of ready messages of a queue, or -1 if it does not exist.
func lengthOf(t *testing.T, address, queue string) int {
	t.Helper()
	conn, err := amqp.Dial(address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	q, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	if err != nil {
		return -1
	}
	return q.Messages
}

func mustSucceed(t *testing.T, args ...string) string {
	t.Helper()
	got := clitest.Run(t, "", args...)
	if got.Code != command.ExitOK {
		t.Fatalf("%q: %+v", args, got)
	}
	return got.Stdout
}

func TestDefinitionsAndMessagesSurviveDryRunsAndChecks(t *testing.T) {
	t.Parallel()
	m := clitest.NewManagedApart(t)
	queue := m.Queue("orders", nil)
	clitest.Run(t, "1\n2\n3\n", "publish", "--url", m.URL, "--queue", queue).Want(t, command.ExitOK, "", "3 messages confirmed\n")
	at := []string{"--url", m.URL, "--api", m.API}
	mustSucceed(t, append([]string{"ctl", "set_policy", "roomy", "orders", `{"max-length":100}`}, at...)...)
	file := filepath.Join(t.TempDir(), "definitions.json")
	text := fmt.Sprintf(`{"queues":[{"vhost":%[1]q,"name":"new","durable":true,"auto_delete":false,"arguments":{}}],
		"policies":[{"vhost":%[1]q,"name":"cap","pattern":".","apply-to":"queues","priority":9,"definition":{"max-length":1}}]}`, m.VHost)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	state := func() string {
		return mustSucceed(t, append([]string{"definitions", "export", "--vhost", m.VHost}, at...)...) +
			mustSucceed(t, append([]string{"ctl", "list_operator_policies"}, at...)...) + fmt.Sprint(lengthOf(t, m.URL, queue))
	}
	before := state()
	for _, args := range [][]string{
		append([]string{"definitions", "import", file, "--dry-run"}, at...),
		append([]string{"definitions", "import", file, "--dry-run", "--strict", "--json", "--vhost", m.VHost}, at...),
		append([]string{"definitions", "import", file, "--dry-run=yes"}, at...),
		{"definitions", "check", file},
		{"definitions", "check", "--source", m.API},
		{"doctor", "--source", m.API},
		append([]string{"doctor", "--interval", "0", "--vhost", m.VHost}, at...),
		{"doctor", queue, "--interval", "0", "--url", m.URL},
		append([]string{"topology", "verify", queue, "absent"}, at...),
		{"topology", "verify", queue, "absent", "--url", m.URL},
		append([]string{"ctl", "set_policy", "cap", ".", `{"max-length":1}`, "--priority", "9", "--dry-run"}, at...),
		append([]string{"ctl", "set_operator_policy", "cap", ".", `{"max-length":1}`, "--dry-run"}, at...),
		append([]string{"ctl", "clear_policy", "roomy", "--dry-run"}, at...),
		append([]string{"ctl", "clear_operator_policy", "roomy", "--dry-run"}, at...),
	} {
		got := clitest.Run(t, "", args...)
		if strings.Contains(got.Stderr, "unknown") {
			t.Errorf("%q did not run: %+v", args, got)
		}
		if after := state(); after != before {
			t.Fatalf("%q has changed\n%s\nto\n%s", args, before, after)
		}
	}
	if d, ok, err := m.Channel.Get(queue, true); err != nil || !ok || d.Redelivered {
		t.Errorf("the first message: there %v, redelivered %v, %v", ok, d.Redelivered, err)
	}
	mustSucceed(t, append([]string{"definitions", "import", file}, at...)...)
	if state() == before {
		t.Error("a real import has changed nothing")
	}
}

func TestDefinitionsCheckNamesShovels(t *testing.T) {
	t.Parallel()
	got := clitest.Run(t, `{"parameters":[{"vhost":"/","component":"shovel","name":"pull",
		"value":{"src-uri":"amqp://","src-queue":"a","dest-uri":"amqp://","dest-queue":"b"}}]}`, "definitions", "check", "-")
	if got.Code != command.ExitOK || !strings.Contains(got.Stdout, "shovel 'pull' in vhost '/' takes messages from its source") {
		t.Errorf("%+v", got)
	}
}

func TestCtlChangesNothingIfItsAddressesAreTwoBrokers(t *testing.T) {
	m, other := clitest.NewManagedApart(t), clitest.NewManagedApart(t)
	if os.Getenv(clitest.PeerEnv) != "" { // the other one is a WarrenMQ with the same virtual host
		t.Setenv(clitest.PeerEnv, "")
		other = clitest.NewManagedApart(t)
		mustSucceed(t, "ctl", "add_vhost", m.VHost, "--url", other.URL, "--api", other.API)
		other.URL += m.VHost
	}
	queue := m.Queue("orders", nil)
	mustSucceed(t, "declare", "queue", queue, "--url", other.URL)
	refused := func(args ...string) {
		t.Helper()
		if got := clitest.Run(t, `{"queues":[]}`, args...); got.Code == command.ExitOK || !strings.Contains(got.Stderr, "they are different brokers") {
			t.Errorf("%q: %+v", args, got)
		}
	}
	for _, pair := range [][2]*clitest.Managed{{m, other}, {other, m}} {
		amqpURL, api := pair[0].URL, pair[1].API
		refused("ctl", "delete_queue", queue, "--url", amqpURL, "--api", api)
		refused("definitions", "import", "-", "--url", amqpURL, "--api", api)
		refused("delete", "queue", queue, "--url", amqpURL, "--check-api", api)
		t.Setenv(connect.APIEnv, api)
		refused("ctl", "delete_queue", queue, "--url", amqpURL)
		mustSucceed(t, "ctl", "list_queues", "--url", amqpURL) // reading does no harm
	}
	if lengthOf(t, m.URL, queue) != 0 || lengthOf(t, other.URL, queue) != 0 {
		t.Fatal("a queue is gone")
	}
	mustSucceed(t, "delete", "queue", queue, "--url", m.URL, "--check-api", m.API)

	// The API is enough for an operator who cannot reach the port for AMQP.
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			c.Close()
		}
	}()
	mustSucceed(t, "ctl", "delete_queue", queue, "--vhost", m.VHost, "--url", "amqp://guest:guest@"+l.Addr().String(), "--api", other.API)
}

func TestDoctorsCommandsReachTheirOwnQueue(t *testing.T) {
	t.Setenv(clitest.PeerEnv, "")
	m := clitest.NewManaged(t)
	at := []string{"--api", m.API}
	for _, args := range [][]string{{"add_vhost", "a/b"}, {"add_user", "op", "secret"}, {"set_user_tags", "op", "administrator"},
		{"set_permissions", "op", ".*", ".*", ".*", "--vhost", "a/b"}} {
		mustSucceed(t, slices.Concat([]string{"ctl"}, args, at)...)
	}
	u, err := url.Parse(m.URL + "a%2Fb")
	if err != nil {
		t.Fatal(err)
	}
	u.User = url.UserPassword("op", "secret")
	for _, address := range []string{m.URL, u.String()} {
		mustSucceed(t, "declare", "queue", "--url", address, "--", "-x")
		mustSucceed(t, "publish", "--url", address, "--queue=-x", "--body", "one")
	}
	got := clitest.Run(t, "", "doctor", "--json", "--interval", "0", "--vhost", "a/b", "--url", u.String(), "--api", m.API)
	var report doctor.Report
	if err := json.Unmarshal([]byte(got.Stdout), &report); err != nil || len(report.Findings) != 2 || strings.Contains(got.Stdout, "secret") {
		t.Fatalf("%+v, %v", got, err)
	}
	t.Setenv(connect.PasswordEnv, "secret")
	for _, f := range report.Findings {
		for line := range strings.SplitSeq(f.Mend[strings.Index(f.Mend, "warren "):], " && ") {
			mustSucceed(t, strings.Fields(strings.ReplaceAll(line, "'", ""))[1:]...)
		}
	}
	for _, c := range []struct {
		address, queue string
		want           int
	}{{m.URL, "-x", 1}, {m.URL, "-x.dlq", -1}, {u.String(), "-x", -1}, {u.String(), "-x.dlq", 0}} {
		if n := lengthOf(t, c.address, c.queue); n != c.want {
			t.Errorf("%s at %s: length %d, want %d", c.queue, c.address, n, c.want)
		}
	}
}
