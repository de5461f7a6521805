package mirror

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"github.com/warrenmq/warren/internal/cluster/tree"
	"github.com/warrenmq/warren/internal/storage/scratch"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Config configures an FS. All fields but Wait are required.
type Config struct {
	Files *tree.Tree // as the replica applies it
	// Root is the directory that the broker believes to use. Its contents are replicated.
	Root string
	// Local and LocalDir are for scratch files. What is free there counts as free space.
	Local    vfs.FS
	LocalDir string
	// HeadBytes are left free at the beginning of each batch.
	HeadBytes int
	// Wake is called when there is something to Take. It must not block.
	Wake func()
	// Wait is for simulations, which have one goroutine for everything. An operation that has to wait for
	// the cluster calls it, again and again, without locks held. Nil in a real cluster.
	Wait func()
}

// FS is the file system. New returns one.
type FS struct {
	queue
	cfg Config

	lockMu sync.Mutex
	locked map[uint64]bool

	openMu sync.Mutex
	open   map[uint64]int    // handles by file
	gone   map[uint64]string // removed files that are still open, and where they are
}

var _ vfs.FS = (*FS)(nil)

const goneName = "/removed" // the directory of the tree with removed files that are still open

// New returns a file system without waiting. Call Begin before anything else.
func New(c Config) *FS {
	f := &FS{cfg: c, locked: map[uint64]bool{}, open: map[uint64]int{}, gone: map[uint64]string{}}
	f.head, f.wake, f.idle = c.HeadBytes, c.Wake, c.Wait
	f.results, f.written = map[uint64]*tree.Result{}, map[uint64]uint64{}
	f.changed.L = &f.mu
	return f
}

// Begin waits until all earlier changes have taken effect, and removes what an earlier writer has left.
func (f *FS) Begin() error {
	for _, dir := range []string{tree.BrokerDir, goneName} {
		if _, err := f.run(func(o tree.Ops) tree.Ops { return o.Mkdir(dir) }); err != nil {
			return err
		}
	}
	left, err := f.cfg.Files.List(goneName)
	for _, name := range left {
		if _, err = f.run(func(o tree.Ops) tree.Ops { return o.Remove(goneName + "/" + name) }); err != nil {
			return err
		}
	}
	tree.RemoveAll(f.cfg.Local, f.cfg.LocalDir)
	return errors.Join(err, f.cfg.Local.MkdirAll(f.cfg.LocalDir))
}

// run replicates one operation and returns its result.
func (f *FS) run(add func(tree.Ops) tree.Ops) (tree.Result, error) {
	var r tree.Result
	n, err := f.submit(0, &r, add)
	if err == nil {
		err = f.wait(n)
	}
	if err != nil {
		return tree.Result{}, err
	}
	return r, r.Err
}

// inTree returns the name of a file in the tree. above is true for the directories that contain Root,
// which are always there.
func (f *FS) inTree(name string) (path string, above bool, err error) {
	rel, err := filepath.Rel(f.cfg.Root, name)
	if err != nil {
		return "", false, fs.ErrInvalid
	}
	rel = filepath.ToSlash(rel)
	if rel == ".." || strings.HasSuffix(rel, "/..") && strings.Trim(rel, "./") == "" {
		return "", true, nil
	}
	if strings.HasPrefix(rel, "../") {
		return "", false, fs.ErrNotExist
	}
	return tree.BrokerDir + "/" + rel, false, nil
}

// scratch returns where a scratch file is.
func (f *FS) scratch(name string) (path string, ok bool) {
	base := filepath.Base(name)
	return filepath.Join(f.cfg.LocalDir, base), strings.HasPrefix(base, scratch.Prefix)
}

func wrap(op, name string, err error) error {
	if err == nil {
		return nil
	}
	return &fs.PathError{Op: op, Path: name, Err: err}
}

// change replicates an operation on one name.
func (f *FS) change(op, name string, add func(o tree.Ops, path string) tree.Ops) (tree.Result, error) {
	path, above, err := f.inTree(name)
	if above {
		err = fs.ErrExist
	}
	if err != nil {
		return tree.Result{}, wrap(op, name, err)
	}
	r, err := f.run(func(o tree.Ops) tree.Ops { return add(o, path) })
	return r, wrap(op, name, err)
}

// Create implements vfs.FS.
func (f *FS) Create(name string) (vfs.File, error) {
	if path, ok := f.scratch(name); ok {
		return f.cfg.Local.Create(path)
	}
	r, err := f.change("create", name, tree.Ops.Create)
	if err != nil {
		return nil, err
	}
	return f.handle(name, r.File, true)
}

