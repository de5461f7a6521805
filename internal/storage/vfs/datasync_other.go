//go:build !linux

package vfs

import "os"

// datasync is a full sync here, because macOS and Windows have nothing weaker that reaches the disk. On
// macOS, os.File.Sync uses F_FULLFSYNC, because fsync stops at the drive's cache. On Windows, it uses
// FlushFileBuffers.
func datasync(file *os.File) error { return file.Sync() }
