//go:build !linux

package local

import "net"

// peerIs relies on the permissions of the folder, which have been checked.
func peerIs(*net.UnixConn, ...int) bool { return true }
