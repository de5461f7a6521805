package seglog

import (
	"sync/atomic"
)

// block is a part of a log file in memory. It is blockBytes long and aligned to blockBytes,
// or longer if it holds one large region. Appenders fill it, the committer writes it, and
// readers copy from it. A block is never recycled, so a goroutine that holds the slice can
// go on reading after the block has been evicted.
type block struct {
	base     int64 // offset in the file
	buf      []byte
	fromDisk bool // records must pass their checksum when they are read
}

// logFile is one log file of this run.
type logFile struct {
	number   uint32
	nonce    uint64
	bytes    int64
	firstLSN LSN
	cutAt    int64 // set by an earlier recovery: nothing after this offset counts; 0 if the file was not cut
	cutLSN   LSN   // if the file was cut: the LSN of the next record, which is in the next file

	// blocks is indexed by offset / blockBytes. A large block is stored under every index
	// that it covers.
	blocks []atomic.Pointer[block]
}

func newLogFile(f manifestFile) *logFile {
	return &logFile{
		number: f.number, nonce: f.nonce, bytes: f.bytes, firstLSN: f.firstLSN, cutAt: f.cutAt, cutLSN: f.cutLSN,
		blocks: make([]atomic.Pointer[block], (f.bytes+blockBytes-1)/blockBytes),
	}
}

// newBlock makes the block for a region at an offset: the aligned block around it, or a
// longer one if the region is larger than a block. Such a region begins at a block
// boundary.
func (f *logFile) newBlock(at, size int64) *block {
	base := at / blockBytes * blockBytes
	length := alignBlock(at - base + size)
	b := &block{base: base, buf: make([]byte, min(length, f.bytes-base))}
	f.put(b)
	return b
}

func (f *logFile) put(b *block) {
	for i := b.base / blockBytes; i <= (b.base+int64(len(b.buf))-1)/blockBytes; i++ {
		f.blocks[i].Store(b)
	}
}

func (f *logFile) drop(b *block) {
	for i := b.base / blockBytes; i <= (b.base+int64(len(b.buf))-1)/blockBytes; i++ {
		f.blocks[i].CompareAndSwap(b, nil)
	}
}

// fileTable finds a file by its number without a lock. It is never changed, only replaced.
type fileTable struct {
	base  uint32 // number of files[0]
	files []*logFile
}

func (t *fileTable) get(number uint32) *logFile {
	if i := int(number) - int(t.base); i >= 0 && i < len(t.files) {
		return t.files[i]
	}
	return nil
}

// with returns a copy of the table with f added. f has the highest number.
func (t *fileTable) with(f *logFile) *fileTable {
	n := &fileTable{base: t.base}
	if len(t.files) == 0 {
		n.base = f.number
	}
	n.files = make([]*logFile, f.number-n.base+1)
	copy(n.files, t.files)
	n.files[f.number-n.base] = f
	return n
}

// without returns a copy of the table without the file.
func (t *fileTable) without(number uint32) *fileTable {
	n := &fileTable{base: t.base, files: append([]*logFile(nil), t.files...)}
	if i := int(number) - int(t.base); i >= 0 && i < len(n.files) {
		n.files[i] = nil
	}
	for len(n.files) > 1 && n.files[0] == nil {
		n.files = n.files[1:]
		n.base++
	}
	return n
}
