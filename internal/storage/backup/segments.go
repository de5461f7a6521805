package backup

import (
	"context"
	"errors"
	"path"
	"path/filepath"
	"slices"

	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/storage/inspect"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/streamlog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// mergeSegments returns the segments of one backup together with those of a later one. If a stream has dropped messages
// that came between the two, its later segments are not in all but in passed. The log has everything behind the
// older ones, except for the bodies of large messages: restoreBodies finds those in passed.
func mergeSegments(segments, later []Segment) (all, passed []Segment) {
	streams := map[string]*mergedStream{}
	for i, s := range slices.Concat(later, segments) {
		dir, name := path.Split(s.Name)
		first, err := streamlog.FirstOffset(name)
		if err != nil {
			continue // no segment
		}
		m := streams[dir]
		if m == nil {
			m = &mergedStream{from: first}
			streams[dir] = m
		}
		if i < len(later) {
			m.later, m.from = append(m.later, s), min(m.from, first)
		} else {
			m.older, m.to = append(m.older, s), max(m.to, s.Last.Next)
		}
	}
	for _, m := range streams {
		if m.to >= m.from {
			all = append(all, m.later...)
		} else {
			passed = append(passed, m.later...)
		}
		for _, s := range m.older {
			if !slices.ContainsFunc(all, func(l Segment) bool { return l.Name == s.Name }) {
				all = append(all, s)
			}
		}
	}
	return all, passed
}

// mergedStream has the segments of a stream in two backups.
type mergedStream struct {
	older, later []Segment
	to           uint64 // offset behind the older ones; 0 if there are none, because the log then has the whole stream
	from         uint64 // offset of the first message of the later ones
}

// restoreBodies copies the bodies of large messages from segments to the files in which the log expects them. Each
// segment is in the data directory only while it is read. A start removes what an interrupted restore has left of it.
func (r *Repository) restoreBodies(ctx context.Context, target vfs.FS, dir string, segments []Segment, lost []inspect.LostBody) error {
	const segment = "streams/passed"
	for _, s := range segments {
		first, err := streamlog.FirstOffset(path.Base(s.Name))
		if err != nil {
			return err
		}
		wanted := slices.DeleteFunc(slices.Clone(lost), func(b inspect.LostBody) bool {
			return filepath.Base(inspect.StreamDir(dir, b.Stream)) != path.Base(path.Dir(s.Name)) || b.Offset < first || b.Offset >= s.Last.Next
		})
		if len(wanted) == 0 {
			continue
		}
		at := filepath.Join(dir, filepath.FromSlash(segment))
		if err := target.MkdirAll(at); err != nil {
			return err
		}
		err = r.join(ctx, target, filepath.Join(at, path.Base(s.Name)), s.Pieces)
		if err == nil {
			err = copyBodies(target, dir, at, wanted)
		}
		if err := errors.Join(err, streamlog.Remove(target, at)); err != nil {
			return err
		}
	}
	return nil
}

// copyBodies copies the bodies of messages from the only segment in a directory.
func copyBodies(target vfs.FS, dir, segment string, wanted []inspect.LostBody) error {
	l, err := streamlog.Open(streamlog.Config{FS: target, Dir: segment})
	if err != nil {
		return err
	}
	for _, b := range wanted {
		c, _, err := l.Read(b.Offset, nil)
		if errors.Is(err, streamlog.ErrDamaged) || err == nil && (c == nil || !c.Has(b.Offset)) {
			continue // the result of the restore names it
		}
		if err == nil {
			err = store.PutBlob(target, dir, b.Blob, message.Record(c.Message(b.Offset).Record).AppendBody(nil))
		}
		if err != nil {
			return err
		}
	}
	return nil
}
