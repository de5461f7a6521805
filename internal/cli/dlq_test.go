package cli_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/cli"
	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/dlq"
	"github.com/warrenmq/warren/internal/testkit/effort"
)

// deadLetterBench is a work queue with its queue of dead letters, as package reliable
// declares them, and an exchange that leads to the work queue.
type deadLetterBench struct {
	*clitest.Bench
	dead, exchange string
}

func newDeadLetterBench(t *testing.T) *deadLetterBench {
	t.Helper()
	url := clitest.BrokerURL(t)
	t.Setenv(connect.URLEnv, url)
	t.Setenv(connect.APIEnv, os.Getenv("WARREN_TEST_API_URL")) // only asked if the broker is an older RabbitMQ
	queue := "cli." + rand.Text()
	c := dialDeadLetterBench(t, url, deadLetterBench{Bench: &clitest.Bench{Queue: queue}, dead: queue + ".dlq", exchange: queue + ".events"})
	err := errors.Join(c.Channel.ExchangeDeclare(c.exchange, "topic", true, false, false, false, nil), c.Channel.QueueBind(c.Queue, "a.#", c.exchange, false, nil))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_, err1 := c.Channel.QueueDelete(c.Queue, false, false, false)
		_, err2 := c.Channel.QueueDelete(c.dead, false, false, false)
		if err := errors.Join(err1, err2, c.Channel.ExchangeDelete(c.exchange, false, false)); err != nil {
			t.Error(err)
		}
	})
	return c
}

// dialDeadLetterBench gives c its channel and makes its queues.
func dialDeadLetterBench(t *testing.T, url string, c deadLetterBench) *deadLetterBench {
	t.Helper()
	c.T, c.Channel = t, clitest.ConfirmChannel(t, url)
	if got := clitest.Run(t, "", "topology", "apply", c.Queue); got.Code != command.ExitOK {
		t.Fatalf("%+v", got)
	}
	return &c
}

// deadLetter makes dead letters of messages that are published to the exchange.
func (c *deadLetterBench) deadLetter(messages ...amqp.Publishing) {
	c.T.Helper()
	for _, m := range messages {
		confirm, err := c.Channel.PublishWithDeferredConfirm(c.exchange, "a.b", true, false, m)
		if err != nil || !confirm.Wait() {
			c.T.Fatal("not published", err)
		}
	}
	c.die(len(messages))
}

// deadLetterMany makes n dead letters with the ids m000, m001, …
func (c *deadLetterBench) deadLetterMany(n int) (ids []string) {
	c.T.Helper()
	var list []amqp.Publishing
	for i := range n {
		ids = append(ids, fmt.Sprintf("m%03d", i))
		list = append(list, amqp.Publishing{MessageId: ids[i], Body: []byte(ids[i]), DeliveryMode: amqp.Persistent})
	}
	c.deadLetter(list...)
	return ids
}

// die rejects the next n messages of the work queue, and waits for the last.
func (c *deadLetterBench) die(n int) {
	c.T.Helper()
	before := c.count(c.dead)
	for range n {
		var d amqp.Delivery
		clitest.Eventually(c.T, func() (ok bool) {
			var err error
			if d, ok, err = c.Channel.Get(c.Queue, false); err != nil {
				c.T.Fatal(err)
			}
			return ok
		}, func() string { return "the work queue has too few messages" })
		if err := d.Reject(false); err != nil {
			c.T.Fatal(err)
		}
	}
	c.has(c.dead, before+n)
}

// routeWarning is what a redrive to a queue says before it begins.
func (c *deadLetterBench) routeWarning() string {
	if os.Getenv(clitest.PeerEnv) == "" {
		return ""
	}
	return `warren: warning: consumers will see the exchange "" and the queue's name as routing key, because this broker cannot show them the ` +
		"original ones; those are in the headers wrn-exchange and wrn-key\n"
}

func (c *deadLetterBench) count(queue string) int {
	c.T.Helper()
	q, err := c.Channel.QueueDeclarePassive(queue, true, false, false, false, nil)
	if err != nil {
		c.T.Fatal(err)
	}
	return q.Messages
}

