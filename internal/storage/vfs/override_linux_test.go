package vfs

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// TestRootWithoutOverride: root may lack the right to open files of other users, for example in a container.
// Then it keeps what it creates in another user's directory, because it has to open that again.
func TestRootWithoutOverride(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user = 12345
	dir := t.TempDir()
	if err := os.Chown(dir, user, user); err != nil {
		t.Skip("root has not all rights here: ", err)
	}
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // capabilities belong to a thread, and this one ends with the goroutine
		result <- func() error {
			header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
			var sets [2]unix.CapUserData
			if err := unix.Capget(&header, &sets[0]); err != nil {
				return err
			}
			sets[0].Effective &^= 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_DAC_READ_SEARCH
			if err := unix.Capset(&header, &sets[0]); err != nil {
				return err
			}
			name := filepath.Join(dir, "new", "file")
			if err := (OS{}).MkdirAll(filepath.Dir(name)); err != nil {
				return err
			}
			f, err := OS{}.Create(name)
			if err != nil {
				return err
			}
			f.Close()
			if f, err = (OS{}).Open(name); err != nil {
				return err
			}
			return f.Close()
		}()
	}()
	if err := <-result; err != nil {
		t.Fatal(err)
	}
}
