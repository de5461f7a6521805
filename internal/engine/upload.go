package engine

import (
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// txBlobBytes is what a blob counts in a transaction in addition to its message, so that a
// transaction cannot make any number of files.
const txBlobBytes = 4096

// MayUpload reports whether a body is large enough for BeginUpload, if its message is persistent.
func (p *Publisher) MayUpload(bodyBytes uint64) bool { return p.c.e.uploads.May(bodyBytes) }

// BeginUpload reports whether the body that is about to arrive goes to a blob; see package uploads. If so,
// Upload takes the body, and Publish takes the rest of the message. props must have been scanned.
func (p *Publisher) BeginUpload(bodyBytes uint64, props *amqp.PropsView) bool {
	p.upload = p.c.e.uploads.Begin(bodyBytes, props.DeliveryMode() == 2)
	return p.upload != nil
}

// Upload takes a part of the body that BeginUpload has announced. It blocks on the disk. Errors are
// reported when the message is complete.
func (p *Publisher) Upload(b []byte) { p.upload.Write(b) }

// finishUpload completes the blob of the message that is being published and gives it to the publish.
// The blob is retained until endUpload.
func (p *Publisher) finishUpload(it *queues.Publish, durable bool) error {
	goOn := p.c.conn.Waits()
	blob, err := p.upload.Finish(durable)
	goOn()
	if err != nil {
		p.c.e.rt.Logger.Error("a message body cannot be written and is refused", "bytes", it.BodyBytes, "error", err)
		return err
	}
	it.Blob = blob
	it.Flags |= queue.Pinned // the blob counts its references, so the entry has to be seen when the message goes
	it.Keep()                // it goes to the log, which names the blob
	return nil
}

// endUpload ends the upload, whether it has succeeded or not.
func (p *Publisher) endUpload() {
	if p.upload != nil {
		p.upload.End()
		p.upload = nil
	}
}

// refuseUpload answers a publish whose body could not be written. If the channel confirms, the
// client gets basic.nack. Otherwise the channel is closed, because silence would mean that the
// message is safe. The code 311 tells the client that it may try again later.
func (p *Publisher) refuseUpload(err error) *amqp.Error {
	if !p.confirming.Load() {
		return amqp.ChannelError(amqp.ContentTooLarge, "the message body could not be written to disk: %v", err)
	}
	p.miss(p.confirms.Next(), status.Refused)
	p.joinBatch()
	return nil
}
