//go:build linux || darwin || freebsd

package vfs

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// TestFilesOfRoot: what root creates in a directory of another user belongs to that user, and a link out of
// the directory changes nothing.
func TestFilesOfRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user = 12345
	dir, outside := t.TempDir(), filepath.Join(t.TempDir(), "outside")
	if err := os.Chown(dir, user, user); err != nil {
		t.Skip("root has not all rights here: ", err)
	}
	in := func(name string) string { return filepath.Join(dir, name) }
	if err := os.Symlink(outside, in("link")); err != nil {
		t.Fatal(err)
	}
	if err := (OS{}).MkdirAll(in("a/b")); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{in("file"), in("a/b/file"), in("link")} {
		f, err := OS{}.Create(name)
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
	lock, err := OS{}.Lock(in("lock"))
	if err != nil {
		t.Fatal(err)
	}
	lock.Close()
	for name, want := range map[string]uint32{in("file"): user, in("a"): user, in("a/b"): user, in("a/b/file"): user, in("lock"): user, outside: 0} {
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Sys().(*syscall.Stat_t).Uid; got != want {
			t.Errorf("%s belongs to %d, want %d", name, got, want)
		}
	}
}

// TestDirectoryOverBrokenLink: a data directory on a disk that is not mounted, for example.
func TestDirectoryOverBrokenLink(t *testing.T) {
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink("missing", link); err != nil {
		t.Fatal(err)
	}
	if (OS{}).MkdirAll(link) == nil {
		t.Error("there is no directory, and no error")
	}
}
