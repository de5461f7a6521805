//go:build linux || darwin || freebsd

package vfs

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// IsNoSpace reports whether err means that the disk is full, or that this user's quota is exhausted.
func IsNoSpace(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// isNoHandle recognises errors that IsNoDescriptor does not know itself. There are none here.
func isNoHandle(error) bool { return false }

// syncDir fsyncs a directory. Some file systems, such as network ones, do not support this and return
// EINVAL or ENOTSUP. This is not an error, because nothing more can be done.
func syncDir(dir string) error {
	handle, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	err = handle.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOTSUP) {
		err = nil
	}
	return errors.Join(err, handle.Close())
}

// giveToOwner gives what root has created to the owner of the directory that contains it. Otherwise a
// command that an operator runs as root, such as warren reset-password, would leave files that the
// broker's own user cannot open. Where the file system does not allow it, nothing changes. Root keeps
// the file if it could not open it again. giveToOwner does not follow a symbolic link, so that the owner
// of the directory cannot get other files in this way.
func giveToOwner(name string) {
	if os.Geteuid() != 0 {
		return
	}
	info, err := os.Stat(filepath.Dir(name))
	if err != nil {
		return
	}
	if dir, ok := info.Sys().(*syscall.Stat_t); ok && dir.Uid != 0 && rootOpensAll() {
		_ = os.Lchown(name, int(dir.Uid), int(dir.Gid))
	}
}

// lockFile takes the lock without waiting. Unlike fcntl locks, flock belongs to the open file and not
// to the process, so it also keeps out a second broker in the same process.
func lockFile(file *os.File) error {
	err := retryInterrupted(func() error {
		return withDescriptor(file, func(fd int) error { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) })
	})
	if errors.Is(err, unix.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

func freeBytes(dir string) (uint64, error) {
	var stat unix.Statfs_t
	err := retryInterrupted(func() error { return unix.Statfs(dir, &stat) })
	if err != nil {
		return 0, err
	}
	if int64(stat.Bavail) < 0 || int64(stat.Bsize) < 0 { // FreeBSD: only root may use the rest
		return 0, nil
	}
	return uint64(stat.Bavail) * uint64(stat.Bsize), nil
}

// withDescriptor keeps the file and its descriptor open while call runs.
func withDescriptor(file *os.File, call func(fd int) error) error {
	raw, err := file.SyscallConn()
	if err != nil {
		return err
	}
	var callErr error
	if err := raw.Control(func(fd uintptr) { callErr = call(int(fd)) }); err != nil {
		return os.ErrClosed // Control fails only for a closed file, but with an error of its own
	}
	return callErr
}

// retryInterrupted repeats a call that a signal interrupted before it did anything (EINTR).
func retryInterrupted(call func() error) error {
	for {
		err := call()
		if !errors.Is(err, unix.EINTR) {
			return err
		}
	}
}
