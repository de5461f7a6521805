package vfs

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

func beginWriting(file *os.File, offset, bytes int64) error {
	err := retryInterrupted(func() error {
		return withDescriptor(file, func(fd int) error { return unix.SyncFileRange(fd, offset, bytes, unix.SYNC_FILE_RANGE_WRITE) })
	})
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) || errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ESPIPE) || errors.Is(err, unix.EOPNOTSUPP) {
		return nil // this file system or sandbox does not know the call
	}
	return err
}
