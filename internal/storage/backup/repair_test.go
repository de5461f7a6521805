package backup_test

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/storage/backup"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// site is a stopped broker's directory with every kind of file that a backup stores, and a repository.
type site struct {
	t          *testing.T
	dir, place string
	disk       *vfs.Fault // of the repository
	r          *backup.Repository
}

func newSite(t *testing.T) *site {
	s := &site{t: t, dir: t.TempDir(), place: t.TempDir(), disk: vfs.NewFault(vfs.OS{})}
	var err error
	s.r, err = backup.Open(s.disk, s.place)
	must(t, err)
	t.Cleanup(func() { s.r.Close() })
	s.publish("a")
	return s
}

// publish adds a message to the queue and to the stream. Its body needs a file of its own.
func (s *site) publish(id string) {
	b, ch := open(s.t, s.dir)
	must(s.t, ch.Confirm(false))
	for name, args := range map[string]amqp.Table{"kept": nil, "audit": {"x-queue-type": "stream"}} {
		_, err := ch.QueueDeclare(name, true, false, false, false, args)
		must(s.t, err)
		c, err := ch.PublishWithDeferredConfirm("", name, false, false, amqp.Publishing{DeliveryMode: 2, MessageId: id, Body: []byte(id + strings.Repeat(" ", 300_000))})
		must(s.t, err)
		c.Wait()
	}
	must(s.t, b.Shutdown(s.t.Context()))
}

func (s *site) create() *backup.Backup {
	s.t.Helper()
	b, err := s.r.Create(s.t.Context(), vfs.OS{}, s.dir)
	must(s.t, err)
	return b
}

// restores wants a restore to bring back n messages in the queue and in the stream.
func (s *site) restores(r *backup.Repository, to string, at time.Time, n int) {
	s.t.Helper()
	in, err := r.Restore(s.t.Context(), vfs.OS{}, to, at)
	must(s.t, err)
	defer in.Close()
	if in.Damaged() || len(in.Queues) != 2 || in.Queues[0].Messages != n || in.Queues[1].Messages != n {
		s.t.Errorf("damaged: %t; %d queues, want two with %d messages each", in.Damaged(), len(in.Queues), n)
	}
}

func (s *site) files(pattern string) []string {
	names, err := filepath.Glob(filepath.Join(s.place, pattern))
	if must(s.t, err); len(names) == 0 {
		s.t.Fatalf("the repository has no %s", pattern)
	}
	return names
}

// Whatever the repository has lost, the next backup is complete.
func TestLostPieceIsStoredAgain(t *testing.T) {
	s := newSite(t)
	s.create()
	for _, pattern := range []string{"files/log-*", "files/*.segment-*", "files/blob-*"} {
		for how, lose := range map[string]func(string) error{"removed": os.Remove, "cut": func(name string) error { return os.Truncate(name, 10) }} {
			name := s.files(pattern)[0]
			must(t, lose(name))
			if b := s.create(); !slices.Equal(b.Missed, []string{filepath.Base(name)}) {
				t.Errorf("%s was %s, and the backup missed %v", name, how, b.Missed)
			}
			_, err := s.r.Prune(t.Context(), 1)
			must(t, err)
			s.restores(s.r, t.TempDir(), time.Time{}, 1)
			if b := s.create(); b.AddedBytes != 0 || b.Missed != nil {
				t.Errorf("the backup after that adds %d bytes, and missed %v", b.AddedBytes, b.Missed)
			}
		}
	}
}

// A piece that goes while a backup is written does not make an incomplete backup.
func TestPieceLostDuringBackup(t *testing.T) {
	s := newSite(t)
	s.create()
	s.publish("b")
	old := s.files("files/log-*")[0]
	struck := s.disk.Add(vfs.Rule{Kinds: vfs.OpRename, Nth: 1, Before: func(vfs.Op) { must(t, os.Remove(old)) }})
	if s.create(); struck() != 1 {
		t.Fatal("nothing was removed")
	}
	s.restores(s.r, t.TempDir(), time.Time{}, 2)
}

// A description that cannot be read costs that one backup.
func TestDamagedDescription(t *testing.T) {
	for name, damage := range map[string]func(string) string{
		"cut":              func(text string) string { return text[:len(text)/2] },
		"empty":            func(string) string { return "" },
		"without a log":    func(text string) string { return strings.Replace(text, `"logs"`, `"other"`, 1) },
		"of another time":  func(text string) string { return strings.Replace(text, `"taken": "2`, `"taken": "1`, 1) },
		"a file elsewhere": func(text string) string { return strings.Replace(text, `"name": "blob-`, `"name": "../blob-`, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			first := s.create()
			s.create()
			newest := s.files("backups/*")[1]
			text, err := os.ReadFile(newest)
			must(t, err)
			must(t, os.WriteFile(newest, []byte(damage(string(text))), 0o600))
			if _, err := s.r.Restore(t.Context(), vfs.OS{}, t.TempDir(), time.Time{}); !errors.Is(err, backup.ErrDamaged) {
				t.Errorf("a restore of the damaged one: %v", err)
			}
			if all, err := s.r.List(t.Context()); len(all) != 1 || !errors.Is(err, backup.ErrDamaged) {
				t.Errorf("the list has %d: %v", len(all), err)
			}
			_, err = s.r.Prune(t.Context(), 1)
			must(t, err)
			s.restores(s.r, t.TempDir(), first.Time, 1)
			s.create()
			if removed, err := s.r.Prune(t.Context(), 1); removed != 2 || err != nil {
				t.Errorf("%d removed: %v", removed, err)
			}
			s.restores(s.r, t.TempDir(), time.Time{}, 1)
		})
	}
}

