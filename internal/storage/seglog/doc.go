// Package seglog is a segmented write-ahead log. Many goroutines append records at its end,
// and one committer at a time makes them durable in groups. The log treats records as
// bytes; their meaning is up to the caller.
//
// Invariants:
//   - A record is durable once the durable position (an LSN, the number of a record)
//     has passed it: an fsync that began after the record was written has returned
//     without an error.
//   - A failed sync is final, and so is a failed write unless the reserve makes room
//     for it. The durable position does not move any more, and every later wait gets
//     the error.
//   - A sector (4 KiB) that has been synced is never written again, except by a start on
//     a full disk, which writes the same bytes.
//   - Reserve never blocks on the disk or on the committer, so it may be called with
//     locks held. Those who append a lot call WaitRoom before they take locks.
//   - Recovery returns every record below the highest durable position that the disk
//     names, or reports that the log is damaged. It never skips a record silently.
//
// Files in the directory: log-<number>, spare-<number>, MANIFEST, RESERVE, LOCK.
// docs/internals/format/log.md describes their contents. The constants in format.go are part of that
// format.
package seglog
