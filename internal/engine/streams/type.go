package streams

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/streamlog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Type is the queue type. It implements queues.Type.
type Type struct {
	fs  vfs.FS // nil without a data directory
	dir string
}

// New returns the type for streams that are stored below a data directory. Without a file system,
// streams are kept in memory.
func New(fsys vfs.FS, dataDir string) *Type {
	return &Type{fs: fsys, dir: filepath.Join(dataDir, "streams")}
}

// Traits implements queues.Type.
func (*Type) Traits() queues.Traits { return queues.Traits{KeepsAll: true, HidesCounts: true} }

// Open implements queues.Type.
func (t *Type) Open(q *queues.Queue, _ queue.Time) queues.Contents {
	s := &stream{q: q, rt: q.Runtime(), t: t, readers: make(map[*queue.Consumer]*reader), inUse: make(map[*streamlog.Chunk]int),
		groups: make(map[string]*group)}
	s.log, s.broken = streamlog.Open(streamlog.Config{FS: t.fs, Dir: t.dirOf(q.ID())})
	if s.broken == nil {
		s.continues()
	}
	s.readPositions()
	return s
}

// continues makes the stream go on where its files end.
func (s *stream) continues() {
	s.next = s.log.Next()
	s.visible, s.last = s.next, max(s.next, 1)-1
}

func dirName(id queue.ID) string { return fmt.Sprintf("%016x", uint64(id)) }

func (t *Type) dirOf(id queue.ID) string { return filepath.Join(t.dir, dirName(id)) }

// Tidy deletes the files of streams that no longer exist. It is called when all streams are known.
func (t *Type) Tidy(there []queue.ID) error {
	if t.fs == nil {
		return nil
	}
	names, err := t.fs.List(t.dir)
	if err != nil {
		return nil //nolint:nilerr // there has never been a stream
	}
	known := make(map[string]bool)
	for _, id := range there {
		known[dirName(id)] = true
	}
	var errs []error
	for _, name := range names {
		if !known[name] {
			errs = append(errs, streamlog.Remove(t.fs, filepath.Join(t.dir, name)))
		}
	}
	return errors.Join(errs...)
}

// TakesConsumerArg implements queues.Type.
func (*Type) TakesConsumerArg(key string) bool {
	return key == offsetArg || key == filterArg || key == unfilteredArg || key == nameArg
}

// CheckGet implements queues.Type.
func (*Type) CheckGet(q *queues.Queue) *amqp.Error { return unsupported(q, "basic.get") }

// CheckPurge implements queues.Type.
func (*Type) CheckPurge(q *queues.Queue) *amqp.Error { return unsupported(q, "queue.purge") }

func unsupported(q *queues.Queue, method string) *amqp.Error {
	return amqp.ConnectionError(amqp.NotImplemented, "%s not supported by stream queues queue '%s' in vhost '%s'", method, q.Name(), q.VHostName())
}
