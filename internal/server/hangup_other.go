//go:build !linux

package server

import (
	"syscall"
	"time"
)

// watchSocket cannot detect a hang-up on these systems: see watchHangUp.
func watchSocket(syscall.Conn, time.Duration) (gone func() bool, stop func()) {
	return func() bool { return false }, func() {}
}

// socketHasUnread cannot tell on these systems: see hasUnread.
func socketHasUnread(syscall.Conn) bool { return false }
