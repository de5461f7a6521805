package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/storage/hold"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/streamlog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// ErrRestarted says that a broker was started in the data directory during the backup. The backup must
// be made again.
var ErrRestarted = errors.New("a broker was started in the data directory during the backup; run the backup again")

const (
	// holdEvery is how often a backup checks whether the broker has finished removing files.
	holdEvery = 10 * time.Millisecond
	// maxPieces is how many pieces a file may have. A file that needs another one is stored again as a
	// whole, so that frequent backups do not leave thousands of small pieces.
	maxPieces = 32
	// maxPieceBytes is the largest piece. Object stores accept 5 GB.
	maxPieceBytes = 1 << 30
	// tries is how often a backup or a restore begins if pieces are removed while it works.
	tries = 3
)

// Create makes a backup of a data directory. A broker may be using the directory, but it removes no
// files until Create returns, except for old parts of streams.
//
// If the repository has lost pieces of the last backup, Create stores these files again. The error is
// vfs.ErrLocked if another process is writing to the repository.
func (r *Repository) Create(ctx context.Context, source vfs.FS, dir string) (b *Backup, err error) {
	if _, err := seglog.ReadSnapshot(source, dir); err != nil { // check this before anything is created in the directory
		return nil, err
	}
	if err := r.vault.Lock(ctx); err != nil {
		return nil, err
	}
	held, err := await(ctx, source, dir)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, held.Release()) }()
	for try := 1; ; try++ {
		c := &copying{r: r, ctx: ctx, source: source, dir: dir, backup: &Backup{Version: version, Taken: time.Now().UTC()}}
		err := c.run()
		if !held.Whole() {
			return nil, ErrRestarted
		}
		if err != nil {
			return nil, err
		}
		// The lock does not keep a store's expiry rule, or an older warren, from removing pieces.
		lost, err := r.missing(ctx, c.backup)
		switch {
		case err != nil:
			return nil, err
		case len(lost) == 0:
			return c.backup, r.add(ctx, c.backup)
		case try == tries:
			return nil, fmt.Errorf("something removes pieces from %s while the backup is written, such as %s", r.vault, lost[0].Stored)
		}
	}
}

// await waits until the broker is not removing files.
func await(ctx context.Context, source vfs.FS, dir string) (*hold.Held, error) {
	tick := time.NewTicker(holdEvery)
	defer tick.Stop()
	for {
		held, err := hold.Hold(source, dir)
		if !errors.Is(err, vfs.ErrLocked) {
			return held, err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil, fmt.Errorf("another backup of %s is running: %w", dir, ctx.Err())
		}
	}
}

// copying is a backup in progress.
type copying struct {
	r        *Repository
	ctx      context.Context
	source   vfs.FS
	dir      string
	backup   *Backup
	logs     map[string]Log     // what the newest backup has of each log file
	segments map[string]Segment // the same for the segments of streams
	stored   map[string]int64   // all pieces in the repository with their sizes
}

