// Package scratch moves chunks of memory to files that are useless after the end of the process. The
// files are never synced, and the next start removes them.
//
// Invariants:
//   - A Copy is freed once, and not read after that.
//   - What is read is what was written, or Read returns an error.
//
// Package store uses it for messages that are in no log.
package scratch
