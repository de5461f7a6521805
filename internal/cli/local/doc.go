// Package local is the socket through which "warren ctl" reaches a broker on the same machine without a password.
//
// Whoever can open the socket may do everything, and a client tells it passwords. So both sides use only a folder that
// belongs to a user whom they trust and is closed to all others, and on Linux each asks the kernel who is at the other end.
// Windows has no such socket.
//
// Everything here may be called from any goroutine.
package local
