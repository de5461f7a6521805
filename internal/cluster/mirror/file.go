package mirror

import (
	"errors"
	"io/fs"
	"os"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/cluster/tree"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// file is an open file.
type file struct {
	f        *FS
	name     string
	id       uint64
	reading  vfs.File // its contents on this node
	writable bool
	closed   atomic.Bool
}

func (f *FS) handle(name string, id uint64, writable bool) (vfs.File, error) {
	reading, err := f.cfg.Files.OpenRead(id)
	if err != nil {
		return nil, err
	}
	f.openMu.Lock()
	f.open[id]++
	f.openMu.Unlock()
	return &file{f: f, name: name, id: id, reading: reading, writable: writable}, nil
}

var errReadOnly = errors.New("the file is open for reading only")

// check returns why an operation is not possible.
func (h *file) check(op string, number int64, change bool) error {
	switch {
	case h.closed.Load():
		return wrap(op, h.name, os.ErrClosed)
	case number < 0:
		return wrap(op, h.name, fs.ErrInvalid)
	case change && !h.writable:
		return wrap(op, h.name, errReadOnly)
	}
	return nil
}

// ReadAt implements io.ReaderAt.
func (h *file) ReadAt(p []byte, offset int64) (int, error) {
	if err := h.check("read", offset, false); err != nil {
		return 0, err
	}
	if err := h.f.wait(h.f.last(h.id)); err != nil {
		return 0, wrap("read", h.name, err)
	}
	return h.reading.ReadAt(p, offset)
}

// WriteAt implements io.WriterAt. It waits only if too much is on its way.
func (h *file) WriteAt(p []byte, offset int64) (n int, err error) {
	if err := h.check("write", offset, true); err != nil {
		return 0, err
	}
	for n < len(p) {
		part := p[n:min(len(p), n+writeBytes)]
		if _, err := h.f.submit(h.id, nil, func(o tree.Ops) tree.Ops { return o.Write(h.id, offset+int64(n), part) }); err != nil {
			return n, wrap("write", h.name, err)
		}
		n += len(part)
	}
	return n, nil
}

// Truncate implements vfs.File.
func (h *file) Truncate(bytes int64) error {
	err := h.check("truncate", bytes, true)
	if err == nil {
		_, err = h.f.submit(h.id, nil, func(o tree.Ops) tree.Ops { return o.Truncate(h.id, bytes) })
	}
	return err
}

// ZeroFill implements vfs.File. It takes no space on the disks: a write there is not what a sync waits
// for.
func (h *file) ZeroFill(bytes int64) error {
	bytes = max(bytes, 0)
	err := h.check("zero-fill", bytes, true)
	if err == nil {
		_, err = h.f.submit(h.id, nil, func(o tree.Ops) tree.Ops { return o.Grow(h.id, bytes) })
	}
	return err
}

// Sync implements vfs.File. It returns when a majority has everything on its disks.
func (h *file) Sync() error {
	err := h.check("sync", 0, false)
	if err == nil {
		err = wrap("sync", h.name, h.f.wait(h.f.last(h.id)))
	}
	return err
}

// Datasync implements vfs.File.
func (h *file) Datasync() error { return h.Sync() }

// Direct implements vfs.File. It does nothing.
func (h *file) Direct(bool) {}

// Size implements vfs.File.
func (h *file) Size() (int64, error) {
	err := h.check("size", 0, false)
	if err == nil {
		err = h.f.wait(h.f.last(h.id))
	}
	if err != nil {
		return 0, err
	}
	return h.reading.Size()
}

// Close implements io.Closer.
func (h *file) Close() error {
	if h.closed.Swap(true) {
		return wrap("close", h.name, os.ErrClosed)
	}
	err := h.reading.Close()
	h.f.openMu.Lock()
	aside := ""
	if h.f.open[h.id]--; h.f.open[h.id] == 0 {
		aside = h.f.gone[h.id]
		delete(h.f.open, h.id)
		delete(h.f.gone, h.id)
	}
	h.f.openMu.Unlock()
	if aside != "" {
		// If this fails, the next writer removes it.
		_, _ = h.f.submit(0, nil, func(o tree.Ops) tree.Ops { return o.Remove(aside) })
	}
	return err
}
