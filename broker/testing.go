package broker

import "github.com/warrenmq/warren/internal/storage/vfs"

// OnFileSystem returns a Config like c that keeps its data on fsys instead of the machine's file
// system, in log files of logBytes bytes (0 means the default size). It is for package brokertest;
// programs outside this module cannot use it, because vfs.FS is internal.
func OnFileSystem(c Config, fsys vfs.FS, logBytes int64) Config {
	c.fileSystem, c.logBytes = fsys, logBytes
	return c
}

// LookAtDisk makes the broker check immediately how much free space its disk has. Normally it
// checks once a second, and more often when space is short.
func (f Faults) LookAtDisk() { f.b.engine.LookAtDisk() }
