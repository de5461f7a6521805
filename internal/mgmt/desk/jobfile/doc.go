// Package jobfile reads and writes the file JOBS, in which the jobs of package desk survive
// a restart. The file is in the broker's data directory, or in a directory of "warren ui".
// docs/internals/format/store.md describes it.
//
// The file is replaced as a whole, so a crash leaves either the old one or the new one. It
// holds no messages: whoever cannot read it goes on without it.
//
// Any goroutine may call Read. Only one at a time may call Write for the same file.
package jobfile
