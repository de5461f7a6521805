package scratch

import (
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Prefix is how the names of scratch files begin.
const Prefix = "scratch-"

const (
	// fileBytes is the size of a scratch file. A larger chunk gets a file of its own. A file stays open
	// while it holds anything, so there should be few files: whenever there are moreFiles more, the next
	// ones are twice as large, up to 16 GiB.
	fileBytes = 256 << 20
	moreFiles = 4
	// unitBytes is the unit in which a file allocates space.
	unitBytes = 256 << 10
)

// Files keeps chunks of memory in scratch files. New returns one. It is safe for concurrent use.
type Files struct {
	fs  vfs.FS
	dir string

	mu     sync.Mutex
	files  []*file
	number int // number of the newest file

	using  sync.RWMutex // read-locked while a file is made, written or read
	closed bool         // guarded by using
}

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errClosed  = errors.New("the scratch files are closed")
)

// file is one scratch file. It is closed only when nothing in it is in use, so nobody can be
// reading or writing it.
type file struct {
	name  string
	h     vfs.File
	taken []bool // which units are taken
	live  int    // number of units taken
}

// Copy is a chunk in a scratch file. It stays there until Free.
type Copy struct {
	file  *file // nil if the chunk has not been written
	unit  int
	units int
	bytes int // bytes of the chunk that were in use
	crc   uint32
}

// Exists reports whether there is a copy. The zero Copy is none.
func (c Copy) Exists() bool { return c.file != nil }

// New returns scratch files in a directory. There are none before the first Write.
func New(fsys vfs.FS, dir string) *Files { return &Files{fs: fsys, dir: dir} }

// Remove removes the scratch files that an earlier process has left in a directory.
func Remove(fsys vfs.FS, dir string) {
	names, err := fsys.List(dir)
	if err != nil {
		return // the next start tries again
	}
	for _, name := range names {
		if strings.HasPrefix(name, Prefix) {
			fsys.Remove(filepath.Join(dir, name)) // if the file stays, it is overwritten, or the next start tries again
		}
	}
}

// Write copies a chunk's contents to a free place. It blocks on the disk.
func (s *Files) Write(content []byte) (Copy, error) {
	s.using.RLock()
	defer s.using.RUnlock()
	if s.closed {
		return Copy{}, errClosed
	}
	units := (len(content) + unitBytes - 1) / unitBytes
	c, ok := s.take(units)
	if !ok {
		var err error
		if c, err = s.newFile(units); err != nil {
			return Copy{}, err
		}
	}
	if _, err := c.file.h.WriteAt(content, int64(c.unit)*unitBytes); err != nil {
		s.Free(c)
		return Copy{}, fmt.Errorf("write %s: %w", c.file.name, err)
	}
	c.bytes, c.crc = len(content), crc32.Checksum(content, castagnoli)
	return c, nil
}

// Read reads a chunk's contents into buf and verifies them. It blocks on the disk.
func (s *Files) Read(c Copy, buf []byte) error {
	s.using.RLock()
	defer s.using.RUnlock()
	if s.closed {
		return errClosed
	}
	if n, err := c.file.h.ReadAt(buf[:c.bytes], int64(c.unit)*unitBytes); n < c.bytes {
		return fmt.Errorf("read %s: %w", c.file.name, err)
	}
	if crc32.Checksum(buf[:c.bytes], castagnoli) != c.crc {
		return fmt.Errorf("read %s at %d: wrong checksum", c.file.name, int64(c.unit)*unitBytes)
	}
	return nil
}

// take allocates space in the existing files. ok is false if there is not enough.
func (s *Files) take(units int) (c Copy, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range s.files {
		if len(f.taken)-f.live < units {
			continue
		}
		for i, run := 0, 0; i < len(f.taken); i++ {
			if run++; f.taken[i] {
				run = 0
			}
			if run == units {
				return f.take(i+1-units, units), true
			}
		}
	}
	return c, false
}

func (f *file) take(unit, units int) Copy {
	for i := range units {
		f.taken[unit+i] = true
	}
	f.live += units
	return Copy{file: f, unit: unit, units: units}
}

func (s *Files) newFile(units int) (Copy, error) {
	s.mu.Lock()
	s.number++
	size := int64(fileBytes) << min(len(s.files)/moreFiles, 6)
	f := &file{name: Prefix + strconv.Itoa(s.number), taken: make([]bool, max(units, int(size/unitBytes)))}
	s.mu.Unlock()
	h, err := s.fs.Create(filepath.Join(s.dir, f.name))
	if err != nil {
		return Copy{}, fmt.Errorf("make %s: %w", f.name, err)
	}
	f.h = h
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files = append(s.files, f)
	return f.take(0, units), nil
}

// Free gives back the space of a copy. It does not access the disk.
func (s *Files) Free(c Copy) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range c.units {
		c.file.taken[c.unit+i] = false
	}
	c.file.live -= c.units
}

// Tidy removes empty files.
func (s *Files) Tidy() {
	var empty []*file
	s.mu.Lock()
	s.files = slices.DeleteFunc(s.files, func(f *file) bool {
		if f.live == 0 {
			empty = append(empty, f)
		}
		return f.live == 0
	})
	s.mu.Unlock()
	for _, f := range empty {
		f.h.Close() // nobody needs its contents
		s.fs.Remove(filepath.Join(s.dir, f.name))
	}
}

// Close ends all reading and writing. It also removes the files if remove is set. When a test simulates
// a crash, remove must be false, because the directory may already belong to another process.
func (s *Files) Close(remove bool) {
	s.using.Lock()
	defer s.using.Unlock()
	if s.closed {
		return
	}
	s.closed = true
	s.mu.Lock()
	files := s.files
	s.files = nil
	s.mu.Unlock()
	for _, f := range files {
		f.h.Close()
		if remove {
			s.fs.Remove(filepath.Join(s.dir, f.name)) // if it stays, the next start removes it
		}
	}
}
