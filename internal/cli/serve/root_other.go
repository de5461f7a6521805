//go:build !linux

package serve

import "io"

// LeaveRoot does nothing: the container image is for Linux.
func LeaveRoot(io.Writer) error { return nil }
