package tree

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// BrokerDir is the directory of a tree that has the broker's files.
const BrokerDir = "/data"

// maxHandles is how many files stay open for writing.
const maxHandles = 16

// Tree is the folder. Load returns one.
type Tree struct {
	fs  vfs.FS
	dir string // with the contents

	mu     sync.RWMutex // guards what follows up to lastID; only Apply changes it
	root   *node
	files  map[uint64]*node
	lastID uint64

	gone atomic.Bool // Remove has been called

	// These belong to the goroutine that applies.
	open  []handle // the one used last is at the end
	dirty map[uint64]part
	fresh int64 // bytes that were written since BeginWriting last returned a function
}

// part is a range of a file, and may be empty. It covers what was written to the file since BeginWriting last
// returned it.
type part struct{ from, to int64 }

// node is a file or a directory.
type node struct {
	id    uint64           // of a file
	bytes int64            // of a file
	names map[string]*node // of a directory, otherwise nil
}

type handle struct {
	id uint64
	f  vfs.File
}

// Result is what became of an operation. File is the number of the file that Create or Touch made
// or found.
type Result struct {
	File uint64
	Err  error
}

// Apply carries out operations and appends their results to results. An error means that the file
// system has failed, or that the operations are from a later version. Then the tree must not be used
// any more.
func (t *Tree) Apply(ops Ops, results []Result) ([]Result, error) {
	for len(ops) > 0 {
		p, err := ops.next()
		if err != nil {
			return results, err
		}
		r, err := t.apply(&p)
		if err != nil {
			return results, err
		}
		results = append(results, r)
	}
	return results, nil
}

func (t *Tree) apply(p *op) (r Result, err error) {
	switch p.kind {
	case opWrite, opTruncate, opGrow:
		n := t.files[p.file]
		if n == nil {
			r.Err = fs.ErrNotExist
			return r, nil
		}
		return r, t.change(n, p)
	case opCreate, opTouch:
		return t.create(p)
	case opRename:
		r.Err, err = t.rename(p.name, p.to)
	case opRemove:
		r.Err, err = t.remove(p.name)
	case opMkdir:
		r.Err = t.mkdir(p.name)
	}
	return r, err
}

// change changes the contents or the size of a file.
func (t *Tree) change(n *node, p *op) error {
	bytes := max(n.bytes, p.at+int64(len(p.data)))
	if p.kind == opTruncate {
		bytes = p.at
	}
	if p.kind != opWrite && bytes == n.bytes {
		return nil
	}
	f, err := t.handle(n.id)
	if err != nil {
		return err
	}
	changed := t.dirty[n.id]
	if p.kind == opWrite {
		_, err = f.WriteAt(p.data, p.at)
		changed = changed.and(p.at, p.at+int64(len(p.data)))
		t.fresh += int64(len(p.data))
	} else {
		// Zeros need no space until something is written there.
		err = f.Truncate(bytes)
	}
	if err != nil {
		return err
	}
	t.dirty[n.id] = changed
	t.resize(n, bytes)
	return nil
}

// and returns a part that also has everything between from and to.
func (p part) and(from, to int64) part {
	if p.from == p.to {
		return part{from, to}
	}
	return part{min(p.from, from), max(p.to, to)}
}

func (t *Tree) resize(n *node, bytes int64) {
	if n.bytes != bytes {
		t.mu.Lock()
		n.bytes = bytes
		t.mu.Unlock()
	}
}

// create makes a file, or empties the one that is there.
func (t *Tree) create(p *op) (r Result, err error) {
	dir, name, old, err := t.find(p.name)
	switch {
	case err != nil:
		return Result{Err: err}, nil
	case name == "" || old != nil && old.names != nil:
		return Result{Err: errIsDir}, nil
	case old != nil && p.kind == opTouch:
		return Result{File: old.id}, nil
	case old != nil:
		return Result{File: old.id}, t.change(old, &op{kind: opTruncate})
	}
	id := t.lastID + 1
	f, err := t.fs.Create(t.path(id))
	if err != nil {
		return r, err
	}
	t.keep(handle{id, f})
	t.dirty[id] = part{}
	n := &node{id: id}
	t.mu.Lock()
	t.lastID, t.files[id], dir.names[name] = id, n, n
	t.mu.Unlock()
	return Result{File: id}, nil
}

var (
	errIsDir    = errors.New("is a directory")
	errNotDir   = errors.New("not a directory")
	errNotEmpty = errors.New("directory not empty")
	errInside   = errors.New("a directory cannot be moved into itself")
)

func (t *Tree) rename(from, to string) (refused, err error) {
	oldDir, oldName, moved, refused := t.find(from)
	if refused != nil {
		return refused, nil
	}
	newDir, newName, replaced, refused := t.find(to)
	switch {
	case refused != nil:
		return refused, nil
	case moved == nil:
		return fs.ErrNotExist, nil
	case moved == replaced:
		return nil, nil
	case oldName == "" || newName == "" || moved.names != nil && strings.HasPrefix(clean(to), clean(from)+"/"):
		return errInside, nil
	case replaced != nil && (replaced.names != nil || moved.names != nil):
		return fs.ErrExist, nil
	}
	t.mu.Lock()
	delete(oldDir.names, oldName)
	newDir.names[newName] = moved
	t.mu.Unlock()
	if replaced != nil {
		return nil, t.forget(replaced)
	}
	return nil, nil
}

