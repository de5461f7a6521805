package mirror_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/warrenmq/warren/internal/cluster/mirror"
	"github.com/warrenmq/warren/internal/cluster/tree"
	"github.com/warrenmq/warren/internal/storage/vfs"
	"github.com/warrenmq/warren/internal/storage/vfs/vfstest"
)

// alone returns a file system whose operations take effect at once, as in a cluster without a
// network.
func alone(t *testing.T) (f *mirror.FS, dir string) {
	dir = t.TempDir()
	files, err := tree.Load(vfs.OS{}, filepath.Join(dir, "files"), tree.State{})
	if err != nil {
		t.Fatal(err)
	}
	wake, ended := make(chan struct{}, 1), make(chan struct{})
	f = mirror.New(mirror.Config{Files: files, Root: dir, Local: vfs.OS{}, LocalDir: filepath.Join(dir, "local"), HeadBytes: 8, Wake: func() {
		select {
		case wake <- struct{}{}:
		default:
		}
	}})
	go func() {
		defer close(ended)
		for range wake {
			for b := f.Take(); b != nil; b = f.Take() {
				results, err := files.Apply(b[8:], nil)
				if err != nil {
					f.Fail(err)
					return
				}
				f.Applied(results)
			}
		}
	}()
	t.Cleanup(func() {
		f.Fail(errors.New("the test is over"))
		close(wake)
		<-ended
		files.Close()
	})
	if err := f.Begin(); err != nil {
		t.Fatal(err)
	}
	return f, dir
}

// TestConformance: the broker finds what it expects of a file system.
func TestConformance(t *testing.T) {
	vfstest.Conformance(t, func(t *testing.T) (vfs.FS, string) { return alone(t) })
}

// TestFail: nothing is durable any more once the cluster is gone, and nobody waits for it.
func TestFail(t *testing.T) {
	f, dir := alone(t)
	h, err := f.Create(filepath.Join(dir, "a"))
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	gone := errors.New("gone")
	f.Fail(gone)
	if _, err := h.WriteAt([]byte("x"), 0); !errors.Is(err, gone) {
		t.Errorf("write: %v", err)
	}
	if _, err := f.Create(filepath.Join(dir, "b")); !errors.Is(err, gone) {
		t.Errorf("create: %v", err)
	}
}
