package s3

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/storage/backup"
	"github.com/warrenmq/warren/internal/storage/backup/s3"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, dir string) (*broker.Broker, *amqp.Channel) {
	t.Helper()
	b, err := broker.Open(broker.Config{Dir: dir})
	must(t, err)
	t.Cleanup(func() { b.Shutdown(t.Context()) }) // an error says that clients were cut
	conn, err := amqp.DialConfig("amqp://guest:guest@embedded/", amqp.Config{Dial: b.Dial})
	must(t, err)
	ch, err := conn.Channel()
	must(t, err)
	must(t, ch.Confirm(false))
	return b, ch
}

// oneReader is a vault from which only one object is read at a time. A store cuts connections that have to wait.
type oneReader struct {
	backup.Vault
	t    *testing.T
	open bool
}

func (o *oneReader) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	if o.open {
		o.t.Errorf("%s has to wait for another object", name)
	}
	from, err := o.Vault.Get(ctx, name)
	o.open = err == nil
	return &reading{from, o}, err
}

type reading struct {
	io.ReadCloser
	o *oneReader
}

func (r *reading) Close() error {
	r.o.open = false
	return r.ReadCloser.Close()
}

// TestBackup backs up twice to a store, loses the data directory, and restores it from there.
func TestBackup(t *testing.T) {
	vault := newStore(t).vault(s3.Config{})
	repository := backup.New(&oneReader{Vault: vault, t: t})
	defer repository.Close()

	dir := filepath.Join(t.TempDir(), "data")
	b, ch := open(t, dir)
	const each = 1000
	publish := func(round int) {
		for queue, args := range map[string]amqp.Table{"orders": nil, "audit": {"x-queue-type": "stream"}} {
			_, err := ch.QueueDeclare(queue, true, false, false, false, args)
			must(t, err)
			var last *amqp.DeferredConfirmation
			for i := range each {
				size := 500
				if i == 0 {
					size = 300_000 // a file of its own
				}
				last, err = ch.PublishWithDeferredConfirm("", queue, false, false, amqp.Publishing{DeliveryMode: 2,
					MessageId: fmt.Sprint(round*each + i), Body: []byte(strings.Repeat("x", size))})
				must(t, err)
			}
			last.Wait()
		}
	}
	publish(0)
	first, err := repository.Create(t.Context(), vfs.OS{}, dir)
	must(t, err)
	publish(1)
	_, err = repository.Create(t.Context(), vfs.OS{}, dir)
	must(t, err)
	b.Faults().Crash()
	must(t, os.RemoveAll(dir))

	restore := func(at time.Time, want int) {
		t.Helper()
		to := filepath.Join(t.TempDir(), "restored")
		in, err := repository.Restore(t.Context(), vfs.OS{}, to, at)
		must(t, err)
		defer in.Close()
		for _, q := range in.Queues {
			if q.Messages != want || len(q.Unreadable) > 0 {
				t.Errorf("%s: %d messages, %d lost; want %d", q.Name, q.Messages, len(q.Unreadable), want)
			}
		}
		if in.Damaged() || len(in.Queues) != 2 {
			t.Errorf("%d queues, damaged: %t", len(in.Queues), in.Damaged())
		}
	}
	restore(first.Time, each)
	restore(time.Time{}, 2*each)
	removed, err := repository.Prune(t.Context(), 1)
	if removed != 1 || err != nil {
		t.Errorf("%d backups removed: %v", removed, err)
	}
	restore(time.Time{}, 2*each)
}

func TestAddresses(t *testing.T) {
	newStore(t)
	for _, address := range []string{"s3://", "s3:///prefix", "http://x/y", "s3://user:secret@bucket"} {
		if _, err := s3.Open(t.Context(), s3.Config{URL: address}); err == nil {
			t.Errorf("%s is accepted", address)
		}
	}
}
