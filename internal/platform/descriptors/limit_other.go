//go:build !(linux || darwin || freebsd)

package descriptors

// limit returns 0, because here only memory limits the number of handles.
func limit() int { return 0 }
