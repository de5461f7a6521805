//go:build unix

package local

import (
	"io/fs"
	"syscall"
)

// Owner returns the user to whom a file belongs.
func Owner(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Uid) }