// Open implements vfs.FS.
func (f *FS) Open(name string) (vfs.File, error) {
	if path, ok := f.scratch(name); ok {
		return f.cfg.Local.Open(path)
	}
	return f.existing(name, true)
}

// OpenRead implements vfs.FS.
func (f *FS) OpenRead(name string) (vfs.File, error) {
	if path, ok := f.scratch(name); ok {
		return f.cfg.Local.OpenRead(path)
	}
	return f.existing(name, false)
}

func (f *FS) existing(name string, writable bool) (vfs.File, error) {
	info, err := f.stat(name)
	if err == nil && info.File == 0 {
		err = errors.New("is a directory")
	}
	if err != nil {
		return nil, wrap("open", name, err)
	}
	return f.handle(name, info.File, writable)
}

func (f *FS) stat(name string) (tree.Info, error) {
	path, above, err := f.inTree(name)
	if err != nil || above {
		return tree.Info{}, err
	}
	info, err := f.cfg.Files.Stat(path)
	if err == nil && info.File != 0 {
		if err = f.wait(f.last(info.File)); err == nil {
			info, err = f.cfg.Files.Stat(path)
		}
	}
	return info, err
}

// Remove implements vfs.FS. A file that is still open keeps its contents until it is closed.
func (f *FS) Remove(name string) error {
	if path, ok := f.scratch(name); ok {
		return f.cfg.Local.Remove(path)
	}
	info, err := f.stat(name)
	if err != nil {
		return wrap("remove", name, err)
	}
	f.openMu.Lock()
	isOpen := f.open[info.File] > 0
	aside := goneName + "/" + strconv.FormatUint(info.File, 10)
	if isOpen {
		f.gone[info.File] = aside
	}
	f.openMu.Unlock()
	_, err = f.change("remove", name, func(o tree.Ops, path string) tree.Ops {
		if isOpen {
			return o.Rename(path, aside)
		}
		return o.Remove(path)
	})
	return err
}

// Rename implements vfs.FS.
func (f *FS) Rename(from, to string) error {
	path, above, err := f.inTree(to)
	if err != nil || above {
		return wrap("rename", to, errors.Join(err, fs.ErrInvalid))
	}
	_, err = f.change("rename", from, func(o tree.Ops, old string) tree.Ops { return o.Rename(old, path) })
	return err
}

// MkdirAll implements vfs.FS.
func (f *FS) MkdirAll(dir string) error {
	if _, above, _ := f.inTree(dir); above {
		return nil
	}
	_, err := f.change("mkdir", dir, tree.Ops.Mkdir)
	return err
}

// List implements vfs.FS.
func (f *FS) List(dir string) ([]string, error) {
	path, above, err := f.inTree(dir)
	if err != nil || above {
		return nil, wrap("list", dir, err)
	}
	names, err := f.cfg.Files.List(path)
	return names, wrap("list", dir, err)
}

// Stat implements vfs.FS.
func (f *FS) Stat(name string) (int64, error) {
	if path, ok := f.scratch(name); ok {
		return f.cfg.Local.Stat(path)
	}
	info, err := f.stat(name)
	return info.Bytes, wrap("stat", name, err)
}

// SyncDir implements vfs.FS.
func (f *FS) SyncDir(dir string) error {
	path, above, err := f.inTree(dir)
	if above {
		return nil
	}
	if err == nil {
		_, err = f.cfg.Files.List(path)
	}
	if err == nil {
		err = f.wait(f.all())
	}
	return wrap("sync", dir, err)
}

// Lock implements vfs.FS. The lock keeps out others in this process. Other processes cannot reach the
// files.
func (f *FS) Lock(name string) (io.Closer, error) {
	info, err := f.stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		var r tree.Result
		r, err = f.change("lock", name, tree.Ops.Touch)
		info.File = r.File
	}
	if err != nil {
		return nil, wrap("lock", name, err)
	}
	f.lockMu.Lock()
	defer f.lockMu.Unlock()
	if f.locked[info.File] {
		return nil, wrap("lock", name, vfs.ErrLocked)
	}
	f.locked[info.File] = true
	return &lock{f: f, file: info.File}, nil
}

type lock struct {
	f    *FS
	file uint64
}

// Close implements io.Closer.
func (l *lock) Close() error {
	l.f.lockMu.Lock()
	defer l.f.lockMu.Unlock()
	if l.file == 0 {
		return errors.New("the lock was released before")
	}
	delete(l.f.locked, l.file)
	l.file = 0
	return nil
}

// Free implements vfs.FS. It is what Config.Local says about LocalDir.
func (f *FS) Free(dir string) (uint64, error) {
	if _, err := f.stat(dir); err != nil {
		return 0, wrap("free space of", dir, err)
	}
	return f.cfg.Local.Free(f.cfg.LocalDir)
}
