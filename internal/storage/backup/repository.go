package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/streamlog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Repository contains backups.
type Repository struct{ vault Vault }

// Backup is the state of a data directory at one moment.
type Backup struct {
	Version  int       `json:"version"`
	Taken    time.Time `json:"taken"` // when the backup was begun
	Time     time.Time `json:"time"`  // time of the last write that it contains
	Manifest string    `json:"manifest"`
	Logs     []Log     `json:"logs"` // in the order of the manifest
	Segments []Segment `json:"segments,omitempty"`
	Files    []File    `json:"files"`
	// Damage says which messages cannot be read in the files of streams any more. The log may still have them.
	// It lists only what this backup has noticed for the first time, and segments that end too early.
	Damage []string `json:"damage,omitempty"`
	// AddedBytes is the number of bytes that this backup has added to the repository.
	AddedBytes int64 `json:"added_bytes"`
	// Missed are the pieces of the backup before that the repository had lost. Only Create sets it.
	Missed []string `json:"-"`
}

// Piece is a part of a file. The file consists of the first Bytes bytes of each of its pieces.
type Piece struct {
	Stored string `json:"stored"`
	Bytes  int64  `json:"bytes"`
}

// in reports whether the piece is among objects of these sizes.
func (p Piece) in(stored map[string]int64) bool {
	size, ok := stored[p.Stored]
	return ok && size >= p.Bytes
}

// Log is a log file, or its beginning.
type Log struct {
	// Stored identifies the log file: its name and its nonce. In version 1 it was also the name of the
	// only piece.
	Stored string         `json:"stored"`
	Pieces []Piece        `json:"pieces"`
	End    seglog.FileEnd `json:"end"`
}

// Segment is a file of a stream. The stream's folder is the first part of its name.
type Segment struct {
	Name   string  `json:"name"`
	Pieces []Piece `json:"pieces"`
	// Last is where the next backup continues, because everything before it is final.
	Last streamlog.Mark `json:"last"`
}

// File is another file that a start needs.
type File struct {
	Name   string `json:"name"`
	Stored string `json:"stored"`
	Bytes  int64  `json:"bytes"`
}

const (
	// version 2 added pieces and segments.
	version    = 2
	filesDir   = "files"
	backupsDir = "backups"
	timeFormat = "20060102T150405.000Z"
)

// ErrNone says that there is no suitable backup.
var ErrNone = errors.New("there is no such backup")

// New returns the repository in a vault.
func New(v Vault) *Repository { return &Repository{vault: v} }

// Open opens a repository in a directory for writing, and creates it if it does not exist. It returns
// vfs.ErrLocked if another process is writing to the repository.
func Open(fsys vfs.FS, dir string) (*Repository, error) {
	for _, sub := range []string{filesDir, backupsDir} {
		if err := fsys.MkdirAll(filepath.Join(dir, sub)); err != nil {
			return nil, err
		}
	}
	lock, err := fsys.Lock(filepath.Join(dir, "LOCK"))
	if err != nil {
		return nil, err
	}
	return New(&directory{fs: fsys, dir: dir, lock: lock}), errors.Join(fsys.SyncDir(dir), fsys.SyncDir(filepath.Dir(dir)))
}

// OpenRead opens an existing repository in a directory in order to list and restore backups.
func OpenRead(fsys vfs.FS, dir string) (*Repository, error) {
	if _, err := fsys.Stat(filepath.Join(dir, backupsDir)); err != nil {
		return nil, fmt.Errorf("%s holds no backups: %w", dir, err)
	}
	return New(&directory{fs: fsys, dir: dir}), nil
}

// Close ends the use of the repository, and unlocks it.
func (r *Repository) Close() error { return r.vault.Close() }

// names returns the names of the backups, which are times, oldest first.
func (r *Repository) names(ctx context.Context) ([]string, error) {
	objects, err := r.vault.List(ctx, backupsDir)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(objects)), func(name string) bool {
		taken, ok := strings.CutSuffix(name, ".json")
		_, err := time.Parse(timeFormat, taken)
		return !ok || err != nil
	}), err
}

// List returns all backups, oldest first. If the error is ErrDamaged, it names those that cannot be
// read, and List returns the others.
func (r *Repository) List(ctx context.Context) (all []*Backup, damaged error) {
	names, err := r.names(ctx)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		switch b, err := r.read(ctx, name); {
		case err == nil:
			all = append(all, b)
		case errors.Is(err, ErrDamaged):
			damaged = errors.Join(damaged, err)
		case !errors.Is(err, fs.ErrNotExist): // else a writer has just removed it
			return nil, err
		}
	}
	return all, damaged
}

// newest returns the newest backup, nil if there is none.
func (r *Repository) newest(ctx context.Context) (*Backup, error) {
	names, err := r.names(ctx)
	if len(names) == 0 || err != nil {
		return nil, err
	}
	return r.read(ctx, names[len(names)-1])
}