// has waits until the queue has n messages.
func (c *deadLetterBench) has(queue string, n int) {
	c.T.Helper()
	clitest.Eventually(c.T, func() bool { return c.count(queue) == n }, func() string { return fmt.Sprintf("%s has %d messages, want %d", queue, c.count(queue), n) })
}

// dlq runs a command of dlq on the queue of dead letters, which has to succeed.
func (c *deadLetterBench) dlq(name string, args ...string) clitest.Result {
	c.T.Helper()
	got := clitest.Run(c.T, "", append([]string{"dlq", name, c.dead}, args...)...)
	if got.Code != command.ExitOK {
		c.T.Errorf("dlq %s %q: %+v", name, args, got)
	}
	return got
}

// ids are those that ls finds.
func (c *deadLetterBench) ids(args ...string) []string {
	c.T.Helper()
	return idsOf(c.T, c.dlq("ls", append([]string{"--json"}, args...)...).Stdout)
}

func idsOf(t *testing.T, lines string) []string {
	t.Helper()
	ids := []string{}
	for l := range strings.Lines(lines) {
		var letter struct {
			ID string `json:"id"`
		}
		if err := json.Unmarshal([]byte(l), &letter); err != nil {
			t.Fatal(err)
		}
		ids = append(ids, letter.ID)
	}
	return ids
}

// taken are the ids of what the work queue has, sorted.
func (c *deadLetterBench) taken() (ids []string) {
	c.T.Helper()
	for {
		d, ok, err := c.Channel.Get(c.Queue, true)
		if err != nil {
			c.T.Fatal(err)
		}
		if !ok {
			slices.Sort(ids)
			return ids
		}
		ids = append(ids, d.MessageId)
	}
}

// Looking again and again leaves the same ids in the same order.
func TestDeadLettersScans(t *testing.T) {
	c := newDeadLetterBench(t)
	want := c.deadLetterMany(60)
	for i := range effort.Of(t, 5, 50) {
		if got := c.ids(); !slices.Equal(got, want) {
			t.Fatalf("scan %d: %d ids %v", i, len(got), got)
		}
	}
	if n := c.count(c.dead); n != len(want) {
		t.Errorf("%d are left", n)
	}
}

