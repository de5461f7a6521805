package e2e

import (
	bin "encoding/binary"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestVersionBeforeNotes gives a directory with every kind of note (docs/internals/format/store.md) to a version that knows none,
// and then lets the two versions take turns. The old one leaves notes behind that no longer hold, or ends them all with a checkpoint.
//
//	WARREN_BEFORE_NOTES=/path/to/warren/of/151f8119 go test -run TestVersionBeforeNotes ./test/e2e
func TestVersionBeforeNotes(t *testing.T) {
	old := os.Getenv("WARREN_BEFORE_NOTES")
	if old == "" {
		t.Skip("WARREN_BEFORE_NOTES names the binary of 151f8119")
	}
	fixture := func(t *testing.T) *notedDir {
		d := &notedDir{t: t, dir: filepath.Join(t.TempDir(), "data"), turns: []uint64{1, 2, 3, 11}}
		if err := os.CopyFS(d.dir, os.DirFS("../../internal/protocol/amqp091/channel/testdata/data-v4-format3-notes")); err != nil {
			t.Fatal(err)
		}
		return d
	}
	for _, first := range []string{old, binary()} {
		t.Run("turns", func(t *testing.T) {
			d := fixture(t)
			d.turn(first, d.crash)
			d.turn(old, d.checkpoint)
			d.turn(binary(), d.checkpoint)
			d.turn(old, d.checkpoint)
			d.turn(binary(), d.crash)
			d.turn(old, d.crash)
			d.turn(binary(), d.drain)
		})
	}
	t.Run("the policy goes behind the notes' back", func(t *testing.T) {
		d := fixture(t)
		d.turn(old, func() {
			d.deletePolicy()
			d.publish()
			d.crash()
		})
		d.turn(binary(), d.drainInAnyOrder)
	})
	t.Run("the old version hands out everything", func(t *testing.T) {
		d := fixture(t)
		d.turn(old, d.drainInAnyOrder)
	})
	t.Run("the old version checks, backs up and salvages", func(t *testing.T) {
		d, to := fixture(t), t.TempDir()
		d.turn(binary(), d.crash)
		for _, args := range [][]string{{"check", d.dir}, {"backup", d.dir, to + "/backups"}, {"restore", to + "/backups", to + "/restored"},
			{"salvage", to + "/restored", to + "/salvaged"}} {
			cmd := exec.CommandContext(t.Context(), old, args...)
			cmd.Env = environment()
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%s: %v\n%s", args[0], err, out)
			}
		}
		turns := slices.Clone(d.turns)
		for _, name := range []string{"restored", "salvaged"} {
			d.dir, d.turns = filepath.Join(to, name), slices.Clone(turns)
			d.turn(binary(), d.drain)
		}
	})
}

// notedDir is a copy of the directory that fillWithNotes in internal/protocol/amqp091/channel has made. A body begins with the message's number.
type notedDir struct {
	t     *testing.T
	dir   string
	turns []uint64 // the messages in the queue of this name, which all have the same key
	s     *server
	ch    *amqp.Channel
}

func (d *notedDir) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// turn starts a version, checks what it has found, adds a message, and calls end.
func (d *notedDir) turn(command string, end func()) {
	d.s = serveBy(d.t, []string{command}, "--listen", "127.0.0.1:0", "--management", "127.0.0.1:0", "--data", d.dir)
	conn, err := amqp.Dial(d.s.url("guest:guest", ""))
	d.must(err)
	defer conn.Close()
	d.ch, err = conn.Channel()
	d.must(err)
	d.must(d.ch.Confirm(false))
	for name, want := range map[string]int{"turns": len(d.turns), "parked": 1, "full": 1, "letters": 1, "keyed": 2} {
		if got := d.count(name); got != want {
			d.t.Fatalf("%s finds %d messages in %s, want %d", command, got, name, want)
		}
	}
	var exported struct {
		Bindings []struct{ Source, Destination string }
	}
	_, body, err := d.s.ask("/api/definitions")
	d.must(err)
	d.must(json.Unmarshal([]byte(body), &exported))
	if b := exported.Bindings; len(b) != 2 || b[0].Source != "deaths" || b[1].Source != "deaths" {
		d.t.Errorf("%s exports the bindings %v", command, b)
	}
	d.publish()
	end()
}

