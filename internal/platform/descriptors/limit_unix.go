//go:build linux || darwin || freebsd

package descriptors

import (
	"math"
	"syscall"
)

// limit returns how many descriptors this process may have open, or 0 if there is no
// limit.
func limit() int {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return 0
	}
	if n := uint64(r.Cur); n <= math.MaxInt32 {
		return int(n)
	}
	return 0
}
