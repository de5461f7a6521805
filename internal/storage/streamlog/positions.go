package streamlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// The file "positions" says how far the named consumers of a stream have read. It is written anew each time.

const (
	positionsFile  = "positions"
	positionsMagic = "warren positions 1\n"
	// maxPositionsBytes bounds what is read: more than 65,535 names of 255 bytes.
	maxPositionsBytes = 32 << 20
)

// ReadPositions returns the offsets at which the named consumers of a stream go on. There may be none.
func ReadPositions(fsys vfs.FS, dir string) (map[string]uint64, error) {
	f, err := fsys.OpenRead(filepath.Join(dir, positionsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close() // read only
	size, err := f.Size()
	if err != nil || size > maxPositionsBytes {
		return nil, errors.Join(err, fmt.Errorf("%s has %d bytes", positionsFile, size))
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil && size > 0 {
		return nil, err
	}
	return parsePositions(b)
}

var errPositions = errors.New("the file with the positions of consumers is damaged")

func parsePositions(b []byte) (map[string]uint64, error) {
	n := len(positionsMagic)
	if len(b) < n+4 || string(b[:n]) != positionsMagic || binary.LittleEndian.Uint32(b[n:]) != crc32.Checksum(b[n+4:], castagnoli) {
		return nil, errPositions
	}
	positions := make(map[string]uint64)
	for b = b[n+4:]; len(b) > 0; {
		if len(b) < 9 || len(b) < 9+int(b[8]) {
			return nil, errPositions
		}
		end := 9 + int(b[8])
		positions[string(b[9:end])] = binary.LittleEndian.Uint64(b)
		b = b[end:]
	}
	return positions, nil
}

// appendPositions writes the file's contents. Names have at most 255 bytes.
func appendPositions(b []byte, positions map[string]uint64) []byte {
	b = append(append(b, positionsMagic...), 0, 0, 0, 0)
	sum := len(b)
	for _, name := range slices.Sorted(maps.Keys(positions)) {
		b = binary.LittleEndian.AppendUint64(b, positions[name])
		b = append(append(b, byte(len(name))), name...)
	}
	binary.LittleEndian.PutUint32(b[sum-4:], crc32.Checksum(b[sum:], castagnoli))
	return b
}

// WritePositions replaces what ReadPositions returns. After a crash, either all of it is there or all that was there
// before. Only one goroutine at a time may call it for a stream.
func WritePositions(fsys vfs.FS, dir string, positions map[string]uint64) error {
	if err := makeDir(fsys, dir); err != nil {
		return err
	}
	name := filepath.Join(dir, positionsFile)
	if err := vfs.WriteFile(fsys, name+".new", appendPositions(nil, positions)); err != nil {
		return err
	}
	return errors.Join(fsys.Rename(name+".new", name), fsys.SyncDir(dir))
}

// makeDir makes the folder of a stream, so that it survives a power loss.
func makeDir(fsys vfs.FS, dir string) error {
	if err := fsys.MkdirAll(dir); err != nil {
		return err
	}
	parent := filepath.Dir(dir)
	return errors.Join(fsys.SyncDir(filepath.Dir(parent)), fsys.SyncDir(parent))
}
