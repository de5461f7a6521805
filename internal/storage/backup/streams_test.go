package backup_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/storage/backup"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// readStream returns the ids of the first n messages of a stream.
func readStream(t *testing.T, dir string, n int) (ids []string) {
	t.Helper()
	b, ch := open(t, dir)
	must(t, ch.Qos(100, 0, false))
	deliveries, err := ch.Consume("audit", "", false, false, false, false, amqp.Table{"x-stream-offset": "first"})
	must(t, err)
	for range n {
		d := <-deliveries
		if !strings.HasPrefix(string(d.Body), d.MessageId+" ") {
			t.Fatalf("%s has the body of another message", d.MessageId)
		}
		ids = append(ids, d.MessageId)
		must(t, d.Ack(false))
	}
	must(t, b.Shutdown(t.Context()))
	return ids
}

// TestStreams restores streams as they were at each backup, and at a moment between two: neither a message less nor
// one more.
func TestStreams(t *testing.T) {
	dir := t.TempDir()
	repository, err := backup.Open(vfs.OS{}, t.TempDir())
	must(t, err)
	defer repository.Close()
	b, ch := open(t, dir)
	_, err = ch.QueueDeclare("audit", true, false, false, false, amqp.Table{"x-queue-type": "stream", "x-stream-max-segment-size-bytes": 700_000})
	must(t, err)
	var ids []string
	publish := func(n int) {
		must(t, ch.Confirm(false))
		var last *amqp.DeferredConfirmation
		for i := range n {
			id, size := fmt.Sprint("id-", len(ids)), 1000
			if i == n/2 {
				size = 300_000 // a file of its own, until the stream has it
			}
			last, err = ch.PublishWithDeferredConfirm("", "audit", false, false, amqp.Publishing{DeliveryMode: 2, MessageId: id, Body: []byte(id + strings.Repeat(" ", size))})
			must(t, err)
			ids = append(ids, id)
		}
		last.Wait()
	}
	create := func() *backup.Backup {
		made, err := repository.Create(t.Context(), vfs.OS{}, dir)
		must(t, err)
		return made
	}
	restored := func(at time.Time, want int) {
		t.Helper()
		to := filepath.Join(t.TempDir(), "restored")
		in, err := repository.Restore(t.Context(), vfs.OS{}, to, at)
		must(t, err)
		defer in.Close()
		if in.Damaged() || len(in.Queues) != 1 || in.Queues[0].Messages != want {
			t.Fatalf("restored %+v, want %d messages", in.Queues[0], want)
		}
		in.Close()
		if got := readStream(t, to, want); !slices.Equal(got, ids[:want]) {
			t.Errorf("%d messages are back, but not those that were there", want)
		}
	}

	publish(1500)
	first := create()
	publish(400)
	middle, between := time.Now(), len(ids)
	for time.Now().UnixMilli() == middle.UnixMilli() {
		runtime.Gosched()
	}
	publish(900)
	second := create()
	for i, s := range first.Segments {
		if i == 0 {
			continue // the newest, to which the broker was still writing
		}
		if !slices.ContainsFunc(second.Segments, func(x backup.Segment) bool { return x.Name == s.Name && slices.Equal(x.Pieces, s.Pieces) }) {
			t.Errorf("the second backup does not use what the first has of %s", s.Name)
		}
	}
	if len(first.Damage)+len(second.Damage) > 0 {
		t.Errorf("damaged: %q, %q", first.Damage, second.Damage)
	}
	restored(time.Time{}, len(ids))
	restored(middle, between)
	restored(first.Time, 1500)

	b.Faults().Crash()
	b, ch = open(t, dir)
	publish(300)
	create()
	restored(time.Time{}, len(ids))
	must(t, b.Shutdown(t.Context()))
	if removed, err := repository.Prune(t.Context(), 1); removed != 2 || err != nil {
		t.Errorf("removed %d backups: %v", removed, err)
	}
	restored(time.Time{}, len(ids))
}

// TestDamagedStream: a backup names the messages that cannot be read in the file of a stream.
func TestDamagedStream(t *testing.T) {
	dir := t.TempDir()
	repository, err := backup.Open(vfs.OS{}, t.TempDir())
	must(t, err)
	defer repository.Close()
	b, ch := open(t, dir)
	_, err = ch.QueueDeclare("audit", true, false, false, false, amqp.Table{"x-queue-type": "stream"})
	must(t, err)
	must(t, ch.Confirm(false))
	const messages = 1000
	var last *amqp.DeferredConfirmation
	for range messages {
		last, err = ch.PublishWithDeferredConfirm("", "audit", false, false, amqp.Publishing{DeliveryMode: 2, Body: make([]byte, 1000)})
		must(t, err)
	}
	last.Wait()
	must(t, b.Shutdown(t.Context()))
	segments, err := filepath.Glob(filepath.Join(dir, "streams", "*", "segment-*"))
	must(t, err)
	f, err := os.OpenFile(segments[0], os.O_WRONLY, 0)
	must(t, err)
	_, err = f.WriteAt([]byte("damage"), 5000)
	must(t, errors.Join(err, f.Close()))
	made, err := repository.Create(t.Context(), vfs.OS{}, dir)
	must(t, err)
	if len(made.Damage) != 1 || !strings.Contains(made.Damage[0], "the messages from 0 to ") {
		t.Errorf("named as damaged: %q", made.Damage)
	}
	in, err := repository.Restore(t.Context(), vfs.OS{}, filepath.Join(t.TempDir(), "restored"), time.Time{})
	must(t, err)
	defer in.Close()
	if q := in.Queues[0]; q.Messages != messages { // the log still has what the stream's file has lost
		t.Errorf("%d messages are back, %d are lost", q.Messages, len(q.Unreadable))
	}
}