func (r *Repository) read(ctx context.Context, name string) (*Backup, error) {
	from, err := r.vault.Get(ctx, backupsDir+"/"+name)
	if err != nil {
		return nil, err
	}
	defer from.Close() // read only
	data, err := io.ReadAll(from)
	if err != nil {
		return nil, err
	}
	return parse(name, data)
}

// parse reads the file that describes a backup.
func parse(name string, data []byte) (*Backup, error) {
	b := &Backup{}
	err := json.Unmarshal(data, b)
	if b.Version > version {
		return nil, fmt.Errorf("%s has version %d and was written by a newer warren: use that version", name, b.Version)
	}
	for i := range b.Logs {
		if l := &b.Logs[i]; b.Version == 1 {
			l.Pieces = []Piece{{Stored: l.Stored, Bytes: l.End.Bytes}}
		}
	}
	if err == nil {
		err = b.check()
	}
	if err == nil && b.name() != backupsDir+"/"+name { // the names give the order of backups
		err = fmt.Errorf("it describes %s", b.name())
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %v", ErrDamaged, name, err)
	}
	return b, nil
}

// check returns an error if a restore could not follow the description, or would leave its directory.
func (b *Backup) check() error {
	if _, err := seglog.ParseSnapshot([]byte(b.Manifest)); err != nil {
		return err
	}
	if len(b.Logs) == 0 {
		return errors.New("it has no log")
	}
	var names []string
	for _, l := range b.Logs {
		names = append(names, l.Stored)
	}
	for _, s := range b.Segments {
		names = append(names, s.Name)
	}
	for _, f := range b.Files {
		names = append(names, f.Name)
	}
	negative := false
	b.eachPiece(func(p Piece) { names, negative = append(names, p.Stored), negative || p.Bytes < 0 })
	if i := slices.IndexFunc(names, func(name string) bool { return !filepath.IsLocal(name) }); i >= 0 {
		return fmt.Errorf("%q is no name of a file in it", names[i])
	}
	if negative {
		return errors.New("a piece has a negative size")
	}
	return nil
}

func (b *Backup) name() string { return backupsDir + "/" + b.Taken.UTC().Format(timeFormat) + ".json" }

// add makes a finished backup part of the repository.
func (r *Repository) add(ctx context.Context, b *Backup) error {
	data, err := json.MarshalIndent(b, "", " ")
	if err != nil {
		return err
	}
	return r.vault.Put(ctx, b.name(), bytes.NewReader(data), int64(len(data)))
}

// eachPiece calls f for everything in the repository that the backup needs.
func (b *Backup) eachPiece(f func(Piece)) {
	for _, l := range b.Logs {
		for _, p := range l.Pieces {
			f(p)
		}
	}
	for _, s := range b.Segments {
		for _, p := range s.Pieces {
			f(p)
		}
	}
	for _, x := range b.Files {
		f(Piece{x.Stored, x.Bytes})
	}
}

// missingIn returns the pieces of the backup that are not among objects of these sizes, or too short.
func (b *Backup) missingIn(stored map[string]int64) (lost []Piece) {
	b.eachPiece(func(p Piece) {
		if !p.in(stored) {
			lost = append(lost, p)
		}
	})
	return lost
}

// missing returns the pieces of a backup that the repository does not have now.
func (r *Repository) missing(ctx context.Context, b *Backup) ([]Piece, error) {
	stored, err := r.vault.List(ctx, filesDir)
	if err != nil {
		return nil, err
	}
	return b.missingIn(stored), nil
}

// Prune removes all backups except the newest ones that can be read. keep is their number, but at
// least one backup stays. It also removes the pieces that these do not need. The error is
// vfs.ErrLocked if another process is writing to the repository.
func (r *Repository) Prune(ctx context.Context, keep int) (removed int, err error) {
	if err := r.vault.Lock(ctx); err != nil {
		return 0, err
	}
	all, err := r.List(ctx)
	if len(all) == 0 && err != nil {
		return 0, err
	}
	all = all[max(len(all)-max(keep, 1), 0):]
	names, err := r.names(ctx)
	if err != nil {
		return 0, err
	}
	for _, name := range names {
		if name = backupsDir + "/" + name; len(all) > 0 && name < all[0].name() {
			if err := r.vault.Remove(ctx, name); err != nil {
				return removed, err
			}
			removed++
		}
	}
	used := map[string]bool{}
	for _, b := range all {
		b.eachPiece(func(p Piece) { used[p.Stored] = true })
	}
	pieces, err := r.vault.List(ctx, filesDir)
	if err != nil {
		return removed, err
	}
	for name := range pieces {
		if !used[name] {
			if err := r.vault.Remove(ctx, filesDir+"/"+name); err != nil {
				return removed, err
			}
		}
	}
	return removed, nil
}
