package backup

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/streamlog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// incomplete is a file system on which the MANIFEST of one directory has another name until finish. No broker
// starts without a MANIFEST. So if a restore is interrupted, nobody takes the directory for a restored one.
// The file with the other name is made first, and so tells the next restore that it may remove the rest.
type incomplete struct {
	vfs.FS
	dir  string
	over bool
	lock io.Closer
}

const (
	unfinishedManifest = "MANIFEST.restoring"
	// restoreLock keeps a second restore from taking the files of a running one for left over.
	restoreLock = "RESTORING"
)

// leftOver returns the files that an interrupted restore has left in a directory. The error is
// store.ErrNotEmpty if there is anything else.
func leftOver(target vfs.FS, dir string) ([]string, error) {
	names, err := target.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	begun := slices.Contains(names, unfinishedManifest)
	// LOCK is from a broker that has tried to start there.
	names = slices.DeleteFunc(names, func(n string) bool { return n == restoreLock || begun && (n == unfinishedManifest || n == "LOCK") })
	for _, name := range names {
		ours := name == "streams" || slices.ContainsFunc([]string{"log-", "blob-", "ckpt-", "pages-", "MANIFEST."}, func(p string) bool { return strings.HasPrefix(name, p) })
		if !begun || !ours {
			return nil, fmt.Errorf("%s: %w", dir, store.ErrNotEmpty)
		}
	}
	return names, nil
}

// begin makes a directory that is empty, except for the signs of a restore. The caller calls unlock.
func begin(target vfs.FS, dir string) (*incomplete, error) {
	if err := target.MkdirAll(dir); err != nil {
		return nil, err
	}
	lock, err := target.Lock(filepath.Join(dir, restoreLock))
	if errors.Is(err, vfs.ErrLocked) {
		return nil, fmt.Errorf("another restore to %s is running", dir)
	} else if err != nil {
		return nil, err
	}
	i := &incomplete{FS: target, dir: dir, lock: lock}
	if err := i.empty(); err != nil {
		i.unlock()
		return nil, err
	}
	return i, nil
}

func (i *incomplete) empty() error {
	names, err := leftOver(i.FS, i.dir)
	if err != nil {
		return err
	}
	streams, _ := i.FS.List(filepath.Join(i.dir, "streams")) // there may be none
	for _, name := range streams {
		err = errors.Join(err, streamlog.Remove(i.FS, filepath.Join(i.dir, "streams", name)))
	}
	for _, name := range names {
		err = errors.Join(err, i.FS.Remove(filepath.Join(i.dir, name)))
	}
	if err != nil {
		return err
	}
	f, err := i.FS.Create(filepath.Join(i.dir, unfinishedManifest))
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), i.FS.SyncDir(i.dir))
}

// unlock ignores errors, because the file means nothing once it is not locked.
func (i *incomplete) unlock() {
	_ = i.lock.Close()
	_ = i.FS.Remove(filepath.Join(i.dir, restoreLock))
}

// name returns the present name of a file.
func (i *incomplete) name(name string) string {
	if !i.over && name == filepath.Join(i.dir, "MANIFEST") {
		return filepath.Join(i.dir, unfinishedManifest)
	}
	return name
}

// finish gives the MANIFEST its name.
func (i *incomplete) finish() error {
	manifest := filepath.Join(i.dir, "MANIFEST")
	err := i.FS.Rename(i.name(manifest), manifest)
	i.over = err == nil
	return errors.Join(err, i.FS.SyncDir(i.dir))
}

// Create implements vfs.FS, as do the methods below.
func (i *incomplete) Create(name string) (vfs.File, error)   { return i.FS.Create(i.name(name)) }
func (i *incomplete) Open(name string) (vfs.File, error)     { return i.FS.Open(i.name(name)) }
func (i *incomplete) OpenRead(name string) (vfs.File, error) { return i.FS.OpenRead(i.name(name)) }
func (i *incomplete) Remove(name string) error               { return i.FS.Remove(i.name(name)) }
func (i *incomplete) Stat(name string) (int64, error)        { return i.FS.Stat(i.name(name)) }
func (i *incomplete) Rename(oldName, newName string) error {
	return i.FS.Rename(i.name(oldName), i.name(newName))
}
