//go:build darwin || freebsd

package vfs

// rootOpensAll is always true here: root has all rights.
func rootOpensAll() bool { return true }
