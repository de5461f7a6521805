package tree

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// State is the tree without the contents of its files. It can be stored as JSON.
type State struct {
	LastID uint64 `json:"last"`
	Names  []Name `json:"names"` // directories before what is in them
}

// Name is a file or a directory in a State.
type Name struct {
	Path  string `json:"path"`
	File  uint64 `json:"file,omitempty"` // 0 for a directory
	Bytes int64  `json:"bytes,omitempty"`
}

// Bytes returns how many bytes the files have.
func (s *State) Bytes() (sum int64) {
	for _, n := range s.Names {
		sum += n.Bytes
	}
	return sum
}

// State returns the present state. Only the goroutine that applies may call it.
func (t *Tree) State() State {
	s := State{LastID: t.lastID}
	var add func(at string, n *node)
	add = func(at string, n *node) {
		for _, name := range slices.Sorted(maps.Keys(n.names)) {
			child, path := n.names[name], at+"/"+name
			s.Names = append(s.Names, Name{path, child.id, child.bytes})
			add(path, child)
		}
	}
	add("", t.root)
	return s
}

// Load returns the tree of a state, whose contents are in dir. It removes files that do not belong
// to it. If dir does not exist, Load makes it.
func Load(fsys vfs.FS, dir string, s State) (*Tree, error) {
	t := &Tree{fs: fsys, dir: dir, root: &node{names: map[string]*node{}}, files: map[uint64]*node{}, lastID: s.LastID, dirty: map[uint64]part{}}
	for _, name := range s.Names {
		if name.File == 0 {
			if err := t.mkdir(name.Path); err != nil {
				return nil, fmt.Errorf("tree: the state has %q twice", name.Path)
			}
			continue
		}
		at, base, old, err := t.find(name.Path)
		if err != nil || old != nil || t.files[name.File] != nil || name.File > s.LastID || name.Bytes < 0 {
			return nil, fmt.Errorf("tree: the state cannot have %q like this", name.Path)
		}
		n := &node{id: name.File, bytes: name.Bytes}
		at.names[base], t.files[n.id] = n, n
	}
	return t, t.wrap(t.tidy())
}

// tidy removes contents that no name leads to, and cuts files to their size. What it takes away comes
// from later operations, which are applied again.
func (t *Tree) tidy() error {
	if err := t.fs.MkdirAll(t.dir); err != nil {
		return err
	}
	if err := t.fs.SyncDir(filepath.Dir(t.dir)); err != nil {
		return err
	}
	names, err := t.fs.List(t.dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		at := filepath.Join(t.dir, name)
		id, err := strconv.ParseUint(name, 10, 64)
		if err != nil || t.files[id] == nil {
			if err := t.fs.Remove(at); err != nil {
				return err
			}
			continue
		}
		bytes, err := t.fs.Stat(at)
		if err != nil {
			return err
		}
		if bytes <= t.files[id].bytes {
			continue
		}
		f, err := t.handle(id)
		if err == nil {
			err = f.Truncate(t.files[id].bytes)
		}
		if err != nil {
			return err
		}
		t.dirty[id] = part{}
	}
	return nil
}

// beginBytes is how much has to be written before BeginWriting returns a function.
const beginBytes = 1 << 20

// BeginWriting returns a function that lets the system begin to write to the disk what has been applied since the last call, so
// that little is left for Save. It returns nil if that is not much. Any goroutine may call the function, while more is applied. If
// it fails, what was written may be lost, as with Save.
func (t *Tree) BeginWriting() (begin func() error) {
	if t.fresh < beginBytes {
		return nil
	}
	t.fresh = 0
	parts := map[uint64]part{}
	for id, p := range t.dirty {
		if p.from < p.to {
			parts[id], t.dirty[id] = p, part{}
		}
	}
	return func() error {
		for id, p := range parts {
			err := t.withFile(id, func(f vfs.File) error { return vfs.BeginWriting(f, p.from, p.to-p.from) })
			if err != nil {
				return err
			}
		}
		return nil
	}
}

// Save returns a function that makes everything durable that has been applied so far. Any goroutine
// may call it, while more is applied. If it fails, what was written may be lost, and the tree must not
// be used any more.
func (t *Tree) Save() (sync func() error) {
	ids := slices.Sorted(maps.Keys(t.dirty))
	clear(t.dirty)
	return func() error {
		for _, id := range ids {
			if err := t.withFile(id, vfs.File.Sync); err != nil {
				return err
			}
		}
		return t.wrap(t.fs.SyncDir(t.dir))
	}
}

// withFile opens a file for f, unless the file has been removed.
func (t *Tree) withFile(id uint64, f func(vfs.File) error) error {
	file, err := t.fs.Open(t.path(id))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		err = errors.Join(f(file), file.Close())
	}
	return t.wrap(err)
}
