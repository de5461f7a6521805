// Package inspect reads a whole data directory while no broker uses it: the log and everything that
// the log names (store.Inspect), and the files of streams.
//
// A stream's messages are in its files, in the log, or in both. The log alone would show too few
// messages, and miss bodies that it no longer needs.
//
// Only one goroutine may use an Inspection.
package inspect
