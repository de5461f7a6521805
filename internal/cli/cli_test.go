package cli_test

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/cli"
	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/platform/version"
)

func TestUsageErrorsAreOneLine(t *testing.T) {
	t.Setenv(connect.URLEnv, "amqp://guest:s3cret@127.0.0.1:1/")
	for _, c := range []struct {
		args string
		want string
	}{
		{"pubish", `unknown command "pubish", did you mean "publish"? (see warren --help)`},
		{"xyzzy", `unknown command "xyzzy" (see warren --help)`},
		{"list_queues", `unknown command "list_queues", did you mean "ctl list_queues"? (see warren --help)`},
		{"declare qeue a", `unknown command "qeue", did you mean "queue"? (see warren declare --help)`},
		{"get --jsno q", `unknown flag --jsno, did you mean --json? (see warren get --help)`},
		{"get -x q", `unknown flag -x (see warren get --help)`},
		{"get", `get needs QUEUE, got 0 arguments (see warren get --help)`},
		{"bind a", `bind needs EXCHANGE QUEUE, got 1 argument (see warren bind --help)`},
		{"get q --count many", `--count: "many" is not a whole number (see warren get --help)`},
		{"get q --count", `flag needs an argument: --count (see warren get --help)`},
		{"get q --timeout soon", `--timeout: "soon" is not a duration such as 500ms, 10s or 5m (see warren get --help)`},
		{"get q --count 0", `--count must be at least 1 (see warren get --help)`},
		{"get q --requeue --no-requeue", `--requeue and --no-requeue cannot be combined (see warren get --help)`},
		{"version now", `version takes no argument, got "now" (see warren version --help)`},
		{"publish", `give a target: --queue NAME, or --exchange NAME with an optional --routing-key KEY (see warren publish --help)`},
		{"publish -q a -k b", `give either --queue, or --exchange and --routing-key (--queue publishes to the default exchange, with the queue as the routing key) (see warren publish --help)`},
		{"publish -q a --body x --file y", `give either --body or --file, not both (see warren publish --help)`},
		{"publish -q a --header nonsense", `--header: "nonsense" is not key=value or key:=JSON (see warren publish --help)`},
		{"publish -q a --priority 300", `--priority: "300" is not a whole number from 0 to 255 (see warren publish --help)`},
		{"consume", `give a QUEUE to consume, or watch an exchange with --exchange (see warren consume --help)`},
		{"consume q -e x", `give a QUEUE or --exchange, not both (see warren consume --help)`},
		{"consume q --auto-ack -n 5", `--auto-ack and --count cannot be combined: messages that the broker sends beyond the count would be lost (see warren consume --help)`},
		{"consume q --prefetch 0", `--prefetch must be from 1 to 65535 (see warren consume --help)`},
		{"declare queue q --arg a:=007", `--arg: "a:=007": the value after := is not a single JSON value; put text in quotes, as in code:="007" (see warren declare queue --help)`},
		{"declare queue q --arg a:=[", `--arg: "a:=[": the value after := is not JSON (see warren declare queue --help)`},
		{"declare queue q --arg a=1 --arg a=2", `--arg: a is given twice (see warren declare queue --help)`},
		{"declare queue q --ttl 1s --arg x-message-ttl=5", `--ttl is the same as --arg x-message-ttl; give one of them (see warren declare queue --help)`},
		{"declare queue q --ttl 1500us", `--ttl: 1.5ms is not a whole number of milliseconds, and the protocol has no smaller unit (see warren declare queue --help)`},
		{"declare queue q --expires -1s", `--expires cannot be negative (see warren declare queue --help)`},
		{"declare queue q --passive --ttl 1s", `--passive only checks that it exists, and would not compare --ttl (see warren declare queue --help)`},
		{"declare exchange x --passive --type topic", `--passive only checks that it exists, and would not compare --type (see warren declare exchange --help)`},
		{"declare exchange x --alternate-exchange a --arg alternate-exchange=b", `--alternate-exchange is the same as --arg alternate-exchange; give one of them (see warren declare exchange --help)`},
		{"declare queue q --generate-name", `--generate-name lets the broker choose the name; leave out "q" (see warren declare queue --help)`},
		{"publish -q a --ttl 500us", `--ttl: 500µs is not a whole number of milliseconds, and the protocol has no smaller unit (see warren publish --help)`},
		{"publish -q a -H n=1 -H n=2", `--header: n is given twice (see warren publish --help)`},
		{"bench --expiration 500us", `--expiration: 500µs is not a whole number of milliseconds, and the protocol has no smaller unit (see warren bench --help)`},
		{"bench --queue-args a=1,a=2", `--queue-args: a is given twice (see warren bench --help)`},
		{"consume q --priority 4294967297", `--priority must be from -2147483648 to 2147483647 (see warren consume --help)`},
		{"consume --exchange=", `--exchange is empty, and nothing can be bound to the default exchange (see warren consume --help)`},
		{"purge q --tls-insecure", `the --tls flags need an amqps:// URL, this one is amqp:// (see warren purge --help)`},
		{"purge q --url amqps://h/ --tls-cert x", `--tls-cert and --tls-key only work together (see warren purge --help)`},
		{"purge q --url=", `--url is empty (see warren purge --help)`},
		{"purge q --url http://guest:s3cret@h/", `--url is the URL of a web server, such as the management API; use amqp://user:password@host:5672/vhost (or amqps://) (see warren purge --help)`},
		{"purge q --url amqp://guest:s3/cret@h/", `--url is not an AMQP URL; use amqp://…`},
	} {
		t.Run(c.args, func(t *testing.T) {
			got := clitest.Run(t, "", strings.Fields(c.args)...)
			want := "warren: " + c.want
			if !strings.HasSuffix(want, "…") {
				want += "\n"
			}
			got.Want(t, command.ExitUsage, "", want)
			if strings.Count(got.Stderr, "\n") != 1 || strings.Contains(got.Stderr, "cret") {
				t.Errorf("not one line, or it shows a password: %q", got.Stderr)
			}
		})
	}
}

