package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/storage/inspect"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/streamlog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

var (
	// ErrGap says that the requested time is between two backups, and that parts of the log between them
	// were removed before the second backup was made.
	ErrGap = errors.New("the log between the two backups is not complete")
	// ErrDamaged says that pieces in the repository are missing or too short, or that the description of
	// a backup cannot be read.
	ErrDamaged = errors.New("the backup is damaged")
)

// Restore creates a data directory in the state that it had at a given time, which may be between two
// backups. The zero time means the newest backup. dir must be missing, empty, or what an interrupted
// restore has left.
//
// Restore reads and verifies all restored data and returns the result, which the caller must close. The
// result reports damage if the time is between two backups and messages from that time were consumed
// and removed before the second backup was made.
func (r *Repository) Restore(ctx context.Context, target vfs.FS, dir string, at time.Time) (*inspect.Inspection, error) {
	if _, err := leftOver(target, dir); err != nil {
		return nil, err
	}
	for try := 1; ; try++ {
		in, err := r.restore(ctx, target, dir, at)
		// A writer may have added a backup and removed the one that was being read.
		if try == tries || !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrDamaged) {
			return in, err
		}
	}
}

func (r *Repository) restore(ctx context.Context, target vfs.FS, dir string, at time.Time) (*inspect.Inspection, error) {
	base, next, err := r.choose(ctx, at)
	if err != nil {
		return nil, err
	}
	whole := base
	var passed []Segment
	if next != nil {
		if whole, passed, err = between(base, next); err != nil {
			return nil, err
		}
	}
	if err := r.whole(ctx, whole); err != nil {
		return nil, err
	}
	part, err := begin(target, dir)
	if err != nil {
		return nil, err
	}
	defer part.unlock()
	if err := r.fill(ctx, part, dir, whole); err != nil {
		return nil, err
	}
	in, err := r.trim(ctx, part, dir, base, next, at, passed)
	if err != nil {
		return nil, err
	}
	if err := part.finish(); err != nil {
		in.Close()
		return nil, err
	}
	return in, nil
}

// trim removes what came later than the given time, if that is between two backups, and reads the rest.
func (r *Repository) trim(ctx context.Context, target vfs.FS, dir string, base, next *Backup, at time.Time, passed []Segment) (*inspect.Inspection, error) {
	if next == nil {
		return inspect.Dir(target, dir)
	}
	// Everything that was in the log when the base was made must stay, because the base's checkpoint
	// may contain it.
	keep := base.Logs[len(base.Logs)-1].End.LSN
	if _, err := seglog.CutAfter(target, dir, at.UnixMilli(), keep); err != nil {
		return nil, err
	}
	return r.finishStreams(ctx, target, dir, passed)
}

// finishStreams removes the messages from the files of streams that the log does not have yet. It then looks for the
// bodies of large messages in the segments that were left out.
func (r *Repository) finishStreams(ctx context.Context, target vfs.FS, dir string, passed []Segment) (*inspect.Inspection, error) {
	in, err := inspect.Dir(target, dir)
	if err != nil {
		return nil, err
	}
	cut := false
	for id, next := range in.Streams() {
		if err := streamlog.Cut(target, inspect.StreamDir(dir, id), next); err != nil {
			in.Close()
			return nil, err
		}
		cut = true
	}
	if !cut {
		return in, nil
	}
	in.Close()
	in, err = inspect.Dir(target, dir)
	if err != nil || len(passed) == 0 || len(in.LostBodies()) == 0 {
		return in, err
	}
	in.Close()
	if err := r.restoreBodies(ctx, target, dir, passed, in.LostBodies()); err != nil {
		return nil, err
	}
	return inspect.Dir(target, dir)
}

// between returns a backup that contains everything from the base up to the next backup. passed are the segments that
// only the next backup has and that are left out: see mergeSegments.
func between(base, next *Backup) (b *Backup, passed []Segment, err error) {
	log, err := seglog.ParseSnapshot([]byte(base.Manifest))
	if err != nil {
		return nil, nil, err
	}
	later, err := seglog.ParseSnapshot([]byte(next.Manifest))
	if err != nil {
		return nil, nil, err
	}
	if !log.Extend(later) {
		return nil, nil, fmt.Errorf("%w: choose %s or %s", ErrGap, base.Time.Format(time.RFC3339Nano), next.Time.Format(time.RFC3339Nano))
	}
	copied := *base
	b = &copied
	b.Manifest = string(log.Manifest())
	b.Logs = nil
	for _, f := range log.Files() {
		same := func(l Log) bool { return l.Stored == identity(f) }
		if i := slices.IndexFunc(next.Logs, same); i >= 0 {
			b.Logs = append(b.Logs, next.Logs[i])
		} else if i := slices.IndexFunc(base.Logs, same); i >= 0 {
			b.Logs = append(b.Logs, base.Logs[i])
		}
	}
	b.Segments, passed = mergeSegments(base.Segments, next.Segments)
	b.Files = mergeFiles(base.Files, next.Files)
	return b, passed, nil
}

