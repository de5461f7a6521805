package backup_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/storage/backup"
	"github.com/warrenmq/warren/internal/storage/hold"
	"github.com/warrenmq/warren/internal/storage/inspect"
	"github.com/warrenmq/warren/internal/storage/vfs"
	"github.com/warrenmq/warren/internal/testkit/effort"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func open(t *testing.T, dir string) (*broker.Broker, *amqp.Channel) {
	t.Helper()
	b, err := broker.Open(broker.Config{Dir: dir})
	must(t, err)
	t.Cleanup(func() { b.Shutdown(context.Background()) })
	return b, channel(t, b)
}

func channel(t *testing.T, b *broker.Broker) *amqp.Channel {
	t.Helper()
	conn, err := amqp.DialConfig("amqp://guest:guest@embedded/", amqp.Config{Dial: b.Dial})
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	must(t, err)
	return ch
}

// ledger has the ids of all messages in the order of their confirms, which come when each is on the disk.
type ledger struct {
	mu  sync.Mutex
	ids []string
}

func (l *ledger) add(id string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ids = append(l.ids, id)
}

// now is what has been confirmed so far.
func (l *ledger) now() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ids[:len(l.ids):len(l.ids)]
}

// load publishes until ctx ends: messages that stay, every tenth of them with a body in a file of its own, and in
// between others that are consumed at once, so that the broker has files to give up.
func load(t *testing.T, ctx context.Context, b *broker.Broker, confirmed *ledger) (ended chan struct{}) {
	ch := channel(t, b)
	for _, name := range []string{"kept", "consumed"} {
		_, err := ch.QueueDeclare(name, true, false, false, false, nil)
		must(t, err)
	}
	must(t, ch.Confirm(false))
	deliveries, err := channel(t, b).Consume("consumed", "", false, false, false, false, nil)
	must(t, err)
	go func() {
		for d := range deliveries {
			d.Ack(false)
		}
	}()
	ended = make(chan struct{})
	large, passing := strings.Repeat("x", 300_000), []byte(strings.Repeat("y", effort.Of(t, 2_000, 100_000)))
	go func() {
		defer close(ended)
		for i := 0; ctx.Err() == nil; i++ {
			id := fmt.Sprint("id-", i)
			body := id
			if i%10 == 0 {
				body += large
			}
			c, err := ch.PublishWithDeferredConfirm("", "kept", false, false, amqp.Publishing{DeliveryMode: 2, MessageId: id, Body: []byte(body)})
			if err == nil {
				err = ch.Publish("", "consumed", false, false, amqp.Publishing{DeliveryMode: 2, Body: passing})
			}
			if err != nil {
				t.Errorf("publish: %v", err)
				return
			}
			if !c.Wait() {
				t.Errorf("%s was refused", id)
			}
			confirmed.add(id)
		}
	}()
	return ended
}

// check opens a restored directory and wants all ids in it, each once.
func check(t *testing.T, dir string, want []string) {
	t.Helper()
	b, ch := open(t, dir)
	got := map[string]int{}
	for {
		m, ok, err := ch.Get("kept", true)
		must(t, err)
		if !ok {
			break
		}
		if !strings.HasPrefix(string(m.Body), m.MessageId) {
			t.Errorf("%s has the body of another message", m.MessageId)
		}
		got[m.MessageId]++
	}
	for _, id := range want {
		if got[id] != 1 {
			t.Fatalf("%s was confirmed before and is there %d times; %d of at least %d messages are back", id, got[id], len(got), len(want))
		}
	}
	must(t, b.Shutdown(context.Background()))
}

