//go:build !linux

package vfs

import "os"

// beginWriting does nothing, because only Linux has such a call.
func beginWriting(*os.File, int64, int64) error { return nil }
