package streamlog

import (
	"errors"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// What was written last is read back, also after a power loss; and a damaged file is an error.
func TestPositions(t *testing.T) {
	mem := vfs.NewMem()
	if err := errors.Join(mem.MkdirAll("/data"), mem.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadPositions(mem, testDir); got != nil || err != nil {
		t.Fatal(got, err)
	}
	long := strings.Repeat("n", 255)
	for _, want := range []map[string]uint64{{"a": 1, long: 1 << 63}, {"a": 7}, {}} {
		if err := WritePositions(mem, testDir, want); err != nil {
			t.Fatal(err)
		}
		mem = mem.CrashClone(vfs.KeepNone, nil)
		if got, err := ReadPositions(mem, testDir); err != nil || !maps.Equal(got, want) {
			t.Fatalf("got %v %v, want %v", got, err, want)
		}
	}
	f, err := mem.Open(filepath.Join(testDir, positionsFile))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{1}, int64(len(positionsMagic))); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadPositions(mem, testDir); err == nil {
		t.Errorf("a damaged file was read: %v", got)
	}
}

// FuzzPositions: whatever is in the file, reading it ends, and what can be read is written as it was.
func FuzzPositions(f *testing.F) {
	f.Add(appendPositions(nil, map[string]uint64{"a": 1, "bc": 2})[len(positionsMagic)+4:])
	f.Fuzz(func(t *testing.T, entries []byte) {
		b := append([]byte(positionsMagic), 0, 0, 0, 0)
		putCRC(b[len(positionsMagic):], entries)
		positions, err := parsePositions(append(b, entries...))
		if err != nil {
			return
		}
		again, err := parsePositions(appendPositions(nil, positions))
		if err != nil || !maps.Equal(again, positions) {
			t.Errorf("%v became %v, %v", positions, again, err)
		}
	})
}
