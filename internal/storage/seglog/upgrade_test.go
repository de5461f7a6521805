package seglog

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// TestUpgrade: only Upgrade changes a directory's format, and a program that does not know the
// new one leaves the directory alone.
func TestUpgrade(t *testing.T) {
	mem := vfs.NewMem()
	if _, _, err := Upgrade(mem, testDir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a directory: %v", err)
	}
	loadFixture(t, mem, "testdata/v1-closed")
	l, all, _ := openInlineT(t, fixtureConfig(mem))
	if _, _, err := Upgrade(mem, testDir); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("while a broker uses the directory: %v", err)
	}
	putAll(l, true, 10)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if text := string(readAll(t, mem, manifestName)); !strings.HasPrefix(text, "warren-log 1\n") {
		t.Errorf("use has changed the format: %s", text)
	}
	if from, to, err := Upgrade(mem, testDir); from != 1 || to != newestFormat || err != nil {
		t.Errorf("from %d to %d, %v", from, to, err)
	}
	l, again, _ := openInlineT(t, fixtureConfig(mem))
	if len(again) != len(all)+1 {
		t.Errorf("%d records, want %d", len(again), len(all)+1)
	}
	l.Abandon()

	if from, err := upgrade(mem, testDir, newestFormat+1); from != newestFormat || err != nil {
		t.Fatalf("from %d, %v", from, err)
	}
	before := readAll(t, mem, manifestName)
	_, _, err := openInline(fixtureConfig(mem), func(Entry) error { return nil })
	if err == nil || errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "use the version that wrote it") {
		t.Errorf("a format of the future: %v", err)
	}
	if _, _, err := Upgrade(mem, testDir); err == nil {
		t.Error("a format of the future was taken for an old one")
	}
	if string(readAll(t, mem, manifestName)) != string(before) {
		t.Error("the refused directory was changed")
	}
}
