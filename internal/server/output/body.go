package output

import (
	"fmt"
	"io"
	"log/slog"

	"github.com/warrenmq/warren/internal/engine/memory"
	"github.com/warrenmq/warren/internal/storage/store"
)

const (
	// BodyHeldBytes is what a streamed body counts in its connection's output. It is about what the
	// body takes in memory. Two of them use up the budget.
	BodyHeldBytes = memory.OutputBudgetBytes / 2
)

// Framer puts the parts of a body into the frames of a protocol. The writer calls it, without locks.
type Framer interface {
	AppendPart(dst, part []byte, last bool) []byte
}

// Body is a message body that a connection's writer streams from its blob.
type Body struct {
	blob   *store.Blob
	bytes  uint64
	framer Framer
	logger *slog.Logger
}

func (b *Body) heldBytes() int64 { return int64(min(b.bytes, BodyHeldBytes)) }

// Release releases the body's blob. b may be nil.
func (b *Body) Release() {
	if b != nil {
		b.blob.Release()
	}
}

// failed handles a body that cannot be read. The message returns to its queue when the connection
// ends. Before it is handed out again, the whole blob is read, and the message is set aside.
func (b *Body) failed(err error) error {
	b.blob.Suspect()
	b.logger.Error("a message body cannot be read while it is being delivered; the connection is closed", "error", err)
	return err
}

// WriteTo writes the body's frames, after it has verified each part. If reading the file or writing
// to w fails, the content is incomplete, and nothing may follow it on the connection.
func (b *Body) WriteTo(w io.Writer) (n int64, err error) {
	r, err := b.blob.Open()
	if err != nil {
		return 0, b.failed(err)
	}
	defer r.Close()
	if uint64(r.Bytes()) != b.bytes {
		return 0, b.failed(fmt.Errorf("a body of %d bytes is in a file for %d", b.bytes, r.Bytes()))
	}
	var frames []byte
	left := b.bytes
	for {
		part, err := r.Next()
		if err == io.EOF {
			return n, nil
		}
		if err != nil {
			return n, b.failed(err)
		}
		left -= uint64(len(part))
		frames = b.framer.AppendPart(frames[:0], part, left == 0)
		m, err := w.Write(frames)
		n += int64(m)
		if err != nil {
			return n, err
		}
	}
}
