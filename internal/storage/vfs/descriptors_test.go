package vfs_test

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"testing"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// counted counts the files that are open.
type counted struct {
	vfs.FS
	mu   sync.Mutex
	open int
	most int // more are refused, as at the limit of a process; 0 for no limit
}

func (c *counted) OpenRead(name string) (vfs.File, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.most > 0 && c.open >= c.most {
		return nil, &os.PathError{Op: "open", Path: name, Err: syscall.EMFILE}
	}
	f, err := c.FS.OpenRead(name)
	if err != nil {
		return nil, err
	}
	c.open++
	return &countedFile{File: f, c: c}, nil
}

type countedFile struct {
	vfs.File
	c *counted
}

func (f *countedFile) Close() error {
	f.c.mu.Lock()
	f.c.open--
	f.c.mu.Unlock()
	return f.File.Close()
}

// TestHandlesAreBounded reads many files in turns and at the same time.
func TestHandlesAreBounded(t *testing.T) {
	mem, dir := newMemDir(t)
	below := &counted{FS: mem}
	h := vfs.NewHandles(below, 3, func(int) bool { return false })
	var files []vfs.File
	for i := range 20 {
		f, err := mem.Create(fmt.Sprintf("%s/%d", dir, i))
		must(t, err)
		_, err = f.WriteAt([]byte{byte(i)}, 0)
		must(t, err)
		must(t, f.Close())
		f, err = h.OpenRead(fmt.Sprintf("%s/%d", dir, i))
		must(t, err)
		files = append(files, f)
	}
	read := func(i int) error {
		var b [1]byte
		if _, err := files[i].ReadAt(b[:], 0); err != nil || b[0] != byte(i) {
			return fmt.Errorf("file %d: read %d, %v", i, b[0], err)
		}
		return nil
	}
	for round := range 100 {
		must(t, read(round*7%len(files)))
		if below.open > 3 {
			t.Fatalf("%d files are open", below.open)
		}
	}
	var all sync.WaitGroup
	for i := range files {
		all.Go(func() {
			for range 100 {
				if err := read(i); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	if below.open > 3 {
		t.Errorf("%d files are open after all have been read at once", below.open)
	}
	for _, f := range files {
		must(t, f.Close())
		if _, err := f.ReadAt(make([]byte, 1), 0); !errors.Is(err, os.ErrClosed) {
			t.Errorf("a closed file: %v", err)
		}
	}
	if below.open != 0 {
		t.Errorf("%d files are still open", below.open)
	}
}

// TestHandlesMakeRoom: where the process has fewer descriptors than the bound, an idle one goes.
func TestHandlesMakeRoom(t *testing.T) {
	mem, dir := newMemDir(t)
	below := &counted{FS: mem, most: 2}
	h := vfs.NewHandles(below, 100, func(int) bool { return false })
	for i := range 10 {
		name := fmt.Sprintf("%s/%d", dir, i)
		f, err := mem.Create(name)
		must(t, err)
		must(t, f.Close())
		if _, err := h.OpenRead(name); err != nil {
			t.Fatalf("file %d: %v", i, err)
		}
	}
}

// TestPatient: every call that opens is repeated after EMFILE and ENFILE, and after nothing else.
func TestPatient(t *testing.T) {
	calls := map[string]func(vfs.FS, string) error{
		"create":    func(f vfs.FS, dir string) error { _, err := f.Create(dir + "/a"); return err },
		"open":      func(f vfs.FS, dir string) error { _, err := f.Open(dir + "/there"); return err },
		"open-read": func(f vfs.FS, dir string) error { _, err := f.OpenRead(dir + "/there"); return err },
		"list":      func(f vfs.FS, dir string) error { _, err := f.List(dir); return err },
		"sync-dir":  func(f vfs.FS, dir string) error { return f.SyncDir(dir) },
		"lock":      func(f vfs.FS, dir string) error { _, err := f.Lock(dir + "/lock"); return err },
	}
	for name, call := range calls {
		for _, errno := range []syscall.Errno{syscall.EMFILE, syscall.ENFILE, syscall.EIO} {
			t.Run(name+" "+errno.Error(), func(t *testing.T) {
				mem, dir := newMemDir(t)
				f, err := mem.Create(dir + "/there")
				must(t, err)
				must(t, f.Close())
				fault := vfs.NewFault(mem)
				const inVain = 3
				fault.Add(vfs.Rule{Kinds: vfs.OpsAll, Err: errno, Nth: 1, Sticky: true})
				tries := 0
				err = call(vfs.Patient(fault, func(n int) bool {
					if tries++; n != tries {
						t.Errorf("try %d is called %d", tries, n)
					}
					if n == inVain {
						fault.Clear()
					}
					return true
				}), dir)
				if errno == syscall.EIO {
					if tries != 0 || !errors.Is(err, errno) {
						t.Errorf("tried %d times more: %v", tries, err)
					}
				} else if tries != inVain || err != nil {
					t.Errorf("tried %d times more: %v", tries, err)
				}
				if fault.Add(vfs.Rule{Kinds: vfs.OpsAll, Err: syscall.EMFILE}); errno == syscall.EIO {
					return
				}
				if err := call(vfs.Patient(fault, func(n int) bool { return n < 2 }), dir); !vfs.IsNoDescriptor(err) {
					t.Errorf("given up with %v", err)
				}
			})
		}
	}
}
