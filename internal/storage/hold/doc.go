// Package hold keeps the files of a data directory in place while a backup copies them.
//
// The broker continues to write, but no file may be removed or reused before it is copied. So the
// broker's janitor holds the lock HOLD while it removes files, and a backup holds it while it copies
// them.
//
// A starting broker does not wait for a backup. It removes left-over files as usual, including the
// backup's marker, which looks like a left-over checkpoint. The backup notices that the marker is
// missing, and must begin again.
//
// Any goroutine may call Try. Only one goroutine may use a Held.
package hold