// What is exported, purged, imported and sent back is what was published.
func TestDeadLettersRoundTrip(t *testing.T) {
	c := newDeadLetterBench(t)
	headers := amqp.Table{
		"bool": true, "int8": int8(-8), "int16": int16(-300), "int32": int32(-70000), "int64": int64(-1) << 62, "float32": float32(1.5),
		"float64": 0.1, "decimal": amqp.Decimal{Scale: 2, Value: 12345}, "string": "Grüße <&>", "binary": "\xff\x00", "void": nil,
		"time": time.Unix(1700000000, 0), "table": amqp.Table{"nested": []any{int32(1), "two", amqp.Table{"three": false}}},
	}
	all := []amqp.Publishing{
		{MessageId: "binary", Body: []byte{0, 255, 10, 1}, Headers: headers, ContentType: "application/x", ContentEncoding: "none", CorrelationId: "c",
			ReplyTo: "r", AppId: "app", Type: "order", Priority: 3, Timestamp: time.Unix(1700000000, 0), DeliveryMode: amqp.Persistent},
		{MessageId: "text", Body: []byte("line\nGrüße <&>\u2028"), DeliveryMode: amqp.Persistent},
		{MessageId: "empty", DeliveryMode: amqp.Persistent, Timestamp: time.UnixMilli(1700000000000 * 1000)},
	}
	c.deadLetter(all...)
	file := filepath.Join(t.TempDir(), "letters.jsonl")
	c.dlq("export", "--output", file)
	first, err := os.ReadFile(file)
	if err != nil || strings.Count(string(first), "\n") != len(all) {
		t.Fatalf("%s %v", first, err)
	}
	if got := clitest.Run(t, "", "dlq", "export", c.dead, "--output", file); got.Code != command.ExitFailed || !strings.Contains(got.Stderr, "is not overwritten") {
		t.Errorf("over an existing file: %+v", got)
	}
	c.dlq("purge", "--all").Want(t, command.ExitOK, c.dead+": 3 dead letters removed, 3 read\n", "")
	c.has(c.dead, 0)
	c.dlq("import", "--file", file, "--dry-run").Want(t, command.ExitOK, c.dead+": 3 dead letters could be imported\n", "")
	c.dlq("import", "--file", file).Want(t, command.ExitOK, c.dead+": 3 dead letters imported\n", "")
	if again := c.dlq("export"); again.Stdout != string(first) {
		t.Errorf("exported first\n%s\nand after the import\n%s", first, again.Stdout)
	}
	c.dlq("redrive", "--all", "--to-origin").Want(t, command.ExitOK, c.dead+": 3 dead letters sent back, 3 read\n", "")
	back := map[string]amqp.Delivery{}
	clitest.Eventually(t, func() bool { // RabbitMQ 4.3 takes 4 for no priority, and delivers by it
		d, ok, err := c.Channel.Get(c.Queue, true)
		if ok && err == nil {
			back[d.MessageId] = d
		}
		return len(back) == len(all)
	}, func() string { return fmt.Sprintf("%d were sent back", len(back)) })
	for _, want := range all {
		is := back[want.MessageId]
		for name := range is.Headers {
			if strings.HasPrefix(name, "wrn-") || name == "x-delivery-count" { // the server's
				delete(is.Headers, name)
			}
		}
		if want.Headers == nil {
			want.Headers = amqp.Table{}
		}
		if is.MessageId != want.MessageId || !bytes.Equal(is.Body, want.Body) || is.Exchange != c.exchange || is.RoutingKey != "a.b" ||
			is.ContentType != want.ContentType || is.ContentEncoding != want.ContentEncoding || is.CorrelationId != want.CorrelationId ||
			is.ReplyTo != want.ReplyTo || is.AppId != want.AppId || is.Type != want.Type || is.Priority != want.Priority ||
			!is.Timestamp.Equal(want.Timestamp) || !reflect.DeepEqual(is.Headers, want.Headers) {
			t.Errorf("was %+v\n is %+v", want, is)
		}
	}
}

func TestDeadLettersFilters(t *testing.T) {
	c := newDeadLetterBench(t)
	if got := c.dlq("ls"); got.Stdout != "" || got.Stderr != c.dead+": no dead letters\n" {
		t.Errorf("empty: %+v", got)
	}
	clitest.Run(t, "", "dlq", "show", c.dead).Want(t, command.ExitEmpty, "", c.dead+": no dead letters\nwarren: the queue is empty: "+c.dead+"\n")
	c.deadLetter(amqp.Publishing{MessageId: "a", Type: "order", Headers: amqp.Table{"tenant": "x", "n": int32(7)}, Body: []byte("\x1b[2Jbody")},
		amqp.Publishing{MessageId: "b", Headers: amqp.Table{"tenant": "y"}}, amqp.Publishing{MessageId: "c"})
	imported := `{"id":"d","queue":"other","exchange":"","key":"k","reason":"attempts","error":"timeout\nof 5s","attempts":4,"died":"2020-01-02T03:04:05Z","body":"x"}`
	if got := clitest.Run(t, imported, "dlq", "import", c.dead); got.Code != command.ExitOK {
		t.Fatalf("%+v", got)
	}
	for _, f := range []struct{ args, want string }{
		{"", "a b c d"}, {"--id b --id c", "b c"}, {"--reason rejected", "a b c"}, {"--reason attempts --error timeout", "d"},
		{"--type order", "a"}, {"--from-queue other", "d"}, {"--from-queue " + c.Queue, "a b c"}, {"--from-exchange " + c.exchange, "a b c"},
		{"--from-exchange=", "d"}, {"--from-key k", "d"}, {"--header tenant", "a b"}, {"--header tenant=y", "b"}, {"--header n=7 --header tenant=x", "a"},
		{"--header n=8", ""}, {"--min-attempts 4", "d"}, {"--min-attempts 5", ""}, {"--max-attempts 0", "a b c"}, {"--older-than 24h", "d"},
		{"--newer-than 24h", "a b c"}, {"--limit 2", "a b"}, {"--reason expired", ""},
	} {
		if got := c.ids(strings.Fields(f.args)...); strings.Join(got, " ") != f.want {
			t.Errorf("%q chooses %v", f.args, got)
		}
	}
	got := c.dlq("ls", "--id", "d")
	want := "d                                     2020-01-02T03:04:05Z  attempts           4  other                 timeout of 5s\n"
	if _, row, _ := strings.Cut(got.Stdout, "\n"); row != want || !strings.Contains(got.Stderr, "1 of 4 dead letters, which are now marked redelivered") {
		t.Errorf("%+v", got)
	}
	got = c.dlq("show", "a", "d")
	for _, want := range []string{"id             a\n", `"\x1b[2Jbody"`, "header         tenant: x\n", "published to   exchange \"" + c.exchange + "\", routing key \"a.b\"\n", "\n\nid             d\n", "tried          4\n"} {
		if !strings.Contains(got.Stdout, want) {
			t.Errorf("show lacks %q:\n%s", want, got.Stdout)
		}
	}
	clitest.Run(t, "", "dlq", "show", c.dead, "zz").Want(t, command.ExitEmpty, "", c.dead+": 0 of 4 …")
	if got := clitest.Run(t, "", "dlq", "show", c.dead, "zz", "a"); got.Code != command.ExitFailed || !strings.Contains(got.Stderr, "no matching dead letter with the id zz") {
		t.Errorf("%+v", got)
	}
	c.dlq("purge", "--id", "a", "--dry-run").Want(t, command.ExitOK, c.dead+": 1 dead letter would be removed, 4 read; nothing was changed, except that they are now marked redelivered\n", "")
	c.dlq("purge", "--older-than", "24h").Want(t, command.ExitOK, c.dead+": 1 dead letter removed, 4 read\n", "")
	c.dlq("purge", "--all", "--limit", "1").Want(t, command.ExitOK, c.dead+": 1 dead letter removed, 1 read\n", "")
	if got := c.ids(); strings.Join(got, " ") != "b c" {
		t.Errorf("%v are left", got)
	}
}

