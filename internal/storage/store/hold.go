package store

import (
	"github.com/warrenmq/warren/internal/storage/hold"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// HoldFiles gets the right to remove files, until release is called. ok is false while a backup reads
// them.
func (d *Disk) HoldFiles() (release func(), ok bool) { return hold.Try(d.cfg.FS, d.cfg.Dir) }

// WholeBlob reports whether a file is a blob whose upload is complete. Messages have only such blobs.
func WholeBlob(fsys vfs.FS, dir, name string) bool {
	id := blobID(name)
	if id == 0 {
		return false
	}
	r, err := openBlob(fsys, dir, id)
	if err == nil {
		r.Close()
	}
	return err == nil
}
