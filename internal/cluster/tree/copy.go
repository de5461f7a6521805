package tree

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// ChunkBytes is the most data in a Chunk.
const ChunkBytes = 1 << 20

// Chunk is a part of a file on its way to another replica.
type Chunk struct {
	File   uint64
	Offset int64
	Zeros  int64  // that many zeros, if there is no Data
	Data   []byte // valid until the next call of Next
}

// Export reads the contents of a tree's files while operations go on. What it reads is at least as
// new as the State that it was made for.
type Export struct {
	of    *Tree
	names []Name
	f     vfs.File // of the first name, nil if it has not been opened
	at    int64
	buf   []byte
}

// Export begins to read the contents of the files in a state of this tree.
func (t *Tree) Export(s State) *Export { return &Export{of: t, names: s.Names} }

// Next returns the next part, and io.EOF at the end.
func (e *Export) Next() (c Chunk, err error) {
	if e.buf == nil {
		e.buf = make([]byte, ChunkBytes)
	}
	for len(e.names) > 0 {
		if e.f == nil {
			e.at = 0
			if e.names[0].File > 0 {
				e.f, err = e.of.OpenRead(e.names[0].File)
			}
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return c, err
			}
			if e.f == nil { // a directory, or a file that has been removed
				e.names, err = e.names[1:], nil
				continue
			}
		}
		n, err := e.f.ReadAt(e.buf, e.at)
		if err != nil && err != io.EOF {
			return c, err
		}
		if n == 0 && e.at > 0 {
			e.f.Close() // read only
			e.f, e.names = nil, e.names[1:]
			continue
		}
		c = Chunk{File: e.names[0].File, Offset: e.at, Data: e.buf[:n]}
		if isZero(c.Data) {
			c.Data, c.Zeros = nil, int64(n)
		}
		if e.at += int64(n); n == 0 {
			e.f.Close()
			e.f, e.names = nil, e.names[1:]
		}
		return c, nil
	}
	if e.of.gone.Load() {
		return c, errGone
	}
	return c, io.EOF
}

// errGone says that files may be missing from an Export because their tree has been removed.
var errGone = errors.New("tree: it has been replaced meanwhile")

// Close ends the export early.
func (e *Export) Close() {
	if e.f != nil {
		e.f.Close() // read only
	}
	e.f, e.names = nil, nil
}

func isZero(b []byte) bool {
	for len(b) >= 8 {
		if b[0]|b[1]|b[2]|b[3]|b[4]|b[5]|b[6]|b[7] != 0 {
			return false
		}
		b = b[8:]
	}
	for _, x := range b {
		if x != 0 {
			return false
		}
	}
	return true
}

// Import writes what another replica exports to a new directory.
type Import struct {
	fs  vfs.FS
	dir string
	id  uint64
	f   vfs.File
}

// NewImport makes the directory.
func NewImport(fsys vfs.FS, dir string) (*Import, error) {
	return &Import{fs: fsys, dir: dir}, fsys.MkdirAll(dir)
}

// Write writes a part. The parts of a file come one after the other.
func (i *Import) Write(c Chunk) (err error) {
	if i.f == nil || i.id != c.File {
		if err = i.finish(); err != nil {
			return err
		}
		if i.f, err = i.fs.Create(ContentsPath(i.dir, c.File)); err != nil {
			return err
		}
		i.id = c.File
	}
	if len(c.Data) == 0 {
		return i.f.Truncate(c.Offset + c.Zeros)
	}
	_, err = i.f.WriteAt(c.Data, c.Offset)
	return err
}

// Copy copies the file at a path, and returns its size.
func (i *Import) Copy(file uint64, path string) (bytes int64, err error) {
	f, err := i.fs.OpenRead(path)
	if err != nil {
		return 0, err
	}
	defer f.Close() // read only
	buf := make([]byte, ChunkBytes)
	for {
		n, err := f.ReadAt(buf, bytes)
		if err != nil && err != io.EOF {
			return bytes, err
		}
		c := Chunk{File: file, Offset: bytes, Data: buf[:n]}
		if isZero(c.Data) {
			c.Data, c.Zeros = nil, int64(n)
		}
		if n > 0 || bytes == 0 {
			if err := i.Write(c); err != nil {
				return bytes, err
			}
		}
		if bytes += int64(n); n < len(buf) {
			return bytes, nil
		}
	}
}

// finish makes the current file durable.
func (i *Import) finish() error {
	if i.f == nil {
		return nil
	}
	err := errors.Join(i.f.Sync(), i.f.Close())
	i.f = nil
	return err
}

// Finish makes everything durable.
func (i *Import) Finish() error {
	if err := i.finish(); err != nil {
		return err
	}
	return errors.Join(i.fs.SyncDir(i.dir), i.fs.SyncDir(filepath.Dir(i.dir)))
}

// Abandon ends an import whose directory is not needed.
func (i *Import) Abandon() {
	if i.f != nil {
		i.f.Close() // an error loses nothing
		i.f = nil
	}
	RemoveAll(i.fs, i.dir)
}

// RemoveAll removes a directory with contents. What cannot be removed is left to the next start.
func RemoveAll(fsys vfs.FS, dir string) {
	names, err := fsys.List(dir)
	if err != nil {
		return
	}
	for _, name := range names {
		_ = fsys.Remove(filepath.Join(dir, name))
	}
	_ = fsys.Remove(dir)
}