func (d *notedDir) count(queue string) int {
	q, err := d.ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	d.must(err)
	return q.Messages
}

func (d *notedDir) publish() {
	n := slices.Max(d.turns) + 1
	c, err := d.ch.PublishWithDeferredConfirm("", "turns", true, false, amqp.Publishing{DeliveryMode: amqp.Persistent,
		Headers: amqp.Table{"tenant": "a"}, Body: bin.BigEndian.AppendUint64(nil, n)})
	if d.must(err); !c.Wait() {
		d.t.Fatalf("message %d is refused", n)
	}
	d.turns = append(d.turns, n)
}

func (d *notedDir) deletePolicy() {
	req, err := http.NewRequest("DELETE", "http://"+managementLine.FindStringSubmatch(d.s.line)[1]+"/api/policies/%2F/turns", nil)
	d.must(err)
	req.SetBasicAuth("guest", "guest")
	res, err := http.DefaultClient.Do(req)
	d.must(err)
	if res.Body.Close(); res.StatusCode != http.StatusNoContent {
		d.t.Fatal(res.Status)
	}
}

func (d *notedDir) crash() {
	d.must(d.s.cmd.Process.Kill())
	<-d.s.ended
}

// checkpoint writes so much that a shutdown makes a checkpoint.
func (d *notedDir) checkpoint() {
	mark := func() string {
		manifest, err := os.ReadFile(filepath.Join(d.dir, "MANIFEST"))
		d.must(err)
		_, rest, _ := strings.Cut(string(manifest), "\nmark ")
		line, _, _ := strings.Cut(rest, "\n")
		return line
	}
	before, ballast := mark(), &windowQueue{name: "ballast"}
	ballast.publish(d.t, d.ch, 90)
	ballast.take(d.t, d.ch, 90)
	d.count(ballast.name) // its answer says that the broker has read the last acknowledgement
	if code := d.s.terminate(); code != 0 || mark() == before {
		d.t.Fatalf("exit status %d, and the checkpoint is %q after %q", code, mark(), before)
	}
}

// take waits for n messages, and returns their numbers. The queue must be empty then.
func (d *notedDir) take(queue string, n int) (numbers []uint64) {
	eventually(d.t, "the messages of "+queue, func() bool {
		for len(numbers) < n {
			m, ok, err := d.ch.Get(queue, false)
			if d.must(err); !ok {
				return false
			}
			d.must(m.Ack(false))
			numbers = append(numbers, bin.BigEndian.Uint64(m.Body))
		}
		return true
	})
	if left := d.count(queue); left > 0 {
		d.t.Errorf("%s has %d messages after %v", queue, left, numbers)
	}
	return numbers
}

func (d *notedDir) drain() {
	if got := d.take("turns", len(d.turns)); !slices.Equal(got, d.turns) {
		d.t.Errorf("turns has %v, want %v", got, d.turns)
	}
	d.drainOthers()
}

// drainInAnyOrder is for a queue in which the old version has to keep the order across a change of policy, which it cannot.
func (d *notedDir) drainInAnyOrder() {
	if got := d.take("turns", len(d.turns)); !slices.Equal(slices.Sorted(slices.Values(got)), d.turns) {
		d.t.Errorf("turns has %v, want %v", got, d.turns)
	}
	d.drainOthers()
}

func (d *notedDir) drainOthers() {
	for name, want := range map[string][]uint64{"parked": {4}, "letters": {8}, "keyed": {10, 9}, "full": {6, 7}} {
		if got := d.take(name, len(want)); !slices.Equal(got, want) {
			d.t.Errorf("%s has %v, want %v", name, got, want)
		}
	}
	// Without its note, a dead letter that waits goes to all of its targets again after each start.
	if got := slices.Compact(d.take("roomy", d.count("roomy"))); !slices.Equal(got, []uint64{7}) {
		d.t.Errorf("roomy has %v", got)
	}
	d.crash()
}