// An empty name is a variable that nobody has set. To the protocol it would be a queue
// with a generated name, or the last one declared.
func TestEmptyNames(t *testing.T) {
	t.Setenv(connect.URLEnv, "amqp://guest:guest@127.0.0.1:1/")
	for _, c := range []struct{ args, name string }{
		{"declare queue ''", "NAME"}, {"declare exchange ''", "NAME"}, {"delete queue ''", "NAME"}, {"delete exchange ''", "NAME"},
		{"bind x ''", "QUEUE"}, {"bind '' q", "EXCHANGE"}, {"unbind x ''", "QUEUE"}, {"get ''", "QUEUE"}, {"consume ''", "QUEUE"}, {"purge ''", "QUEUE"},
		{"dlq ls ''", "a name"}, {"dlq show ''", "a name"}, {"dlq show q ''", "a name"}, {"dlq redrive ''", "QUEUE"}, {"dlq purge ''", "QUEUE"},
		{"dlq export ''", "QUEUE"}, {"dlq import ''", "QUEUE"}, {"topology plan q ''", "a name"}, {"topology apply ''", "a name"},
		{"topology verify ''", "a name"}, {"doctor ''", "a name"}, {"check ''", "DIR"}, {"dump ''", "DIR"}, {"upgrade-format ''", "DIR"}, {"salvage d ''", "NEWDIR"},
	} {
		args := strings.Fields(c.args)
		for i, a := range args {
			args[i] = strings.Trim(a, "'")
		}
		clitest.Run(t, "", args...).Want(t, command.ExitUsage, "", "warren: "+c.name+" is empty (is a variable not set?) (see warren …")
	}
}

func TestTheEnvironmentsURLIsNamedNotShown(t *testing.T) {
	t.Setenv(connect.URLEnv, "amqp//guest:s3cret@h")
	clitest.Run(t, "", "purge", "q").Want(t, command.ExitUsage, "", "warren: $AMQP_URL is not an AMQP URL; use …")
}

func TestEveryCommandTeaches(t *testing.T) {
	for _, name := range []string{"publish", "consume", "get", "dlq ls", "dlq show", "dlq redrive", "dlq purge", "dlq export", "dlq import", "declare queue", "declare exchange", "delete queue", "delete exchange", "purge", "bind", "unbind", "hash-password", "topology plan", "topology apply", "topology verify", "doctor"} {
		got := clitest.Run(t, "", append(strings.Fields(name), "--help")...)
		if got.Code != command.ExitOK || got.Stderr != "" || !strings.Contains(got.Stdout, "Examples:\n  warren ") && !strings.Contains(got.Stdout, "| warren ") {
			t.Errorf("%s --help: status %d, stderr %q, no example in\n%s", name, got.Code, got.Stderr, got.Stdout)
		}
	}
	got := clitest.Run(t, "")
	if got.Code != command.ExitOK || !strings.Contains(got.Stdout, "Usage:") {
		t.Errorf("warren alone: status %d, %q", got.Code, got.Stdout)
	}
}

func TestVersion(t *testing.T) {
	got := clitest.Run(t, "", "version")
	if got.Code != command.ExitOK || !strings.HasPrefix(got.Stdout, "WarrenMQ "+version.Number()+" go") {
		t.Errorf("got %+v", got)
	}
	if flag := clitest.Run(t, "", "--version"); flag != got {
		t.Errorf("--version: %+v, version: %+v", flag, got)
	}
	if v := version.Number(); v == "" || v[0] == 'v' {
		t.Errorf("version %q", v)
	}
}

func TestCancelledBeforeConnecting(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var stderr bytes.Buffer
	code := cli.Run(ctx, []string{"get", "q", "--url", "amqp://127.0.0.1:1"}, strings.NewReader(""), &stderr, &stderr)
	if code != command.ExitFailed || strings.Count(stderr.String(), "\n") != 1 {
		t.Errorf("status %d, %q", code, stderr.String())
	}
}
