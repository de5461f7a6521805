//go:build !unix

package local

import "io/fs"

// Owner returns a number that no user has, so that no folder is trusted.
func Owner(fs.FileInfo) int { return -2 }
