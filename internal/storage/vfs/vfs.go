package vfs

import (
	"errors"
	"io"
)

// ErrLocked says that another process, or another call of Lock in this process, holds the lock.
var ErrLocked = errors.New("the lock is held by another process")

// FS is a file system. Names are plain paths, joined by the caller with path/filepath.
type FS interface {
	// Create opens a file for reading and writing. It creates the file if it does not exist, and
	// truncates it otherwise. The directory must exist.
	Create(name string) (File, error)
	// Open opens an existing file for reading and writing.
	Open(name string) (File, error)
	// OpenRead opens an existing file for reading only. Operations that would change the file fail.
	OpenRead(name string) (File, error)
	// Remove removes a file or an empty directory.
	Remove(name string) error
	// Rename moves a file. It replaces a file that already has the new name.
	Rename(oldName, newName string) error
	// MkdirAll creates a directory and its missing parents. To make a new directory durable, call
	// SyncDir for its parent.
	MkdirAll(dir string) error
	// List returns the names in dir, without the directory, sorted by bytes.
	List(dir string) ([]string, error)
	// Stat returns the size of a file in bytes, and 0 for a directory.
	Stat(name string) (sizeBytes int64, err error)
	// SyncDir makes the names in dir durable. On Windows, where NTFS keeps names in a journal and has
	// no such call, it only checks that the directory exists.
	SyncDir(dir string) error
	// Lock takes an exclusive advisory lock on the file with this name, and creates the file if it is
	// missing. It never waits: if the lock is held, it returns ErrLocked. The lock ends when the
	// returned Closer is closed or when the process ends in any way. The file stays.
	Lock(name string) (io.Closer, error)
	// Free returns the number of bytes that an unprivileged process can still write below dir.
	Free(dir string) (freeBytes uint64, err error)
}

// File is an open file. There is no file position: every read and write names its offset.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	// Truncate sets the size. If the file grows, the new part reads as zeros and has no disk space yet.
	Truncate(sizeBytes int64) error
	// ZeroFill extends the file to sizeBytes with zeros in written sectors. So later writes there
	// change no metadata and cannot run out of space. Existing contents stay, and a file that is
	// already long enough is not changed. ZeroFill does not sync. After an error, the file may have any
	// size in between.
	ZeroFill(sizeBytes int64) error
	// Sync makes the content, the size and all metadata durable (fsync; F_FULLFSYNC on macOS;
	// FlushFileBuffers on Windows).
	Sync() error
	// Datasync makes the content and the size durable, but not necessarily the times (fdatasync on
	// Linux, the same as Sync elsewhere).
	Datasync() error
	// Direct says whether writes of whole sectors from aligned memory should bypass the system's cache.
	// It is only a hint and changes none of the guarantees. If it is not possible, and for all other
	// writes, everything works as usual. It is meant for files whose sectors have been written. It must
	// not run at the same time as WriteAt, and while it is on, only one goroutine at a time may write.
	Direct(on bool)
	// Size returns the current size in bytes.
	Size() (int64, error)
}