// After the clock was set back, the last backup is still the newest, and the one that stays.
func TestClockSetBack(t *testing.T) {
	s := newSite(t)
	s.create()
	name := s.files("backups/*")[0]
	text, err := os.ReadFile(name)
	must(t, errors.Join(err, os.Remove(name)))
	future := filepath.Join(filepath.Dir(name), "3"+filepath.Base(name)[1:])
	must(t, os.WriteFile(future, []byte(strings.Replace(string(text), `"taken": "2`, `"taken": "3`, 1)), 0o600))
	s.publish("b")
	s.create()
	_, err = s.r.Prune(t.Context(), 1)
	must(t, err)
	s.restores(s.r, t.TempDir(), time.Time{}, 2)
}

func TestOneWriterInAFolder(t *testing.T) {
	s := newSite(t)
	s.create()
	if _, err := backup.Open(vfs.OS{}, s.place); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("a second writer: %v", err)
	}
	reader, err := backup.OpenRead(vfs.OS{}, s.place)
	must(t, err)
	if _, err := reader.Prune(t.Context(), 1); err == nil {
		t.Error("a reader may prune")
	}
}

// A restore whose backup is replaced while it reads goes on with the new one.
func TestRestoreWhileBackupsArePruned(t *testing.T) {
	s := newSite(t)
	s.create()
	s.publish("b")
	disk := vfs.NewFault(vfs.OS{})
	reader, err := backup.OpenRead(disk, s.place)
	must(t, err)
	replace := sync.OnceFunc(func() {
		must(t, os.Remove(s.files("files/log-*")[0])) // so that the next backup has other pieces
		s.create()
		_, err := s.r.Prune(t.Context(), 1)
		must(t, err)
	})
	disk.Add(vfs.Rule{Kinds: vfs.OpOpenRead, Name: "log-*", Before: func(vfs.Op) { replace() }})
	s.restores(reader, t.TempDir(), time.Time{}, 2)
}

// Wherever a restore stops, and even if nothing more can be written after that, it can be repeated.
func TestRestoreCanBeRepeated(t *testing.T) {
	s := newSite(t)
	s.create()
	for nth := 1; ; nth++ {
		disk, to := vfs.NewFault(vfs.OS{}), filepath.Join(t.TempDir(), "restored")
		disk.Add(vfs.Rule{Nth: nth, Sticky: true, Err: syscall.EIO})
		if in, err := s.r.Restore(t.Context(), disk, to, time.Time{}); err == nil {
			in.Close()
		}
		if _, missing := os.Stat(filepath.Join(to, "MANIFEST")); missing == nil {
			if nth < 10 {
				t.Errorf("a restore has only %d operations", nth)
			}
			return
		}
		s.restores(s.r, to, time.Time{}, 1)
	}
}

// A restore removes only what an interrupted one has left.
func TestRestoreKeepsOtherFiles(t *testing.T) {
	s := newSite(t)
	s.create()
	for _, names := range [][]string{{"log-00000001"}, {"MANIFEST.restoring", "log-00000001", "notes"}, {"MANIFEST.restoring", "MANIFEST"}} {
		to := t.TempDir()
		for _, name := range names {
			must(t, os.WriteFile(filepath.Join(to, name), nil, 0o600))
		}
		_, err := s.r.Restore(t.Context(), vfs.OS{}, to, time.Time{})
		if left, _ := os.ReadDir(to); !errors.Is(err, store.ErrNotEmpty) || len(left) != len(names) {
			t.Errorf("of %v there is %v: %v", names, left, err)
		}
	}
	disk, to := vfs.NewFault(vfs.OS{}), t.TempDir()
	var second error
	disk.Add(vfs.Rule{Kinds: vfs.OpCreate, Name: "blob-*", Nth: 1, Before: func(vfs.Op) {
		_, second = s.r.Restore(t.Context(), vfs.OS{}, to, time.Time{})
	}})
	in, err := s.r.Restore(t.Context(), disk, to, time.Time{})
	must(t, err)
	defer in.Close()
	if in.Damaged() || second == nil || !strings.Contains(second.Error(), "another restore") {
		t.Errorf("damaged: %t; a second restore to the same directory: %v", in.Damaged(), second)
	}
}

// TestVersion2 restores each backup of a repository that an earlier release has written.
func TestVersion2(t *testing.T) {
	r, err := backup.OpenRead(vfs.OS{}, "testdata/version2")
	must(t, err)
	all, err := r.List(t.Context())
	if must(t, err); len(all) != 2 {
		t.Fatalf("%d backups", len(all))
	}
	for i, want := range []struct{ kept, audit []string }{{[]string{"a", "b"}, []string{"s1"}}, {[]string{"a", "b", "c"}, []string{"s1", "s2"}}} {
		to := t.TempDir()
		in, err := r.Restore(t.Context(), vfs.OS{}, to, all[i].Time)
		must(t, err)
		in.Close()
		check(t, to, want.kept)
		if got := readStream(t, to, len(want.audit)); !slices.Equal(got, want.audit) {
			t.Errorf("the stream has %v, want %v", got, want.audit)
		}
	}
}
