package vfs

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// isNotDirect reports whether a write with O_DIRECT failed because the file does not support it (see
// open(2)). Some file systems report this only when written to.
func isNotDirect(err error) bool {
	return errors.Is(err, unix.EINVAL) || errors.Is(err, unix.EOPNOTSUPP)
}

func openDirect(name string) (*os.File, error) {
	return os.OpenFile(name, os.O_WRONLY|unix.O_DIRECT, osFileMode)
}