func TestDeadLettersRedrive(t *testing.T) {
	c := newDeadLetterBench(t)
	c.deadLetterMany(5)
	c.dlq("redrive", "--all", "--dry-run").Want(t, command.ExitOK, c.dead+": 5 dead letters would be sent back, 5 read; nothing was changed, except that they are now marked redelivered\n  5 to queue "+c.Queue+"\n", c.routeWarning())
	got := c.dlq("redrive", "--all", "--dry-run", "--to-exchange", "x", "--to-key", "y", "--limit", "2", "--json")
	var r dlq.Report
	if err := json.Unmarshal([]byte(got.Stdout), &r); err != nil || r.Done != 2 || !r.DryRun || r.Targets[`exchange "x" with key "y"`] != 2 {
		t.Errorf("%+v", got)
	}
	clitest.Run(t, "", "dlq", "redrive", c.dead, "--to-queue", "cli.missing", "--id", "m001").Want(t, command.ExitFailed,
		c.dead+": 0 dead letters sent back, 5 read, 1 failed and stay\n", c.routeWarning()+"warren: dead letter m001 to queue \"cli.missing\": unroutable: no queue takes it\n")
	clitest.Run(t, "", "dlq", "redrive", c.dead, "--to-exchange", "cli.missing", "--limit", "1", "--id", "m000").Want(t, command.ExitFailed,
		c.dead+": 0 dead letters sent back, 5 read, 1 failed and stay\n", "warren: dead letter m000 to exchange \"cli.missing\" with key \"a.b\": unroutable: NOT_FOUND - no exchange 'cli.missing' …")
	c.has(c.dead, 5)
	begun := time.Now()
	c.dlq("redrive", "--all", "--limit", "3", "--rate", "20", "--to-key", "a.c").Want(t, command.ExitOK, c.dead+": 3 dead letters sent back, 3 read\n", "")
	if took := time.Since(begun); took < 100*time.Millisecond {
		t.Errorf("3 at 20 a second took %v", took)
	}
	d, ok, err := c.Channel.Get(c.Queue, true)
	if err != nil || !ok || d.MessageId != "m000" || d.RoutingKey != "a.c" || d.Exchange != c.exchange {
		t.Errorf("%+v %v", d, err)
	}
	c.dlq("redrive", "--new-id", "--id", "m004")
	c.has(c.Queue, 3)
	if got := c.taken(); len(got) != 3 || got[1] != "m001" || got[2] != "m002" || got[0] == "m004" {
		t.Errorf("%v", got)
	}
	if got := c.ids(); strings.Join(got, " ") != "m003" {
		t.Errorf("%v are left", got)
	}
}

