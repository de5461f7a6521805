package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Upgrade gives a directory the newest format that this program writes. It returns the formats
// before and after. Versions that do not know the new format refuse the directory from then
// on. It returns vfs.ErrLocked if a broker is using the directory, and fs.ErrNotExist if there
// is no log in it.
func Upgrade(fsys vfs.FS, dir string) (from, to int, err error) {
	from, err = upgrade(fsys, dir, newestFormat)
	return from, newestFormat, err
}

func upgrade(fsys vfs.FS, dir string, to int) (from int, err error) {
	if _, err := fsys.Stat(filepath.Join(dir, manifestName)); err != nil {
		return 0, err // taking the lock would leave a file in a directory that holds no log
	}
	lock, err := fsys.Lock(filepath.Join(dir, lockName))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	m, err := readManifest(fsys, dir)
	if err == nil && m == nil {
		err = fmt.Errorf("%s: %w", filepath.Join(dir, manifestName), fs.ErrNotExist)
	}
	if err != nil {
		return 0, err
	}
	if from = m.format; from >= to {
		return from, nil
	}
	m.format = to
	return from, writeManifest(fsys, dir, m)
}
