package streamlog

import (
	"errors"
	"hash/crc32"
	"path/filepath"
	"testing"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// FuzzOpen: whatever stands in a segment, opening and reading it ends, without a panic.
func FuzzOpen(f *testing.F) {
	c := chunkOf(0, 3, "de")
	f.Add(append(append([]byte(segmentMagic), c.appendHeader(nil)...), c.data...), uint16(20), []byte{1})
	f.Add([]byte(segmentMagic), uint16(0), []byte{})
	f.Fuzz(func(t *testing.T, segment []byte, at uint16, over []byte) {
		if int(at) < len(segment) {
			copy(segment[at:], over)
		}
		if from := len(segmentMagic); len(segment) >= from+chunkHeaderBytes { // else nothing gets past the checksums
			h := segment[from:]
			putCRC(h[8:], h[chunkHeaderBytes:])
			putCRC(h[4:], h[8:chunkHeaderBytes])
		}
		mem := vfs.NewMem()
		if err := mem.MkdirAll(testDir); err != nil {
			t.Fatal(err)
		}
		file, err := mem.Create(filepath.Join(testDir, segmentName(0)))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := file.WriteAt(segment, 0); err != nil {
			t.Fatal(err)
		}
		l, err := Open(Config{FS: mem, Dir: testDir})
		if err != nil {
			return
		}
		for from := l.First(); ; {
			c, next, err := l.Read(from, nil)
			if err != nil && !errors.Is(err, ErrDamaged) {
				t.Fatal(err)
			}
			if c == nil && err == nil {
				break
			}
			if next <= from {
				t.Fatalf("reading from %d goes on from %d", from, next)
			}
			for o := from; c != nil && c.Has(o); o++ {
				c.Message(o)
			}
			from = next
		}
	})
}

func putCRC(to, of []byte) {
	sum := crc32.Checksum(of, castagnoli)
	to[0], to[1], to[2], to[3] = byte(sum), byte(sum>>8), byte(sum>>16), byte(sum>>24)
}