func (t *Tree) remove(name string) (refused, err error) {
	dir, base, n, refused := t.find(name)
	switch {
	case refused != nil:
		return refused, nil
	case n == nil:
		return fs.ErrNotExist, nil
	case len(n.names) > 0 || base == "":
		return errNotEmpty, nil
	}
	t.mu.Lock()
	delete(dir.names, base)
	t.mu.Unlock()
	if n.names != nil {
		return nil, nil
	}
	return nil, t.forget(n)
}

// forget removes the contents of a file that has no name any more.
func (t *Tree) forget(n *node) error {
	t.mu.Lock()
	delete(t.files, n.id)
	t.mu.Unlock()
	delete(t.dirty, n.id)
	if i := slices.IndexFunc(t.open, func(h handle) bool { return h.id == n.id }); i >= 0 {
		t.open[i].f.Close() // nobody needs its contents
		t.open = slices.Delete(t.open, i, i+1)
	}
	// If the file stays because somebody still reads it, Load removes it.
	_ = t.fs.Remove(t.path(n.id))
	return nil
}

func (t *Tree) mkdir(name string) error {
	at := t.root
	for _, part := range parts(name) {
		next := at.names[part]
		if next == nil {
			next = &node{names: map[string]*node{}}
			t.mu.Lock()
			at.names[part] = next
			t.mu.Unlock()
		}
		if next.names == nil {
			return errNotDir
		}
		at = next
	}
	return nil
}

// find looks up a path. It returns the directory, the last part of the path, and the file or
// directory there, nil if there is none. Only the directory has to exist.
func (t *Tree) find(name string) (dir *node, base string, n *node, err error) {
	all := parts(name)
	if len(all) == 0 {
		return t.root, "", t.root, nil
	}
	dir = t.root
	for _, part := range all[:len(all)-1] {
		if dir = dir.names[part]; dir == nil {
			return nil, "", nil, fs.ErrNotExist
		}
		if dir.names == nil {
			return nil, "", nil, errNotDir
		}
	}
	base = all[len(all)-1]
	return dir, base, dir.names[base], nil
}

func clean(name string) string { return path.Clean("/" + name) }

func parts(name string) []string {
	return strings.FieldsFunc(clean(name), func(r rune) bool { return r == '/' })
}

// Info describes a file or a directory.
type Info struct {
	File  uint64 // 0 for a directory
	Bytes int64
}

// Stat describes the file or directory with this name.
func (t *Tree) Stat(name string) (Info, error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	_, _, n, err := t.find(name)
	if err == nil && n == nil {
		err = fs.ErrNotExist
	}
	if err != nil {
		return Info{}, err
	}
	return Info{File: n.id, Bytes: n.bytes}, nil
}

// Size returns the size of a file that has not been removed.
func (t *Tree) Size(file uint64) (int64, error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	n := t.files[file]
	if n == nil {
		return 0, fs.ErrNotExist
	}
	return n.bytes, nil
}

// List returns the names in a directory, sorted.
func (t *Tree) List(name string) ([]string, error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	_, _, n, err := t.find(name)
	switch {
	case err != nil:
		return nil, err
	case n == nil:
		return nil, fs.ErrNotExist
	case n.names == nil:
		return nil, errNotDir
	}
	return slices.Sorted(maps.Keys(n.names)), nil
}

// OpenRead opens the contents of a file for reading.
func (t *Tree) OpenRead(file uint64) (vfs.File, error) { return t.fs.OpenRead(t.path(file)) }

// handle returns the contents of a file for writing.
func (t *Tree) handle(id uint64) (vfs.File, error) {
	last := len(t.open) - 1
	if i := slices.IndexFunc(t.open, func(h handle) bool { return h.id == id }); i >= 0 {
		h := t.open[i]
		copy(t.open[i:], t.open[i+1:])
		t.open[last] = h
		return h.f, nil
	}
	f, err := t.fs.Open(t.path(id))
	if errors.Is(err, fs.ErrNotExist) {
		// A later operation has removed the file, and this one is repeated after a crash.
		f, err = t.fs.Create(t.path(id))
	}
	if err != nil {
		return nil, err
	}
	t.keep(handle{id, f})
	return f, nil
}

func (t *Tree) keep(h handle) {
	if len(t.open) == maxHandles {
		t.open[0].f.Close() // Save syncs by opening the file again
		t.open = slices.Delete(t.open, 0, 1)
	}
	t.open = append(t.open, h)
}

func (t *Tree) path(id uint64) string { return ContentsPath(t.dir, id) }

// Path returns where the contents of a file are.
func (t *Tree) Path(file uint64) string { return t.path(file) }

// ContentsPath returns where the contents of a file are in the directory of a tree.
func ContentsPath(dir string, file uint64) string {
	return filepath.Join(dir, strconv.FormatUint(file, 10))
}

// Close closes all files. It writes nothing.
func (t *Tree) Close() {
	for _, h := range t.open {
		h.f.Close() // the log has everything that is not synced
	}
	t.open = nil
}

// Remove closes the tree and removes all contents.
func (t *Tree) Remove() {
	t.gone.Store(true)
	t.Close()
	RemoveAll(t.fs, t.dir)
}

// Dir returns the directory with the contents.
func (t *Tree) Dir() string { return t.dir }

// wrap says which tree an error is about.
func (t *Tree) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("replicated files in %s: %w", t.dir, err)
}
