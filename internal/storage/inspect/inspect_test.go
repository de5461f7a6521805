package inspect_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/storage/inspect"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// look reads a directory with one stream.
func look(t *testing.T, dir string, messages, lost int) *inspect.Inspection {
	t.Helper()
	in, err := inspect.Dir(vfs.OS{}, dir)
	must(t, err)
	t.Cleanup(in.Close)
	if q := in.Queues[0]; q.Messages != messages || len(q.Unreadable) != lost || in.Damaged() != (lost > 0) {
		t.Errorf("%s: %d messages, %d lost; want %d, %d", dir, q.Messages, len(q.Unreadable), messages, lost)
	}
	return in
}

// TestStream: the files and the log of a stream are read together, damage in the files is found, and salvage keeps the
// rest.
func TestStream(t *testing.T) {
	dir := t.TempDir()
	b, err := broker.Open(broker.Config{Dir: dir})
	must(t, err)
	conn, err := amqp.DialConfig("amqp://guest:guest@embedded/", amqp.Config{Dial: b.Dial})
	must(t, err)
	ch, err := conn.Channel()
	must(t, err)
	_, err = ch.QueueDeclare("audit", true, false, false, false, amqp.Table{"x-queue-type": "stream"})
	must(t, err)
	must(t, ch.Confirm(false))
	var last *amqp.DeferredConfirmation
	for i := range 1000 {
		size := 1000
		if i == 100 {
			size = 300_000 // its file goes once the stream has it
		}
		last, err = ch.PublishWithDeferredConfirm("", "audit", false, false, amqp.Publishing{DeliveryMode: 2, Body: []byte(strings.Repeat("x", size))})
		must(t, err)
	}
	last.Wait()
	must(t, b.Shutdown(t.Context()))

	in := look(t, dir, 1000, 0)
	saved := filepath.Join(t.TempDir(), "salvaged")
	must(t, in.Salvage(saved))
	look(t, saved, 1000, 0)
	in.Close()

	segments, err := filepath.Glob(filepath.Join(dir, "streams", "*", "segment-*"))
	must(t, err)
	f, err := os.OpenFile(segments[0], os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt([]byte("damage"), 5000)
	must(t, err)
	must(t, f.Close())
	in, err = inspect.Dir(vfs.OS{}, dir)
	must(t, err)
	defer in.Close()
	q := in.Queues[0]
	if len(q.Unreadable) == 0 || q.Messages+len(q.Unreadable) != 1000 {
		t.Errorf("damaged: %d messages, %d lost", q.Messages, len(q.Unreadable))
	}
}
