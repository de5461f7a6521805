package promises

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// failedLetter is a dead letter of package reliable, with every member that the first release knows.
const failedLetter = `{"id":"failed","type":"order","queue":"orders","exchange":"events","key":"orders","reason":"attempts","error":"no stock",` +
	`"attempts":2,"generation":1,"history":[{"number":1,"at":"2026-01-02T03:04:05Z","error":"timeout"},{"number":2,"at":"2026-01-02T03:04:06Z",` +
	`"error":"no stock"}],"published":"2026-01-02T03:04:00Z","first_failed":"2026-01-02T03:04:05Z","died":"2026-01-02T03:04:06Z",` +
	`"content_type":"image/png","content_encoding":"gzip","correlation_id":"c","reply_to":"r","app_id":"shop","priority":1,` +
	`"headers":{"tenant":{"string":"t1"}},"body_base64":"AP/+"}` + "\n"

// TestDeadLetterFiles imports what a release has exported. Nothing may be missing when it is exported again, and
// a redrive gives the message that was published.
func TestDeadLetterFiles(t *testing.T) {
	scene := func(t *testing.T, p program) *amqp.Channel {
		b := p.serve(t, "--memory")
		b.aimCommands()
		ch, _ := b.channel("")
		must(ch.QueueDeclare("orders.dlq", true, false, false, false, nil))
		must(ch.QueueDeclare("orders", true, false, false, false, amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders.dlq"}))
		return ch
	}
	for _, release := range releases {
		t.Run(release, func(t *testing.T) {
			path := filepath.Join("testdata", "stored", "dead-letters-"+release+".jsonl")
			if toRecord(path) {
				old, file := builtFrom(release), t.TempDir()+"/failed.jsonl"
				ch := scene(t, old)
				publish(t, ch, "", "orders", message("orders", 0, 20))
				d, _, err := ch.Get("orders", false)
				check(err)
				check(d.Reject(false))
				awaitMessages(t, ch, "orders.dlq", 1)
				check(os.WriteFile(file, []byte(failedLetter), 0o600))
				old.succeed(t, "dlq", "import", "orders.dlq", "--file", file)
				old.succeed(t, "dlq", "export", "orders.dlq", "--output", path)
			}
			ch := scene(t, today)
			today.succeed(t, "dlq", "import", "orders.dlq", "--file", path)
			again := t.TempDir() + "/again.jsonl"
			today.succeed(t, "dlq", "export", "orders.dlq", "--output", again)
			old, now := lines(path), lines(again)
			if len(old) != 2 || len(now) != 2 {
				t.Fatalf("%d dead letters have become %d, want 2", len(old), len(now))
			}
			for i := range old {
				var a, b any
				check(json.Unmarshal([]byte(now[i]), &a))
				check(json.Unmarshal([]byte(old[i]), &b))
				if !includes(a, b) {
					t.Errorf("imported %s\nexported %s", old[i], now[i])
				}
			}
			awaitMessages(t, ch, "orders.dlq", 2)
			today.succeed(t, "dlq", "redrive", "orders.dlq", "--id", "orders-0")
			d, _, err := ch.Get("orders", true)
			check(err)
			if err := isMessage(d, message("orders", 0, 20)); err != nil {
				t.Error(err)
			}
		})
	}
}

// TestBoltStores opens a file in which the first release has kept processed messages and an outbox.
func TestBoltStores(t *testing.T) {
	t.Parallel()
	dir := format{name: "bolt", commit: firstRelease}.open(t, func(_ program, dir string) {
		check(os.WriteFile(dir+"/stores.bolt", must(os.ReadFile(filepath.Join(history, "stores.bolt"))), 0o600))
	})
	useBolt(t, dir+"/stores.bolt", read)
}
