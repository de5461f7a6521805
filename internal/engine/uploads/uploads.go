// Package uploads writes large message bodies to files of their own while they arrive.
//
// Large bodies do not go through memory and the log. The publisher's reader writes them to a blob
// as their frames arrive, and syncs the blob before it appends the record that names it. The writer
// of a consumer's connection streams the body from the blob. The record has the message without its
// body, so moving a message means copying only a few hundred bytes.
//
// A transient message needs such a record too, because only a record can name a blob. But that
// record names no queue that has the message after a restart, so the next start deletes the blob.
package uploads

import (
	"cmp"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

const (
	// LargeBytes is the body size from which a persistent message goes to a blob. For a transient
	// message the size is TransientTimes as large, because a blob is slower than memory.
	LargeBytes     = 256 << 10
	TransientTimes = 4
	// Most bounds the number of blobs that are being written, because each is an open file. Further
	// bodies gather in memory, as smaller ones do.
	Most = 256
)

// Uploads are the bodies that an engine is writing to files. The zero value takes none. It is safe for
// concurrent use after Open.
type Uploads struct {
	log    store.Log
	budget *memory.Budget
	large  uint64 // 0 without a data directory
	most   int64
	now    atomic.Int64
}

// Open makes it take bodies. largeBytes and most replace LargeBytes and Most unless they are 0.
func (u *Uploads) Open(log store.Log, budget *memory.Budget, largeBytes uint64, most int) {
	u.log, u.budget = log, budget
	u.large, u.most = cmp.Or(largeBytes, LargeBytes), int64(cmp.Or(most, Most))
}

// Now returns how many bodies are being written.
func (u *Uploads) Now() int64 { return u.now.Load() }

// May reports whether a body is large enough for Begin, if its message is persistent.
func (u *Uploads) May(bodyBytes uint64) bool { return bodyBytes >= u.large && u.large > 0 }

// Begin begins to write a body of this size. It returns nil if the body has to go to memory. The caller has to
// call Upload.End.
func (u *Uploads) Begin(bodyBytes uint64, persistent bool) *Upload {
	if !u.May(bodyBytes) || !persistent && bodyBytes < u.large*TransientTimes {
		return nil
	}
	if u.now.Add(1) > u.most {
		u.now.Add(-1)
		return nil
	}
	up := &Upload{of: u}
	up.file, up.err = u.log.BeginBlob(int64(bodyBytes))
	if vfs.IsNoDescriptor(up.err) {
		u.now.Add(-1)
		return nil
	}
	u.budget.Uploads.Add(memory.UploadTakesBytes)
	return up
}

// Upload is a body on its way to a blob. Only one goroutine may use it, and it must not hold locks, because
// every call may block on the disk.
type Upload struct {
	of   *Uploads
	file *store.Upload // nil if the file could not be made
	blob *store.Blob   // set once the body is complete
	err  error         // the first error; the rest of the body is dropped
}

// Write takes a part of the body. Finish reports errors.
func (up *Upload) Write(b []byte) {
	if up.err == nil {
		up.err = up.file.Write(b)
	}
}

// Finish completes the blob, and syncs it if durable is set. The blob is retained until End.
func (up *Upload) Finish(durable bool) (*store.Blob, error) {
	if up.err == nil {
		up.blob, up.err = up.file.Finish(durable)
	}
	return up.blob, up.err
}

// End ends the upload, whether it has succeeded or not.
func (up *Upload) End() {
	up.of.now.Add(-1)
	up.of.budget.Uploads.Add(-memory.UploadTakesBytes)
	if up.blob != nil {
		up.blob.Release()
	} else if up.file != nil {
		up.file.Abort()
	}
}