func TestDeadLettersUsage(t *testing.T) {
	t.Setenv(connect.URLEnv, "amqp://guest:s3cret@127.0.0.1:1/")
	for _, c := range []struct{ args, want string }{
		{"ls q --vhost v", "--vhost goes with --api; over AMQP the virtual host is that of --url"},
		{"ls q --api http://127.0.0.1:1", "--api finds queues; to list the dead letters in one, give its name without --api"},
		{"ls --error x", "filters choose dead letters, so they need a QUEUE"},
		{"ls q --reason=", "--reason is empty"},
		{"ls q --header==x", `--header: "=x" is not NAME or NAME=VALUE`},
		{"ls q --limit -1", "--limit cannot be negative"},
		{"ls q --older-than -1h", "--older-than and --newer-than cannot be negative"},
		{"show", "show needs a QUEUE, and optionally ids"},
		{"redrive q --to-queue q", "--to-queue is the queue that the dead letters are already in"},
		{"redrive q --to-queue w --to-key k", "give either --to-queue, or --to-origin, --to-exchange and --to-key"},
		{"redrive q --rate 0", "--rate must be above 0"},
		{"redrive q --limit 0", "--limit must be at least 1; without it there is no limit"},
		{"redrive q", "redrive what? Give a filter such as --error, or --all"},
		{"redrive q --dry-run --limit 1", "redrive what? Give a filter such as --error, or --all"},
		{"redrive q --all --id x", "give either --all or a filter, not both"},
		{"purge q", "purge what? Give a filter such as --older-than, or --all"},
		{"purge q --all --id x", "give either --all or a filter, not both"},
	} {
		name, _, _ := strings.Cut(c.args, " ")
		clitest.Run(t, "", append([]string{"dlq"}, strings.Fields(c.args)...)...).Want(t, command.ExitUsage, "", "warren: "+c.want+" (see warren dlq "+name+" --help)\n")
	}
	clitest.Run(t, "", "dlq", "ls", "q").Want(t, command.ExitFailed, "", "warren: cannot connect to amqp://guest@127.0.0.1:1/: connection refused\n")
}

func TestDeadLettersRefusals(t *testing.T) {
	c := newDeadLetterBench(t)
	for _, name := range []string{"ls", "show", "redrive", "export"} {
		clitest.Run(t, "", "dlq", name, "cli.missing", "--id", "x").Want(t, command.ExitFailed, "", "warren: NOT_FOUND - no queue 'cli.missing' in vhost '/' (404)\n")
	}
	clitest.Run(t, `{"id":"x","body":""}`, "dlq", "import", "cli.missing").Want(t, command.ExitFailed, "cli.missing: 0 dead letters imported; stopped early\n",
		"warren: dead letter x to queue \"cli.missing\": unroutable: no queue takes it\n")
	for _, args := range [][]string{nil, {"--dry-run"}} {
		got := clitest.Run(t, `{"id":"x","body":""}`+"\n"+`{"routing_key":"q"}`, append([]string{"dlq", "import", c.dead}, args...)...)
		if got.Code != command.ExitFailed || !strings.Contains(got.Stderr, `dead letter 2 of the import: json: unknown field "routing_key"`) {
			t.Errorf("%+v", got)
		}
	}
	c.has(c.dead, 1)
	stray := c.Queue + ".stray"
	clitest.Run(t, "", "declare", "queue", stray)
	defer clitest.Run(t, "", "delete", "queue", stray)
	clitest.Run(t, "no dead letter", "publish", "-q", stray, "--quiet")
	clitest.Run(t, "", "dlq", "redrive", stray, "--all").Want(t, command.ExitFailed, stray+": 0 dead letters sent back, 1 read, 1 failed and stay\n",
		"warren: dead letter without an id: it does not say which queue it comes from: choose a target with --to-queue\n")
}

