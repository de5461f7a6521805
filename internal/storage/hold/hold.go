package hold

import (
	"errors"
	"io"
	"path/filepath"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

const (
	holdName = "HOLD"
	// markerName looks like the name of a checkpoint that no manifest names.
	markerName = "ckpt-backup"
)

// Try gets the right to remove files from a directory, until release is called. ok is false while a
// backup reads the directory.
func Try(fsys vfs.FS, dir string) (release func(), ok bool) {
	lock, err := fsys.Lock(filepath.Join(dir, holdName))
	switch {
	case errors.Is(err, vfs.ErrLocked), vfs.IsNoDescriptor(err):
		return nil, false
	case err != nil:
		return func() {}, true // a disk that is too full for the lock file needs to get rid of files
	}
	return func() { lock.Close() }, true
}

// Held is a directory from which no file is removed.
type Held struct {
	fs   vfs.FS
	dir  string
	lock io.Closer
}

// Hold keeps the files of a directory in place. It returns vfs.ErrLocked if the broker is just removing
// files, or if another backup is running.
func Hold(fsys vfs.FS, dir string) (*Held, error) {
	lock, err := fsys.Lock(filepath.Join(dir, holdName))
	if err != nil {
		return nil, err
	}
	h := &Held{fs: fsys, dir: dir, lock: lock}
	marker, err := fsys.Create(filepath.Join(dir, markerName))
	if err != nil {
		lock.Close()
		return nil, err
	}
	return h, marker.Close()
}

// Whole reports whether no broker has been started in the directory since Hold.
func (h *Held) Whole() bool {
	_, err := h.fs.Stat(filepath.Join(h.dir, markerName))
	return err == nil
}

// Release allows files to be removed again.
func (h *Held) Release() error {
	err := h.fs.Remove(filepath.Join(h.dir, markerName))
	if !h.Whole() {
		err = nil // the marker is gone, whoever has removed it
	}
	return errors.Join(err, h.lock.Close())
}
