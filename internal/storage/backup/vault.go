package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Vault stores the objects of a repository. Their names have the form folder/name. An object does not
// change once it is stored.
type Vault interface {
	// Lock keeps other writers out until Close. It returns vfs.ErrLocked if there is one, and does
	// nothing if the vault has the lock already. Put and Remove need it.
	Lock(ctx context.Context) error
	// Put stores the size bytes of r. When it returns without an error, the object is durable.
	// After an error, it is complete or does not exist.
	Put(ctx context.Context, name string, r io.ReadSeeker, size int64) error
	// Get returns the contents of an object, from the beginning. The error is fs.ErrNotExist if there
	// is none.
	Get(ctx context.Context, name string) (io.ReadCloser, error)
	// List returns the objects of a folder with their sizes in bytes.
	List(ctx context.Context, folder string) (map[string]int64, error)
	// Remove removes an object. It does not come back after a crash.
	Remove(ctx context.Context, name string) error
	// Close ends the use of the vault.
	Close() error
	// String returns the vault's address for messages.
	String() string
}

// directory is a Vault on a file system.
type directory struct {
	fs   vfs.FS
	dir  string
	lock io.Closer // nil if it is only read
}

func (d *directory) String() string { return d.dir }

func (d *directory) path(name string) string { return filepath.Join(d.dir, filepath.FromSlash(name)) }

// unfinished ends the names of files that are being written.
const unfinished = ".new"

// Lock implements Vault. Open has taken the lock.
func (d *directory) Lock(context.Context) error {
	if d.lock == nil {
		return fmt.Errorf("%s was opened only for reading", d.dir)
	}
	return nil
}

// Put implements Vault.
func (d *directory) Put(ctx context.Context, name string, r io.ReadSeeker, _ int64) error {
	path := d.path(name)
	if err := writeFile(ctx, d.fs, path+unfinished, r); err != nil {
		return err
	}
	return errors.Join(d.fs.Rename(path+unfinished, path), d.fs.SyncDir(filepath.Dir(path)))
}

// Get implements Vault.
func (d *directory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	f, err := d.fs.OpenRead(d.path(name))
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err != nil {
		f.Close() // read only
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(f, 0, size), f}, nil
}

// List implements Vault.
func (d *directory) List(_ context.Context, folder string) (map[string]int64, error) {
	names, err := d.fs.List(d.path(folder))
	if err != nil {
		return nil, err
	}
	all := map[string]int64{}
	for _, name := range names {
		if strings.HasSuffix(name, unfinished) && d.lock != nil {
			err = d.fs.Remove(d.path(folder + "/" + name)) // left by a backup that was interrupted
		} else if !strings.HasSuffix(name, unfinished) {
			all[name], err = d.fs.Stat(d.path(folder + "/" + name))
		}
		if errors.Is(err, fs.ErrNotExist) { // a writer has just removed it
			delete(all, name)
		} else if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// Remove implements Vault.
func (d *directory) Remove(_ context.Context, name string) error {
	path := d.path(name)
	return errors.Join(d.fs.Remove(path), d.fs.SyncDir(filepath.Dir(path)))
}

// Close implements Vault.
func (d *directory) Close() error {
	if d.lock == nil {
		return nil
	}
	return d.lock.Close()
}

// writeFile writes a file and syncs it.
func writeFile(ctx context.Context, fsys vfs.FS, name string, from io.Reader) error {
	f, err := fsys.Create(name)
	if err != nil {
		return err
	}
	w := io.NewOffsetWriter(f, 0)
	for err == nil {
		if _, err = io.CopyN(w, from, pieceBytes); err == nil {
			err = ctx.Err()
		}
	}
	if err == io.EOF { // not errors.Is: the error of a cut connection may wrap it
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// pieceBytes is how much is copied between two looks at whether the work was cancelled.
const pieceBytes = 1 << 20
