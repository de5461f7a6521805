package inspect

import (
	"fmt"
	"iter"
	"path/filepath"

	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/streamlog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Inspection describes the contents of a data directory. Messages, BodyBytes and Unreadable of a stream
// include its files.
type Inspection struct {
	*store.Inspection

	fs      vfs.FS
	dir     string
	streams map[queue.ID]*stream

	lostBodies []LostBody
}

// stream is what the log and the files know of a stream.
type stream struct {
	q       *store.InspectedQueue
	next    uint64                      // behind the last message that the log has
	inFiles uint64                      // behind the last message in the files
	lost    map[string]store.Unreadable // blobs that cannot be read
}

// LostBody is a message that the files of its stream do not have yet, and whose body is not next to the log.
type LostBody struct {
	Stream queue.ID
	Offset uint64 // of the message in the stream
	Blob   string // name of the file that should have the body
}

// Dir reads a data directory. Its errors are those of store.Inspect. Damage is not an error; the
// Inspection describes it.
func Dir(fsys vfs.FS, dir string) (*Inspection, error) {
	log, err := store.Inspect(fsys, dir)
	if err != nil {
		return nil, err
	}
	in := &Inspection{Inspection: log, fs: fsys, dir: dir, streams: map[queue.ID]*stream{}}
	for _, q := range in.Queues {
		if kind, _ := q.Args.Get("x-queue-type"); kind == "stream" {
			in.streams[queue.ID(q.ID)] = &stream{q: q, next: q.Saved}
		}
	}
	if err := in.readStreams(); err != nil {
		in.Close()
		return nil, err
	}
	return in, nil
}

func (in *Inspection) readStreams() error {
	if len(in.streams) == 0 {
		return nil
	}
	if err := in.eachLogged(func(s *stream, offset uint64, _ *store.Published) {
		s.next = max(s.next, offset+1)
	}); err != nil {
		return err
	}
	for _, s := range in.streams {
		if err := in.readFiles(s); err != nil {
			return err
		}
	}
	return in.eachLogged(func(s *stream, offset uint64, p *store.Published) {
		if offset < s.inFiles {
			return
		}
		if u, lost := s.lost[p.BlobName()]; lost {
			s.q.Unreadable = append(s.q.Unreadable, u)
			in.lostBodies = append(in.lostBodies, LostBody{queue.ID(s.q.ID), offset, p.BlobName()})
			return
		}
		s.q.Messages++
		s.q.BodyBytes += int64(message.Record(p.Message).BodyBytes())
	})
}

// eachLogged calls f for every message of a stream that the log has.
func (in *Inspection) eachLogged(f func(s *stream, offset uint64, p *store.Published)) error {
	return in.Records(func(e seglog.Entry) error {
		r, err := store.Decode(e)
		if p, ok := r.(*store.Published); ok && err == nil { // store.Inspect has reported what cannot be decoded
			p.Queues(func(id queue.ID, seq queue.Seq, _ uint32) {
				if s := in.streams[id]; s != nil {
					f(s, uint64(seq), p)
				}
			})
		}
		return nil
	})
}

// StreamDir returns the directory with the files of a stream.
func StreamDir(dir string, id queue.ID) string {
	return filepath.Join(dir, "streams", fmt.Sprintf("%016x", uint64(id)))
}

// readFiles reads the files of a stream.
func (in *Inspection) readFiles(s *stream) error {
	q, dir := s.q, StreamDir(in.dir, queue.ID(s.q.ID))
	s.lost = map[string]store.Unreadable{}
	for _, u := range q.Unreadable {
		s.lost[u.File] = u
	}
	q.Messages, q.BodyBytes, q.Redelivered, q.Unreadable = 0, 0, 0, nil
	missing, next, err := streamlog.Check(in.fs, dir, q.Saved, func(c *streamlog.Chunk) error {
		q.Messages += c.Len()
		for o := c.First; o < c.Next(); o++ {
			q.BodyBytes += int64(message.Record(c.Message(o).Record).BodyBytes())
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("the stream %s in %s: %w", q.Name, q.VHost, err)
	}
	s.inFiles = next
	for _, m := range missing {
		for range m.To - m.From {
			q.Unreadable = append(q.Unreadable, store.Unreadable{File: filepath.Join("streams", filepath.Base(dir)), Offset: int64(m.From)})
		}
	}
	return nil
}

// Streams returns the ids of all streams, each with the offset behind the last message that the log knows.
func (in *Inspection) Streams() iter.Seq2[queue.ID, uint64] {
	return func(yield func(queue.ID, uint64) bool) {
		for id, s := range in.streams {
			if !yield(id, s.next) {
				return
			}
		}
	}
}

// LostBodies returns the messages of streams whose body is missing or damaged, in the order of the log.
func (in *Inspection) LostBodies() []LostBody { return in.lostBodies }

// Salvage writes everything that could be read to a new directory.
func (in *Inspection) Salvage(dir string) error {
	if err := in.Inspection.Salvage(dir); err != nil {
		return err
	}
	for id, s := range in.streams {
		to, err := streamlog.Open(streamlog.Config{FS: in.fs, Dir: StreamDir(dir, id)})
		if err != nil {
			return err
		}
		if _, _, err := streamlog.Check(in.fs, StreamDir(in.dir, id), s.q.Saved, func(c *streamlog.Chunk) error {
			return to.Write([]*streamlog.Chunk{c}, salvagedSegmentBytes)
		}); err != nil {
			return err
		}
	}
	return nil
}

// salvagedSegmentBytes is the size of the segments that Salvage writes.
const salvagedSegmentBytes = 500_000_000
