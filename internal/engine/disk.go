package engine

import (
	"cmp"
	"time"

	"github.com/warrenmq/warren/internal/engine/durable"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// DiskConfig says where and how an engine keeps what has to survive a restart.
type DiskConfig struct {
	FS  vfs.FS
	Dir string
	// FileBytes is the size of a log file. ResidentBytes bounds the memory for bodies that are also
	// on the disk. 0 means the log's own default.
	FileBytes     int64
	ResidentBytes int64
	// BacklogBytes is how much of the log may wait for the disk before publishers have to wait; 0
	// means 32 MiB. BacklogBytes, ResidentBytes and IndexBytes are lowered to a share of the memory
	// limit.
	BacklogBytes int64
	// MinFreeBytes is the free space below which publishers are blocked. If it is 0, they are
	// blocked when there is hardly any space left.
	MinFreeBytes uint64
	// CompactSlackBytes is how much of the log has to be dead before messages are moved out of the
	// file with the fewest live bytes; 0 means 1 GiB.
	CompactSlackBytes int64
	// IndexBytes bounds the memory for queues' indexes; 0 means 64 MiB.
	IndexBytes int64
	// BlobBytes is the size from which persistent bodies go to files of their own; 0 means 256 KiB.
	// Tests set smaller ones.
	BlobBytes uint64
	// ReadFiles bounds the file descriptors for files that are only read; 0 means 64.
	ReadFiles int
	// Uploads bounds the large bodies that are being written to files of their own;
	// 0 means maxUploads.
	Uploads int
	// HandJanitor leaves it to a test to call the janitor.
	HandJanitor bool
	// Inline makes an engine whose log has no goroutine, for simulations; see seglog.Config.
	Inline bool
	// OnFailure is called when the disk has failed. Nothing is confirmed after that, and the owner
	// has to close everything.
	OnFailure func(error)
}

// boundMemory lowers the memory for the log, scratch files and indexes to shares of a small memory
// limit.
func (c *Config) boundMemory() {
	if c.MemoryLimitBytes <= 0 {
		return
	}
	d := *c.Disk // a copy, because the original belongs to the caller
	c.Disk = &d
	bound := func(field *int64, usual, share int64) {
		if *field == 0 {
			*field = usual
		}
		*field = min(*field, max(share, store.ChunkBytes))
	}
	bound(&d.ResidentBytes, DefaultBodyBytes, c.MemoryLimitBytes/8)
	bound(&d.IndexBytes, DefaultIndexBytes, c.MemoryLimitBytes/4)
	bound(&d.BacklogBytes, defaultBacklogBytes, c.MemoryLimitBytes/8)
}

// openDisk recovers the contents of the data directory, and looks after the directory from then on.
func (e *Engine) openDisk(c Config) error {
	c.boundMemory()
	j, err := durable.Open(durable.Config{
		Store: store.DiskConfig{
			FS: c.Disk.FS, Dir: c.Disk.Dir, FileBytes: c.Disk.FileBytes, ResidentBytes: c.Disk.ResidentBytes, BacklogBytes: c.Disk.BacklogBytes,
			ReadFiles: c.Disk.ReadFiles, Inline: c.Disk.Inline,
			MinFreeBytes: int64(c.Disk.MinFreeBytes), OnFull: func() { e.rt.Alarm.SetDisk(true) },
			OnDurable: func(seglog.LSN) { e.releaseAfterSync() },
			OnFailure: func(err error) {
				e.failed.CompareAndSwap(nil, &err)
				if c.Disk.OnFailure != nil {
					c.Disk.OnFailure(err)
				}
			},
			Logger: c.Logger, Now: func() time.Time { return time.Unix(0, int64(e.rt.Now())) },
		},
		MinFreeBytes: c.Disk.MinFreeBytes, CompactSlackBytes: c.Disk.CompactSlackBytes, IndexBytes: c.Disk.IndexBytes,
		ByHand: c.Disk.HandJanitor, Logger: e.rt.Logger,
	}, &kept{Engine: e, config: c})
	if err != nil {
		return err
	}
	e.directory = j
	e.uploads.large, e.uploads.most = cmp.Or(c.Disk.BlobBytes, LargeBytes), int64(cmp.Or(c.Disk.Uploads, maxUploads))
	return nil
}

// Err returns why the engine has failed, nil if it has not.
func (e *Engine) Err() error {
	if err := e.failed.Load(); err != nil {
		return *err
	}
	return nil
}
