package backup_test

import (
	"fmt"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/storage/backup"
	"github.com/warrenmq/warren/internal/storage/streamlog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// TestDroppedSegments restores a stream to a moment between two backups, although the stream has dropped messages from
// behind the first one before the second was made. Large messages are then only in the files of the second.
func TestDroppedSegments(t *testing.T) {
	const small = 200_000
	t.Run("behind segments", func(t *testing.T) { testDroppedSegments(t, small, small, small) })
	t.Run("behind messages that only the log had", func(t *testing.T) { testDroppedSegments(t, 100) })
}

func testDroppedSegments(t *testing.T, before ...int) {
	dir := t.TempDir()
	repository, err := backup.Open(vfs.OS{}, t.TempDir())
	must(t, err)
	defer repository.Close()
	b, ch := open(t, dir)
	_, err = ch.QueueDeclare("audit", true, false, false, false,
		amqp.Table{"x-queue-type": "stream", "x-stream-max-segment-size-bytes": 300_000, "x-max-length-bytes": 2_000_000})
	must(t, err)
	must(t, ch.Confirm(false))
	var ids []string
	publish := func(bodies ...int) {
		for _, bytes := range bodies {
			id := fmt.Sprint("id-", len(ids))
			c, err := ch.PublishWithDeferredConfirm("", "audit", false, false, amqp.Publishing{DeliveryMode: 2, MessageId: id, Body: []byte(id + strings.Repeat(" ", bytes))})
			must(t, err)
			if !c.Wait() {
				t.Fatal("refused")
			}
			ids = append(ids, id)
		}
	}
	create := func() {
		_, err := repository.Create(t.Context(), vfs.OS{}, dir)
		must(t, err)
	}
	const small, large = 200_000, 400_000
	publish(before...)
	create()
	gone := len(ids)
	publish(large, small, small, small)
	publish(large, small, large, small)
	middle, between := time.Now(), len(ids)
	for time.Now().UnixMilli() == middle.UnixMilli() {
		runtime.Gosched()
	}
	publish(small, small)
	must(t, b.Shutdown(t.Context()))
	b, ch = open(t, dir) // removes the bodies that the stream has in its own files
	segments, err := filepath.Glob(filepath.Join(dir, "streams", "*", "segment-*"))
	must(t, err)
	first, err := streamlog.FirstOffset(filepath.Base(segments[0]))
	must(t, err)
	if first <= uint64(gone) || first > uint64(gone+4) {
		t.Fatalf("the stream begins at %d, and the test wants it between the two large messages", first)
	}
	create()
	must(t, b.Shutdown(t.Context()))

	to := filepath.Join(t.TempDir(), "restored")
	in, err := repository.Restore(t.Context(), vfs.OS{}, to, middle)
	must(t, err)
	q := in.Queues[0]
	in.Close()
	if q.Messages != between-1 || len(q.Unreadable) != 1 {
		t.Errorf("%d messages and %d lost ones, want all but the one that no backup has: %d and 1", q.Messages, len(q.Unreadable), between-1)
	}
	b, ch = open(t, to) // and the stream goes on; by its limits it drops what is old
	must(t, ch.Confirm(false))
	ids = ids[:between]
	publish(small, small)
	must(t, ch.Qos(100, 0, false))
	deliveries, err := ch.Consume("audit", "", false, false, false, false, amqp.Table{"x-stream-offset": int64(gone + 4)})
	must(t, err)
	for _, id := range ids[gone+4:] {
		if d := <-deliveries; d.MessageId != id || strings.TrimRight(string(d.Body), " ") != id {
			t.Fatalf("got %s with the body of %.10s, want %s", d.MessageId, d.Body, id)
		}
	}
	must(t, b.Shutdown(t.Context()))
}