// TestLedger backs up while messages are published and consumed, loses the directory, and looks for every message
// that had been confirmed when a backup began, or at a moment between two.
func TestLedger(t *testing.T) {
	ctx, end := context.WithCancel(t.Context())
	defer end()
	dir, place := t.TempDir(), t.TempDir()
	repository, err := backup.Open(vfs.OS{}, place)
	must(t, err)
	defer repository.Close()
	var confirmed ledger
	b, _ := open(t, dir)
	ended := load(t, ctx, b, &confirmed)
	type point struct {
		at   time.Time // zero for the newest backup
		want []string
	}
	var points []point
	grow := func(n int) {
		for more := len(confirmed.now()) + n; len(confirmed.now()) < more && ctx.Err() == nil; {
			select {
			case <-ended:
				t.Fatal("the load has ended")
			case <-time.After(time.Millisecond):
			}
		}
	}
	messages := effort.Of(t, 20, 120)
	for range 3 {
		grow(messages)
		want := confirmed.now()
		made, err := repository.Create(ctx, vfs.OS{}, dir)
		must(t, err)
		points = append(points, point{made.Time, want})
		grow(messages)
		want = confirmed.now()
		points = append(points, point{time.Now(), want})
	}
	grow(messages)
	want := confirmed.now()
	_, err = repository.Create(ctx, vfs.OS{}, dir)
	must(t, err)
	points = append(points, point{time.Time{}, want})
	end()
	<-ended
	b.Faults().Crash()
	exact := 0
	for i, p := range points {
		to := filepath.Join(t.TempDir(), "restored")
		in, err := repository.Restore(t.Context(), vfs.OS{}, to, p.at)
		if i%2 == 1 && errors.Is(err, backup.ErrGap) {
			continue // between two backups, and the broker has given up files meanwhile
		}
		must(t, err)
		for _, q := range in.Queues {
			if len(q.Unreadable) > 0 && (q.Name == "kept" || i%2 == 0) {
				t.Errorf("point %d: %d messages of queue %s cannot be read", i, len(q.Unreadable), q.Name)
			}
		}
		if len(in.Bad) > 0 {
			t.Errorf("point %d: %v", i, in.Bad)
		}
		in.Close()
		exact++
		check(t, to, p.want)
	}
	t.Logf("%d messages confirmed, %d of %d points restored", len(confirmed.now()), exact, len(points))
	removed, err := repository.Prune(t.Context(), 1)
	if err != nil || removed != 3 {
		t.Errorf("removed %d backups, %v; want 3", removed, err)
	}
	in, err := repository.Restore(t.Context(), vfs.OS{}, filepath.Join(t.TempDir(), "last"), time.Time{})
	must(t, err)
	defer in.Close()
	if in.Damaged() {
		t.Error("the last backup is damaged after the others were removed")
	}
}

// TestRestartIsSeen: a start gives up files without asking, so a backup that was under way does not count.
func TestRestartIsSeen(t *testing.T) {
	dir := t.TempDir()
	b, _ := open(t, dir)
	held, err := hold.Hold(vfs.OS{}, dir)
	for errors.Is(err, vfs.ErrLocked) && t.Context().Err() == nil { // the broker removes files just then
		runtime.Gosched()
		held, err = hold.Hold(vfs.OS{}, dir)
	}
	must(t, err)
	if !held.Whole() {
		t.Error("nothing has happened yet")
	}
	must(t, b.Shutdown(t.Context()))
	open(t, dir)
	if held.Whole() {
		t.Error("a start is not seen")
	}
	must(t, held.Release())
}

func TestNoBackup(t *testing.T) {
	repository, err := backup.Open(vfs.OS{}, t.TempDir())
	must(t, err)
	defer repository.Close()
	empty := t.TempDir()
	if _, err := repository.Create(t.Context(), vfs.OS{}, empty); err == nil {
		t.Error("a directory without data was backed up")
	}
	if names, err := (vfs.OS{}).List(empty); err != nil || len(names) > 0 {
		t.Errorf("it has %v now, %v", names, err)
	}
	if _, err := repository.Restore(t.Context(), vfs.OS{}, filepath.Join(empty, "new"), time.Time{}); !errors.Is(err, backup.ErrNone) {
		t.Errorf("restored nothing: %v", err)
	}
}

// TestPowerFailure: the system loses the end of the log that the last backup has already. The next one goes on with
// what the broker has written since.
func TestPowerFailure(t *testing.T) {
	dir := t.TempDir()
	repository, err := backup.Open(vfs.OS{}, t.TempDir())
	must(t, err)
	defer repository.Close()
	publish := func(ch *amqp.Channel, ids ...string) {
		must(t, ch.Confirm(false))
		for _, id := range ids {
			c, err := ch.PublishWithDeferredConfirm("", "kept", false, false, amqp.Publishing{DeliveryMode: 2, MessageId: id, Body: []byte(id)})
			must(t, err)
			c.Wait()
		}
	}
	b, ch := open(t, dir)
	_, err = ch.QueueDeclare("kept", true, false, false, false, nil)
	must(t, err)
	publish(ch, "a", "lost")
	made, err := repository.Create(t.Context(), vfs.OS{}, dir)
	must(t, err)
	b.Faults().Crash()
	end := made.Logs[len(made.Logs)-1]
	name, _, _ := strings.Cut(end.Stored, ".")
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0)
	must(t, err)
	info, err := f.Stat()
	must(t, err)
	from := end.End.Bytes - 4096 // behind it there may be another batch, written after a pause
	_, err = f.WriteAt(make([]byte, info.Size()-from), from)
	must(t, errors.Join(err, f.Close()))
	_, ch = open(t, dir)
	publish(ch, "b")
	_, err = repository.Create(t.Context(), vfs.OS{}, dir)
	must(t, err)
	to := filepath.Join(t.TempDir(), "restored")
	in, err := repository.Restore(t.Context(), vfs.OS{}, to, time.Time{})
	must(t, err)
	in.Close()
	check(t, to, []string{"a", "b"})
}