// mergeFiles returns the files of one backup together with the blobs that only a later backup has.
func mergeFiles(files, later []File) []File {
	all := slices.Clone(files)
	have := map[string]bool{}
	for _, f := range files {
		have[f.Name] = true
	}
	for _, f := range later {
		if f.Name == f.Stored && !have[f.Name] {
			all = append(all, f)
		}
	}
	return all
}

// choose returns the last backup that is not later than the given time. If the time is between two
// backups, it also returns the later one.
func (r *Repository) choose(ctx context.Context, at time.Time) (base, next *Backup, err error) {
	if at.IsZero() {
		if base, err = r.newest(ctx); base != nil || err != nil {
			return base, nil, err
		}
	}
	all, err := r.List(ctx) // those that cannot be read leave a gap, at worst
	if len(all) == 0 && err != nil {
		return nil, nil, err
	}
	if len(all) == 0 {
		return nil, nil, fmt.Errorf("%w: the repository is empty", ErrNone)
	}
	for _, b := range all {
		if b.Time.After(at) {
			next = b
			break
		}
		base = b
	}
	switch {
	case base == nil:
		return nil, nil, fmt.Errorf("%w: the oldest one reaches back to %s", ErrNone, all[0].Time.Format(time.RFC3339Nano))
	case next == nil && at.After(base.Taken):
		return nil, nil, fmt.Errorf("%w: the newest one was made at %s", ErrNone, base.Taken.Format(time.RFC3339Nano))
	}
	return base, next, nil
}

// fill writes a data directory.
func (r *Repository) fill(ctx context.Context, target vfs.FS, dir string, b *Backup) error {
	for _, l := range b.Logs {
		name, _, _ := strings.Cut(l.Stored, ".")
		if err := r.join(ctx, target, filepath.Join(dir, name), l.Pieces); err != nil {
			return err
		}
	}
	for _, s := range b.Segments {
		name := filepath.Join(dir, filepath.FromSlash(s.Name))
		if err := target.MkdirAll(filepath.Dir(name)); err != nil {
			return err
		}
		if err := errors.Join(r.join(ctx, target, name, s.Pieces), target.SyncDir(filepath.Dir(name))); err != nil {
			return err
		}
	}
	if len(b.Segments) > 0 {
		if err := target.SyncDir(filepath.Join(dir, "streams")); err != nil {
			return err
		}
	}
	for _, f := range b.Files {
		if err := r.join(ctx, target, filepath.Join(dir, f.Name), []Piece{{f.Stored, f.Bytes}}); err != nil {
			return err
		}
	}
	if err := writeFile(ctx, target, filepath.Join(dir, "MANIFEST"), strings.NewReader(b.Manifest)); err != nil {
		return err
	}
	return errors.Join(target.SyncDir(dir), target.SyncDir(filepath.Dir(dir)))
}

// join writes a file from its pieces.
func (r *Repository) join(ctx context.Context, target vfs.FS, name string, pieces []Piece) error {
	from := &joined{ctx: ctx, vault: r.vault, pieces: pieces}
	defer from.close()
	return writeFile(ctx, target, name, from)
}

// joined reads pieces one after the other. It opens each when it is needed, because an object store cuts connections from which
// nobody reads.
type joined struct {
	ctx    context.Context
	vault  Vault
	pieces []Piece
	from   io.ReadCloser // the present piece, nil before the first
	left   int64         // bytes of it
}

func (j *joined) Read(b []byte) (int, error) {
	for j.left == 0 {
		if len(j.pieces) == 0 {
			return 0, io.EOF
		}
		j.close()
		from, err := j.vault.Get(j.ctx, filesDir+"/"+j.pieces[0].Stored)
		if err != nil {
			return 0, err
		}
		j.from, j.left, j.pieces = from, j.pieces[0].Bytes, j.pieces[1:]
	}
	n, err := j.from.Read(b[:min(int64(len(b)), j.left)])
	j.left -= int64(n)
	if err == io.EOF { // see writeFile
		err = nil
		if j.left > 0 {
			err = fmt.Errorf("%w: a piece ends %d bytes too early", ErrDamaged, j.left)
		}
	}
	return n, err
}

func (j *joined) close() {
	if j.from != nil {
		j.from.Close() // read only
		j.from = nil
	}
}

// whole checks whether the repository has everything that the data directory needs.
func (r *Repository) whole(ctx context.Context, b *Backup) error {
	lost, err := r.missing(ctx, b)
	if len(lost) > 0 {
		return fmt.Errorf("%w, and nothing was restored: %s of %s is missing or has less than %d bytes; --list shows other backups", ErrDamaged, lost[0].Stored, r.vault, lost[0].Bytes)
	}
	return err
}
