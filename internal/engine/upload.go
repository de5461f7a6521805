package engine

import (
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Large bodies do not go through memory and the log. The publisher's reader writes them to a blob
// as their frames arrive, and syncs the blob before it appends the record that names it. The writer
// of a consumer's connection streams the body from the blob. The record has the message without its
// body, so moving a message means copying only a few hundred bytes.
//
// A transient message needs such a record too, because only a record can name a blob. But that
// record names no queue that has the message after a restart, so the next start deletes the blob.

const (
	// LargeBytes is the body size from which a persistent message goes to a blob. For a transient
	// message the size is TransientTimes as large, because a blob is slower than memory.
	LargeBytes     = 256 << 10
	TransientTimes = 4
	// maxUploads bounds the number of blobs that are being written, because each is an open file. Further
	// bodies gather in memory, as smaller ones do.
	maxUploads = 256
	// txBlobBytes is what a blob counts in a transaction in addition to its message, so that a
	// transaction cannot make any number of files.
	txBlobBytes = 4096
)

// uploads counts the bodies that an engine is writing to files.
type uploads struct {
	large uint64 // 0 without a data directory
	most  int64
	now   atomic.Int64
}

// upload is a body on its way to a blob. Every call on its file may block on the disk, so no lock may be held.
type upload struct {
	file *store.Upload // nil if the file could not be made
	blob *store.Blob   // set once the body is complete
	err  error         // the first error; the rest of the body is dropped
}

// MayUpload reports whether a body is large enough for BeginUpload, if its message is persistent.
func (p *Publisher) MayUpload(bodyBytes uint64) bool {
	large := p.c.e.uploads.large
	return bodyBytes >= large && large > 0
}

// BeginUpload reports whether the body that is about to arrive goes to a blob. If so,
// Upload takes the body, and Publish takes the rest of the message. props must have been scanned.
func (p *Publisher) BeginUpload(bodyBytes uint64, props *amqp.PropsView) bool {
	u, rt := &p.c.e.uploads, p.c.e.rt
	if !p.MayUpload(bodyBytes) || props.DeliveryMode() != 2 && bodyBytes < u.large*TransientTimes {
		return false
	}
	if u.now.Add(1) > u.most {
		u.now.Add(-1)
		return false
	}
	file, err := rt.Log.BeginBlob(int64(bodyBytes))
	if vfs.IsNoDescriptor(err) {
		u.now.Add(-1)
		return false
	}
	rt.Alarm.Budget.Uploads.Add(memory.UploadTakesBytes)
	p.upload = &upload{file: file, err: err}
	return true
}

// Upload takes a part of the body that BeginUpload has announced. It blocks on the disk. Errors are
// reported when the message is complete.
func (p *Publisher) Upload(b []byte) {
	if up := p.upload; up.err == nil {
		up.err = up.file.Write(b)
	}
}

// finishUpload completes the blob of the message that is being published, syncs it if durable is set, and gives it to
// the publish. The blob is retained until endUpload.
func (p *Publisher) finishUpload(it *queues.Publish, durable bool) error {
	up := p.upload
	if up.err == nil {
		goOn := p.c.conn.Waits()
		up.blob, up.err = up.file.Finish(durable)
		goOn()
	}
	if up.err != nil {
		p.c.e.rt.Logger.Error("a message body cannot be written and is refused", "bytes", it.BodyBytes, "error", up.err)
		return up.err
	}
	it.Blob = up.blob
	it.Flags |= queue.Pinned // the blob counts its references, so the entry has to be seen when the message goes
	it.Keep()                // it goes to the log, which names the blob
	return nil
}

// endUpload ends the upload, whether it has succeeded or not.
func (p *Publisher) endUpload() {
	up := p.upload
	if up == nil {
		return
	}
	p.upload = nil
	p.c.e.uploads.now.Add(-1)
	p.c.e.rt.Alarm.Budget.Uploads.Add(-memory.UploadTakesBytes)
	if up.blob != nil {
		up.blob.Release()
	} else if up.file != nil {
		up.file.Abort()
	}
}

// refuseUpload answers a publish whose body could not be written. If the channel confirms, the
// client gets basic.nack. Otherwise the channel is closed, because silence would mean that the
// message is safe. The code 311 tells the client that it may try again later.
func (p *Publisher) refuseUpload(err error) *amqp.Error {
	if !p.confirming.Load() {
		return amqp.ChannelError(amqp.ContentTooLarge, "the message body could not be written to disk: %v", err)
	}
	p.miss(p.number(), status.Refused)
	return nil
}