// An id that is not there is a failure: the command did not do what was asked for.
func TestDeadLettersMissingIDs(t *testing.T) {
	c := newDeadLetterBench(t)
	c.deadLetterMany(3)
	for _, name := range []string{"ls", "show", "export", "redrive", "purge"} {
		got := clitest.Run(t, "", "dlq", name, c.dead, "--id", "nope")
		if got.Code != command.ExitEmpty || !strings.HasSuffix(got.Stderr, "warren: no such dead letter in "+c.dead+"\n") {
			t.Errorf("%s of a missing id: %+v", name, got)
		}
	}
	for i, name := range []string{"ls", "show", "export", "redrive", "purge"} {
		args := []string{"dlq", name, c.dead, "--id", "m00" + fmt.Sprint(max(0, i-3)), "--id", "nope", "--id", "nix"}
		got := clitest.Run(t, "", args...)
		if got.Code != command.ExitFailed || got.Stdout == "" || !strings.HasSuffix(got.Stderr, "warren: "+c.dead+" has no matching dead letter with the id nix, nope\n") {
			t.Errorf("%s of missing ids: %+v", name, got)
		}
	}
	c.dlq("purge", "--reason", "none such").Want(t, command.ExitOK, c.dead+": 0 dead letters removed, 1 read\n", "")
	c.dlq("redrive", "--all", "--limit", "1")
	c.dlq("redrive", "--all").Want(t, command.ExitOK, c.dead+": 0 dead letters sent back\n", "")
}

// cutOff runs a redrive of 60 dead letters that is hit when n are back, and checks
// that each message is in the work queue or a dead letter. It returns how many are
// in both. With hold the broker confirms nothing, so only the first one is sent.
func cutOff(t *testing.T, hold bool, n int, args []string, hit func(b *brokertest.Broker, interrupt func())) (both int, code int) {
	b := brokertest.New(t)
	t.Setenv(connect.URLEnv, b.URL())
	c := newDeadLetterBenchAt(t, b)
	all := c.deadLetterMany(60)
	if hold {
		b.HoldConfirms()
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan int, 1)
	var stderr bytes.Buffer
	go func() {
		done <- cli.Run(ctx, append([]string{"dlq", "redrive", c.dead, "--all"}, args...), strings.NewReader(""), &bytes.Buffer{}, &stderr)
	}()
	clitest.Eventually(t, func() bool { return c.count(c.Queue) >= n }, func() string { return "nothing comes back" })
	hit(b, cancel)
	code = <-done
	c = newDeadLetterBenchAt(t, b)
	clitest.Eventually(t, func() bool { return c.count(c.Queue)+c.count(c.dead) >= len(all) }, func() string {
		return fmt.Sprintf("%d and %d of %d are there: %s", c.count(c.Queue), c.count(c.dead), len(all), stderr.String())
	})
	dead, back := c.ids(), c.taken()
	for _, id := range all {
		switch in := slices.Contains(dead, id); {
		case in && slices.Contains(back, id):
			both++
		case !in && !slices.Contains(back, id):
			t.Errorf("%s is lost", id)
		}
	}
	c.dlq("redrive", "--all")
	c.has(c.dead, 0)
	if rest := c.taken(); len(rest) != len(dead) {
		t.Errorf("%d of %d came back in the end", len(rest), len(dead))
	}
	return both, code
}

// newDeadLetterBenchAt is a connection to the queues of a test that survives cut ones.
func newDeadLetterBenchAt(t *testing.T, b *brokertest.Broker) *deadLetterBench {
	t.Helper()
	c := dialDeadLetterBench(t, b.URL(), deadLetterBench{Bench: &clitest.Bench{Queue: "work"}, dead: "work.dlq", exchange: "amq.topic"})
	if err := c.Channel.QueueBind(c.Queue, "a.#", c.exchange, false, nil); err != nil {
		t.Fatal(err)
	}
	return c
}

