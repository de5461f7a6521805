//go:build !unix

package nowait

import "syscall"

// socketWriter returns nil, because on these systems writing to a socket is not a call
// that returns at once.
func socketWriter(syscall.Conn) func([]byte) (int, error) { return nil }

// socketReader returns nil for the same reason.
func socketReader(syscall.Conn) func([]byte) (int, error) { return nil }
