package vfs

import (
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
)

// IsNoDescriptor reports whether err means that this process or the whole system has no free file
// descriptor. Then nothing was done, and the same call may succeed a moment later.
func IsNoDescriptor(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || isNoHandle(err)
}

// Patient wraps a file system. If a call fails because no file descriptor is free, the wrapper repeats
// it as long as again returns true. again receives the number of attempts and should wait before it
// returns. A call that found no descriptor has done nothing, so it may be repeated even if it must not
// be after other errors. Files are not wrapped.
func Patient(inner FS, again func(tries int) bool) FS {
	return &patient{FS: inner, again: again}
}

type patient struct {
	FS
	again func(tries int) bool
}

func (p *patient) try(call func() error) error {
	for tries := 1; ; tries++ {
		err := call()
		if err == nil || !IsNoDescriptor(err) || !p.again(tries) {
			return err
		}
	}
}

func (p *patient) open(name string, open func(string) (File, error)) (f File, err error) {
	err = p.try(func() (err error) {
		f, err = open(name)
		return err
	})
	return f, err
}

// Create implements FS.
func (p *patient) Create(name string) (File, error) { return p.open(name, p.FS.Create) }

// Open implements FS.
func (p *patient) Open(name string) (File, error) { return p.open(name, p.FS.Open) }

// OpenRead implements FS.
func (p *patient) OpenRead(name string) (File, error) { return p.open(name, p.FS.OpenRead) }

// List implements FS.
func (p *patient) List(dir string) (names []string, err error) {
	err = p.try(func() (err error) {
		names, err = p.FS.List(dir)
		return err
	})
	return names, err
}

// SyncDir implements FS.
func (p *patient) SyncDir(dir string) error {
	return p.try(func() error { return p.FS.SyncDir(dir) })
}

// Lock implements FS.
func (p *patient) Lock(name string) (lock io.Closer, err error) {
	err = p.try(func() (err error) {
		lock, err = p.FS.Lock(name)
		return err
	})
	return lock, err
}

// Handles wraps a file system and limits the file descriptors of files that are open for reading
// (OpenRead). When there are too many, it closes the descriptor that was not used for the longest time,
// and opens the file again when it is read. So a file must keep its name until it is closed. If a call
// finds no free descriptor, Handles closes one of these descriptors and repeats the call. If there is
// none to close, again decides as for Patient.
type Handles struct {
	patient
	most int

	mu sync.Mutex
	// open contains the files that have a descriptor, the most recently used one last. A read moves its
	// file to the end only if others were used since, so reading one file repeatedly costs nothing
	// here.
	open []*handle
}

// NewHandles limits the descriptors of files that are open for reading to most, which is at least 1.
// There can be more while more files are being read at the same moment.
func NewHandles(inner FS, most int, again func(tries int) bool) *Handles {
	h := &Handles{most: max(most, 1)}
	h.patient = patient{FS: inner, again: func(tries int) bool { return h.shed() || again(tries) }}
	return h
}

// OpenRead implements FS.
func (h *Handles) OpenRead(name string) (File, error) {
	f := &handle{all: h, name: name}
	if _, err := f.acquire(); err != nil {
		return nil, err
	}
	f.release()
	return f, nil
}

// shed closes a descriptor that is not in use, if there is one.
func (h *Handles) shed() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.closeIdle()
}

// closeIdle closes the least recently used descriptor that is not in use. Called with h.mu held.
func (h *Handles) closeIdle() bool {
	for i, f := range h.open {
		if f.users == 0 {
			_ = f.file.Close() // read only
			f.file = nil
			h.open = append(h.open[:i], h.open[i+1:]...)
			return true
		}
	}
	return false
}

// handle is a file of a Handles. Handles.mu guards its fields.
type handle struct {
	all    *Handles
	name   string
	file   File // nil if the file has no descriptor
	users  int  // number of reads in progress
	closed bool
}

// acquire returns the file with an open descriptor, which stays open until release.
func (f *handle) acquire() (File, error) {
	h := f.all
	h.mu.Lock()
	defer h.mu.Unlock()
	for f.file == nil && !f.closed {
		h.mu.Unlock()
		file, err := h.patient.OpenRead(f.name)
		h.mu.Lock()
		if err != nil {
			return nil, err
		}
		if f.file != nil || f.closed { // another goroutine opened or closed it meanwhile
			_ = file.Close() // read only
			break
		}
		f.file = file
		f.users++ // so that closeIdle does not close this one
		h.open = append(h.open, f)
		for len(h.open) > h.most && h.closeIdle() {
		}
		f.users--
	}
	if f.closed || f.file == nil {
		return nil, pathError("read", f.name, os.ErrClosed)
	}
	f.users++
	if last := len(h.open) - 1; h.open[last] != f {
		for i, other := range h.open {
			if other == f {
				copy(h.open[i:], h.open[i+1:])
				h.open[last] = f
				break
			}
		}
	}
	return f.file, nil
}

func (f *handle) release() {
	h := f.all
	h.mu.Lock()
	defer h.mu.Unlock()
	f.users--
	for len(h.open) > h.most && h.closeIdle() {
	}
}

// ReadAt implements io.ReaderAt.
func (f *handle) ReadAt(p []byte, offset int64) (int, error) {
	file, err := f.acquire()
	if err != nil {
		return 0, err
	}
	defer f.release()
	return file.ReadAt(p, offset)
}

// Size implements File.
func (f *handle) Size() (int64, error) {
	file, err := f.acquire()
	if err != nil {
		return 0, err
	}
	defer f.release()
	return file.Size()
}

// change calls an operation that a file opened for reading refuses. The wrapped file returns the error.
func (f *handle) change(call func(File) error) error {
	file, err := f.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	return call(file)
}

// WriteAt implements io.WriterAt.
func (f *handle) WriteAt(p []byte, offset int64) (n int, err error) {
	err = f.change(func(file File) (err error) {
		n, err = file.WriteAt(p, offset)
		return err
	})
	return n, err
}

// Truncate implements File.
func (f *handle) Truncate(sizeBytes int64) error {
	return f.change(func(file File) error { return file.Truncate(sizeBytes) })
}

// ZeroFill implements File.
func (f *handle) ZeroFill(sizeBytes int64) error {
	return f.change(func(file File) error { return file.ZeroFill(sizeBytes) })
}

// Sync implements File.
func (f *handle) Sync() error { return f.change(File.Sync) }

// Datasync implements File.
func (f *handle) Datasync() error { return f.change(File.Datasync) }

// Direct implements File. It does nothing, because the file is only read.
func (f *handle) Direct(bool) {}

// Close implements io.Closer.
func (f *handle) Close() error {
	h := f.all
	h.mu.Lock()
	defer h.mu.Unlock()
	if f.closed {
		return pathError("close", f.name, os.ErrClosed)
	}
	f.closed = true
	if f.file == nil {
		return nil
	}
	for i, other := range h.open {
		if other == f {
			h.open = append(h.open[:i], h.open[i+1:]...)
			break
		}
	}
	file := f.file
	f.file = nil
	return file.Close()
}
