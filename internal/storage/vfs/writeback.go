package vfs

// BeginWriting asks the system to begin writing a part of a file to the disk, so that the next sync finds less to do. It does
// not wait for the disk and makes nothing durable. Where the system has no such call, it does nothing.
func BeginWriting(f File, offset, bytes int64) error {
	if own, ok := f.(*osFile); ok {
		return beginWriting(own.File, offset, bytes)
	}
	return nil
}