// run copies the streams first, then the log, and then everything that the log's records name: it already
// exists by then, and is not removed meanwhile.
func (c *copying) run() error {
	if err := c.known(); err != nil {
		return err
	}
	if err := c.copyStreams(); err != nil {
		return err
	}
	log, err := seglog.ReadSnapshot(c.source, c.dir)
	if err != nil {
		return err
	}
	c.backup.Manifest = string(log.Manifest())
	last := int64(0)
	for i, f := range log.Files() {
		l, err := c.copyLog(log, i, f)
		if err != nil {
			return fmt.Errorf("%s: %w", f.Name, err)
		}
		last = max(last, l.End.TimeMillis)
		c.backup.Logs = append(c.backup.Logs, l)
	}
	c.backup.Time = time.UnixMilli(last).UTC()
	names, err := c.source.List(c.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		switch {
		case name == log.Checkpoint().Name, strings.HasPrefix(name, "pages-"):
			err = c.copyFile(name)
		case store.WholeBlob(c.source, c.dir, name):
			err = c.copyBlob(name)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

// known reads what the repository already has.
func (c *copying) known() (err error) {
	if c.stored, err = c.r.vault.List(c.ctx, filesDir); err != nil {
		return err
	}
	c.logs, c.segments = map[string]Log{}, map[string]Segment{}
	newest, err := c.r.newest(c.ctx)
	if errors.Is(err, ErrDamaged) {
		return nil // everything is stored again
	}
	if newest == nil || err != nil {
		return err
	}
	// The order of backups must not depend on a clock that was set back, or Prune would remove the new one.
	if next := newest.Taken.Add(time.Millisecond); c.backup.Taken.Before(next) {
		c.backup.Taken = next
	}
	for _, p := range newest.missingIn(c.stored) {
		c.backup.Missed = append(c.backup.Missed, p.Stored)
	}
	for _, l := range newest.Logs {
		if c.whole(l.Pieces) {
			c.logs[l.Stored] = l
		}
	}
	for _, s := range newest.Segments {
		if c.whole(s.Pieces) {
			c.segments[s.Name] = s
		}
	}
	return nil
}

// whole reports whether the repository still has what an earlier backup stored.
func (c *copying) whole(pieces []Piece) bool {
	return !slices.ContainsFunc(pieces, func(p Piece) bool { return !p.in(c.stored) })
}

func size(pieces []Piece) (bytes int64) {
	for _, p := range pieces {
		bytes += p.Bytes
	}
	return bytes
}

// first returns the pieces that make up the first bytes of a file.
func first(pieces []Piece, bytes int64) (list []Piece) {
	for _, p := range pieces {
		if bytes > 0 {
			p.Bytes = min(p.Bytes, bytes)
			list = append(list, p)
			bytes -= p.Bytes
		}
	}
	return list
}

// copyLog stores the new part of a log file.
func (c *copying) copyLog(log *seglog.Snapshot, i int, f seglog.SnapshotFile) (l Log, err error) {
	have := c.logs[identity(f)]
	begun := int64(-1)
	end, err := log.Copy(i, have.End, func(_ []byte, at int64) error {
		if begun < 0 {
			begun = at
		}
		return c.ctx.Err()
	})
	l = Log{Stored: identity(f), Pieces: have.Pieces, End: end}
	if err != nil || begun < 0 && end == have.End {
		return l, err
	}
	if begun <= 0 || len(have.Pieces) >= maxPieces {
		l.Pieces = nil // the file is new, or not the one that was copied
	}
	l.Pieces, err = c.grow(f.Name, l.Stored, l.Pieces, end.Bytes)
	return l, err
}

// grow stores the part of a file between its stored pieces and an offset.
func (c *copying) grow(name, stored string, pieces []Piece, to int64) ([]Piece, error) {
	pieces = slices.Clone(pieces)
	for from := size(pieces); from < to; {
		p := Piece{Stored: fmt.Sprintf("%s.%s.%x", stored, c.backup.Taken.Format(timeFormat), from), Bytes: min(to-from, maxPieceBytes)}
		if err := c.put(name, p.Stored, from, from+p.Bytes); err != nil {
			return nil, err
		}
		pieces = append(pieces, p)
		from += p.Bytes
	}
	return pieces, nil
}

// put stores a part of a file.
func (c *copying) put(name, stored string, from, to int64) error {
	f, err := c.source.OpenRead(filepath.Join(c.dir, name))
	if err != nil {
		return err
	}
	defer f.Close() // read only
	if size, err := f.Size(); err != nil || size < to {
		return errors.Join(err, fmt.Errorf("%s has become shorter", name))
	}
	c.backup.AddedBytes += to - from
	err = c.r.vault.Put(c.ctx, filesDir+"/"+stored, io.NewSectionReader(f, from, to-from), to-from)
	if errors.Is(err, fs.ErrNotExist) { // to callers, that would mean that a stream has dropped the file
		return fmt.Errorf("the repository is gone: %v", err)
	}
	return err
}

// copyStreams copies the files of all streams.
func (c *copying) copyStreams() error {
	streams, err := c.source.List(filepath.Join(c.dir, "streams"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, stream := range streams {
		if err := c.copyStream("streams/" + stream); err != nil {
			return fmt.Errorf("%s: %w", stream, err)
		}
	}
	return err
}

// copyStream copies a stream, its newest segment first. A stream may drop its oldest segments meanwhile,
// or be deleted. Then the backup has the rest.
func (c *copying) copyStream(dir string) error {
	names, err := c.source.List(filepath.Join(c.dir, filepath.FromSlash(dir)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	next := uint64(0) // offset of the first message in the segment behind this one
	for _, name := range slices.Backward(names) {
		if _, err := streamlog.FirstOffset(name); err != nil {
			continue // the positions of consumers, which begin anew after a restore
		}
		s, err := c.copySegment(dir + "/" + name)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err != nil {
			return err
		}
		c.backup.Segments = append(c.backup.Segments, s)
		if s.Last.Next < next {
			c.damaged(s.Name, streamlog.Missing{From: s.Last.Next, To: next})
		}
		if next, err = streamlog.FirstOffset(name); err != nil {
			return err
		}
	}
	return nil
}

// damaged notes that messages of a stream cannot be read.
func (c *copying) damaged(segment string, m streamlog.Missing) {
	c.backup.Damage = append(c.backup.Damage, fmt.Sprintf("%s: the messages from %d to %d cannot be read there", segment, m.From, m.To-1))
}

// copySegment stores the new part of a segment.
func (c *copying) copySegment(name string) (s Segment, err error) {
	f, err := c.source.OpenRead(filepath.Join(c.dir, filepath.FromSlash(name)))
	if err != nil {
		return s, err
	}
	defer f.Close() // read only
	have := c.segments[name]
	s = Segment{Name: name, Pieces: have.Pieces}
	last, grown, err := streamlog.LastChunk(f, have.Last)
	if err != nil {
		return s, err
	}
	bytes, err := f.Size() // only now, so that the copy has the last chunk although the broker goes on writing
	if err != nil {
		return s, err
	}
	s.Last = last
	if grown && last == have.Last && bytes == size(have.Pieces) {
		return s, nil
	}
	if !grown || len(have.Pieces) >= maxPieces {
		have = Segment{} // the file is new, or not the one that was copied
	}
	missing, err := streamlog.Verify(f, have.Last, last)
	if err != nil {
		return s, err
	}
	for _, m := range missing {
		c.damaged(name, m)
	}
	stored := strings.ReplaceAll(strings.TrimPrefix(name, "streams/"), "/", ".")
	s.Pieces, err = c.grow(name, stored, first(have.Pieces, have.Last.At), bytes)
	return s, err
}

// copyBlob copies a file that never changes.
func (c *copying) copyBlob(name string) error {
	size, err := c.source.Stat(filepath.Join(c.dir, name))
	if err != nil {
		return err
	}
	return c.keep(name, name, size)
}

// copyFile copies a file whose name may later belong to another file. Page files may grow meanwhile,
// but their existing contents do not change, so copyFile copies the size that the file has now.
func (c *copying) copyFile(name string) error {
	f, err := c.source.OpenRead(filepath.Join(c.dir, name))
	if err != nil {
		return err
	}
	defer f.Close() // read only
	size, err := f.Size()
	if err != nil {
		return err
	}
	sum := sha256.New()
	if _, err := io.Copy(sum, io.NewSectionReader(f, 0, size)); err != nil {
		return err
	}
	return c.keep(name, name+"."+hex.EncodeToString(sum.Sum(nil)), size)
}

// keep stores the first bytes of a file, unless the repository already has them.
func (c *copying) keep(name, stored string, bytes int64) error {
	c.backup.Files = append(c.backup.Files, File{Name: name, Stored: stored, Bytes: bytes})
	if size, ok := c.stored[stored]; ok && size == bytes {
		return nil
	}
	return c.put(name, stored, 0, bytes)
}

// identity names a log file in all backups.
func identity(f seglog.SnapshotFile) string { return fmt.Sprintf("%s.%016x", f.Name, f.Nonce) }
