package engine

import (
	"testing"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// TestSmallLimitBoundsCaches: a small limit lowers what the log and indexes may keep.
func TestSmallLimitBoundsCaches(t *testing.T) {
	given := &DiskConfig{FS: vfs.NewMem(), Dir: "data", ResidentBytes: 100 << 20}
	c := Config{MemoryLimitBytes: 64 << 20, Disk: given}
	c.boundMemory()
	if d := c.Disk; d.ResidentBytes != 8<<20 || d.IndexBytes != 16<<20 || d.BacklogBytes != 8<<20 {
		t.Errorf("bounds %d, %d, %d", d.ResidentBytes, d.IndexBytes, d.BacklogBytes)
	}
	if given.ResidentBytes != 100<<20 {
		t.Error("the caller's configuration has been changed")
	}
	c = Config{MemoryLimitBytes: 4 << 30, Disk: given}
	c.boundMemory()
	if d := c.Disk; d.ResidentBytes != 100<<20 || d.IndexBytes != DefaultIndexBytes || d.BacklogBytes != defaultBacklogBytes {
		t.Errorf("bounds %d, %d, %d", d.ResidentBytes, d.IndexBytes, d.BacklogBytes)
	}
}
