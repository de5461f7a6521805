// Package vfs is the interface between the storage engine and the file system. It has the few
// operations that a log-structured store needs, and defines what each of them guarantees about
// durability.
//
// Implementations and wrappers:
//   - [OS]: the real file system (Linux, macOS, FreeBSD, Windows).
//   - [MemFS]: memory, strict about durability. [MemFS.CrashClone] returns the state after a power
//     loss at this moment, [MemFS.Clone] the state after the process was killed.
//   - [Fault]: wraps any FS. It makes chosen operations fail, write only a part or take longer, and
//     can simulate a full disk.
//   - [Trace]: wraps any FS. It records every operation as a line of text for golden files.
//
// All of them pass the conformance suite in vfstest.
//
// Invariants that every implementation keeps and every caller may rely on:
//   - Written bytes are visible to readers of the same FS at once, and survive the death of the
//     process. They survive a power loss only after Sync or Datasync of that file has returned nil.
//   - A name that Create, Rename, Remove or MkdirAll has created, moved or removed survives a power
//     loss in this state only after SyncDir of its directory has returned nil. Syncing the file is
//     not enough for the name, and syncing the directory is not enough for the file's bytes.
//   - Rename replaces an existing file atomically, before and after a power loss.
//   - After an error from Sync or Datasync, the unsynced bytes may be lost for good, even though
//     reads still return them and a second Sync may report success. Never repeat a failed sync.
//   - A missing file or directory is fs.ErrNotExist, a closed file os.ErrClosed, and a held lock
//     [ErrLocked] (all with errors.Is). [IsNoSpace] recognises a full disk.
//
// Portable callers close a file before they rename or remove it, because Windows refuses otherwise. Any
// goroutine may read, write and sync, and call all FS methods. Close must not run at the same time as
// another call on the same File.
package vfs