// Ctrl-C in the middle: nothing is lost, nothing is twice.
func TestDeadLettersInterrupted(t *testing.T) {
	for _, n := range []int{1, 7, 30} {
		both, code := cutOff(t, false, n, []string{"--rate", "300"}, func(_ *brokertest.Broker, interrupt func()) { interrupt() })
		if both != 0 || code != command.ExitFailed {
			t.Errorf("after %d: %d are twice, status %d", n, both, code)
		}
	}
	both, _ := cutOff(t, true, 1, nil, func(b *brokertest.Broker, interrupt func()) {
		interrupt()
		b.ReleaseConfirms()
	})
	if both != 0 {
		t.Errorf("%d are twice although the confirms came", both)
	}
}

// A connection that is lost in the middle: nothing is lost.
func TestDeadLettersCut(t *testing.T) {
	cuts := []int{20, 1, 45}
	if testing.Short() {
		cuts = cuts[:1]
	}
	for _, n := range cuts {
		// How many are twice is how many acknowledgements were lost with the connection.
		cutOff(t, false, n, []string{"--rate", "300"}, func(b *brokertest.Broker, _ func()) { b.CutConnections() })
	}
	both, code := cutOff(t, true, 1, nil, func(b *brokertest.Broker, _ func()) {
		b.CutConnections()
		b.ReleaseConfirms()
	})
	if both == 0 || code != command.ExitFailed {
		t.Errorf("%d are twice, status %d: the connection was not cut in the middle", both, code)
	}
}

// The queues of dead letters that a management API shows.
func TestDeadLettersFound(t *testing.T) {
	m := clitest.NewManaged(t)
	work, dead := m.Own("work"), m.Own("work.dlq")
	if got := clitest.Run(t, "", "topology", "apply", work); got.Code != command.ExitOK {
		t.Fatalf("%+v", got)
	}
	unnamed := m.Queue("unnamed", nil)
	m.Queue("plain", amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": unnamed})
	// A work queue and the queue that its retries wait in lead to each other.
	again := m.Prefix + ".again"
	m.Queue("again", amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": m.Prefix + ".wait"})
	m.Queue("wait", amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": again, "x-message-ttl": int32(1000)})
	m.Queue("alone", nil)
	if err := m.Channel.PublishWithContext(t.Context(), "", dead, false, false, amqp.Publishing{}); err != nil {
		t.Fatal(err)
	}
	uri, err := amqp.ParseURI(m.URL)
	if err != nil {
		t.Fatal(err)
	}
	var rows []dlq.DeadLetterQueue
	clitest.Eventually(t, func() bool {
		got := clitest.Run(t, "", "dlq", "ls", "--api", m.API, "--json")
		if got.Code != command.ExitOK {
			t.Fatalf("%+v", got)
		}
		rows = nil
		for l := range strings.Lines(got.Stdout) {
			var q dlq.DeadLetterQueue
			if err := json.Unmarshal([]byte(l), &q); err != nil {
				t.Fatal(err)
			}
			if strings.HasPrefix(q.Name, m.Prefix) || q.Name == "wrn.v1.lost" && q.VHost == uri.Vhost {
				q.Ready = 0 // RabbitMQ counts it later
				rows = append(rows, q)
			}
		}
		return len(rows) == 3 && rows[1].Messages == 1
	}, func() string { return fmt.Sprintf("found %+v", rows) })
	want := []dlq.DeadLetterQueue{
		{VHost: uri.Vhost, Name: unnamed, From: []string{m.Prefix + ".plain"}}, {VHost: uri.Vhost, Name: dead, Messages: 1, From: []string{work}},
		{VHost: uri.Vhost, Name: "wrn.v1.lost", Messages: rows[2].Messages, From: []string{}},
	}
	if !reflect.DeepEqual(rows, want) {
		t.Errorf("found %+v, want %+v", rows, want)
	}
	t.Setenv(connect.APIEnv, m.API)
	got := clitest.Run(t, "", "dlq", "ls", "--vhost", uri.Vhost)
	if got.Code != command.ExitOK || got.Stderr != "" || !strings.Contains(got.Stdout, dead) || !strings.Contains(got.Stdout, "messages whose work queue is gone") {
		t.Errorf("%+v", got)
	}
}
