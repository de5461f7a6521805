// Package suggest writes commands that a user may paste into a shell. Such a command names its broker and virtual host,
// so it cannot reach a namesake elsewhere. It contains no password. A name in it stays one argument, whatever it
// contains, and is never taken for a flag.
//
// Any goroutine may call it.
package suggest