// TestInterruptedRestore: whichever operation fails, no broker takes the directory for a restored one.
func TestInterruptedRestore(t *testing.T) {
	dir := t.TempDir()
	repository, err := backup.Open(vfs.OS{}, t.TempDir())
	must(t, err)
	defer repository.Close()
	_, ch := open(t, dir)
	_, err = ch.QueueDeclare("kept", true, false, false, false, nil)
	must(t, err)
	_, err = repository.Create(t.Context(), vfs.OS{}, dir)
	must(t, err)
	between := time.Now()
	for time.Now().UnixMilli() == between.UnixMilli() {
		runtime.Gosched()
	}
	_, err = ch.QueueDeclare("later", true, false, false, false, nil)
	must(t, err)
	_, err = repository.Create(t.Context(), vfs.OS{}, dir)
	must(t, err)
	for nth := 1; ; nth++ {
		disk, to := vfs.NewFault(vfs.OS{}), filepath.Join(t.TempDir(), "restored")
		struck := disk.Add(vfs.Rule{Nth: nth, Err: errors.New("interrupted")})
		in, err := repository.Restore(t.Context(), disk, to, between)
		if err == nil {
			in.Close()
		}
		if struck() == 0 {
			must(t, err)
			if nth < 10 {
				t.Errorf("a restore has only %d operations", nth)
			}
			_, ch := open(t, to)
			if _, err := ch.QueueDeclarePassive("later", true, false, false, false, nil); err == nil {
				t.Error("the directory has a queue of a later time")
			}
			return
		}
		if _, missing := os.Stat(filepath.Join(to, "MANIFEST")); missing == nil { // the last step failed: the directory is whole
			in, err := inspect.Dir(vfs.OS{}, to)
			must(t, err)
			if len(in.Queues) != 1 {
				t.Errorf("operation %d failed, and the directory has a MANIFEST and %d queues, want 1", nth, len(in.Queues))
			}
			in.Close()
		}
	}
}

// TestDamagedRepository: nothing is made from a backup of which a part is missing.
func TestDamagedRepository(t *testing.T) {
	dir, place := t.TempDir(), t.TempDir()
	repository, err := backup.Open(vfs.OS{}, place)
	must(t, err)
	defer repository.Close()
	open(t, dir)
	made, err := repository.Create(t.Context(), vfs.OS{}, dir)
	must(t, err)
	must(t, os.Truncate(filepath.Join(place, "files", made.Logs[0].Pieces[0].Stored), made.Logs[0].End.Bytes-1))
	to := filepath.Join(t.TempDir(), "restored")
	if _, err := repository.Restore(t.Context(), vfs.OS{}, to, time.Time{}); !errors.Is(err, backup.ErrDamaged) {
		t.Errorf("a damaged backup: %v", err)
	}
	if _, err := os.Stat(to); err == nil {
		t.Error("it has begun with a directory")
	}
}

// TestVersion1 restores a repository of version 1, and adds a backup of the same directory to it.
func TestVersion1(t *testing.T) {
	place, dir := t.TempDir(), filepath.Join(t.TempDir(), "restored")
	must(t, os.CopyFS(place, os.DirFS("testdata/version1")))
	repository, err := backup.Open(vfs.OS{}, place)
	must(t, err)
	defer repository.Close()
	in, err := repository.Restore(t.Context(), vfs.OS{}, dir, time.Time{})
	must(t, err)
	in.Close()
	b, _ := open(t, dir)
	_, err = repository.Create(t.Context(), vfs.OS{}, dir)
	must(t, err)
	must(t, b.Shutdown(t.Context()))
	to := filepath.Join(t.TempDir(), "again")
	in, err = repository.Restore(t.Context(), vfs.OS{}, to, time.Time{})
	must(t, err)
	in.Close()
	check(t, to, []string{"a", "b", "c"})
}
