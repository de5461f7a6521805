package store

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// A page file holds pages of queues' indexes that are not in memory. It has a begin section and then
// page sections, in the format of a checkpoint. Only one run of the program appends to a page file,
// until the file is full. A checkpoint names the pages that it needs by file, offset and length, and
// these pages are made durable before the checkpoint. A page file is removed when neither the current
// checkpoint nor a queue in memory refers to it.
const (
	pageFilePrefix = "pages-"
	// pageFileBytes is the size at which the next file is begun. It is enough for the pages of a
	// million messages.
	pageFileBytes = 16 << 20
)

// pageFiles holds the page files of a directory.
type pageFiles struct {
	mu    sync.Mutex // guards the map, and all fields of its files but refs
	files map[uint32]*pageFile
	// filesMu is also held while the map changes. It is for those who must not wait for the disk, as holders of mu do.
	filesMu sync.Mutex
	current *pageFile // the file that takes new pages, nil if there is none
	last    uint32    // the highest number ever used
	buf     []byte
}

type pageFile struct {
	number uint32
	f      vfs.File
	bytes  int64
	synced bool // its contents are durable
	failed bool // a sync has failed, so its contents may never be durable
	refs   atomic.Int64
	// reading is read-locked while f is read. It is locked while f is replaced by another handle of the
	// same file; see readOnly.
	reading sync.RWMutex
	shut    bool // f is open for reading only
}

// fileOf returns the file with a page, nil if it is missing. A queue may be locked.
func (p *pageFiles) fileOf(c *queue.Cold) *pageFile {
	p.filesMu.Lock()
	defer p.filesMu.Unlock()
	return p.files[pagePlaceFile(c.Place)]
}

// set adds a file, or removes it if f is nil.
func (p *pageFiles) set(number uint32, f *pageFile) {
	p.filesMu.Lock()
	defer p.filesMu.Unlock()
	if p.files[number] = f; f == nil {
		delete(p.files, number)
	}
}

func pageFileName(number uint32) string {
	return pageFilePrefix + strconv.FormatUint(uint64(number), 10)
}

func pagePlace(number uint32, at int64) uint64 { return uint64(number)<<32 | uint64(at) }

func pagePlaceFile(place uint64) uint32 { return uint32(place >> 32) }

// SpillPages writes pages of a queue to a page file, for Machine.Spill. If Machine.Spill refuses a
// page, the caller frees it with FreePage. The references to its messages then remain.
func (d *Disk) SpillPages(q queue.ID, imgs []queue.Image) ([]*queue.Cold, error) {
	p := &d.pages
	p.mu.Lock()
	defer p.mu.Unlock()
	file, err := p.writable(d)
	if err != nil {
		return nil, fmt.Errorf("store: begin a page file: %w", err)
	}
	buf := p.buf[:0]
	cold := make([]*queue.Cold, len(imgs))
	for i := range imgs {
		start := len(buf)
		buf = appendSection(buf, secPage, func(b []byte) []byte { return appendPage(b, q, &imgs[i]) })
		cold[i] = &queue.Cold{Place: pagePlace(file.number, file.bytes+int64(start)), Length: uint32(len(buf) - start), Homes: homes(&imgs[i])}
	}
	p.buf = buf[:0]
	if _, err := file.f.WriteAt(buf, file.bytes); err != nil {
		p.current = nil // nothing refers to what was perhaps written there
		return nil, fmt.Errorf("store: write pages: %w", err)
	}
	file.bytes += int64(len(buf))
	file.synced = false
	file.refs.Add(int64(len(imgs)))
	return cold, nil
}

// writable returns the file to append to. Called with p.mu held.
func (p *pageFiles) writable(d *Disk) (*pageFile, error) {
	if p.current != nil && p.current.bytes < pageFileBytes {
		return p.current, nil
	}
	p.last++
	name := filepath.Join(d.cfg.Dir, pageFileName(p.last))
	f, err := d.cfg.FS.Create(name)
	if err != nil {
		return nil, err
	}
	file := &pageFile{number: p.last, f: f}
	begin := appendSection(nil, secBegin, func(b []byte) []byte { return append(b, beginPayload(0)...) })
	if _, err := f.WriteAt(begin, 0); err != nil {
		f.Close()
		d.cfg.FS.Remove(name) // if it stays, the next start removes it
		return nil, err
	}
	file.bytes = int64(len(begin))
	p.set(file.number, file)
	p.current = file
	return file, nil
}

// homes counts the references of a page into each log file.
func homes(img *queue.Image) (list []queue.Home) {
	img.Each(func(i int) {
		file := Ref(img.Entries[i].Ref).File()
		for n := range list {
			if list[n].File == file {
				list[n].References++
				return
			}
		}
		list = append(list, queue.Home{File: file, References: 1})
	})
	return list
}

// errPage returns the error for a damaged page file.
func errPage(place uint64, why string) error {
	return fmt.Errorf("%w: %s at offset %d: %s", seglog.ErrDamaged, pageFileName(pagePlaceFile(place)), uint32(place), why)
}

// LoadPage reads a cold page into img. It blocks on the disk. An error means that the page cannot be
// read, or that it has been freed meanwhile.
func (d *Disk) LoadPage(q queue.ID, at queue.ColdPage, img *queue.Image) error {
	c := at.Cold
	file := d.pages.fileOf(c)
	if file == nil {
		return errPage(c.Place, "the file is missing")
	}
	file.reading.RLock()
	defer file.reading.RUnlock()
	return readColdPage(file.f, q, at, img)
}

// readOnly releases the descriptor of a file that is durable and full. Files that are only read share a
// few descriptors (vfs.Handles). Called with p.mu held.
func (f *pageFile) readOnly(d *Disk) {
	if f.shut {
		return
	}
	h, err := d.cfg.FS.OpenRead(filepath.Join(d.cfg.Dir, pageFileName(f.number)))
	if err != nil {
		return // no descriptor is free: keep the old handle until the next time
	}
	if !f.reading.TryLock() {
		h.Close() // somebody reads: keep the old handle until the next time
		return
	}
	f.f, h = h, f.f
	f.reading.Unlock()
	f.shut = true
	h.Close() // everything written through it is durable
}

// readColdPage reads the page section of a cold page from its file.
func readColdPage(f io.ReaderAt, q queue.ID, at queue.ColdPage, img *queue.Image) error {
	place := at.Cold.Place
	b := make([]byte, at.Cold.Length)
	if _, err := f.ReadAt(b, int64(uint32(place))); err != nil {
		return fmt.Errorf("%w: %w", errPage(place, "it cannot be read"), err)
	}
	le := binary.LittleEndian
	end := len(b) - secCRCBytes
	if end < secHeaderBytes || int(le.Uint32(b)) != end-secHeaderBytes || b[4] != secPage {
		return errPage(place, "no page")
	}
	if le.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return errPage(place, "wrong checksum")
	}
	if id, ok := parsePage(b[secHeaderBytes:end], img); !ok || id != q || img.Level != at.Level || img.Number != at.Number {
		return errPage(place, "the page of something else")
	}
	n := 0
	img.Each(func(int) { n++ })
	if n != int(at.Cold.Messages) {
		return errPage(place, "another number of messages")
	}
	return nil
}

// FreePage frees a page that is in memory again, or that Machine.Spill refused.
func (d *Disk) FreePage(c *queue.Cold) {
	file := d.pages.fileOf(c)
	if file != nil {
		file.refs.Add(-1)
	}
}

// ReleasePage frees a page and drops all references in it.
func (d *Disk) ReleasePage(c *queue.Cold) {
	for _, h := range c.Homes {
		d.file(h.File).refs.Add(-int64(h.References))
	}
	d.FreePage(c)
}

// takePage counts a cold page that was read from a checkpoint.
func (d *Disk) takePage(c *queue.Cold) {
	d.pages.files[pagePlaceFile(c.Place)].refs.Add(1)
	for _, h := range c.Homes {
		n := int64(h.References)
		bytes := c.BodyBytes*n/max(int64(c.Messages), 1) + n*checkpointRecordBytes
		d.placed(h.File, int(bytes), int(n))
	}
}

// SparsePages returns a page file whose remaining pages should be read back into memory, so that the
// file can be removed. ok is false unless the page files waste a lot of space or a file has failed to
// sync.
func (d *Disk) SparsePages() (number uint32, ok bool) {
	p := &d.pages
	p.mu.Lock()
	defer p.mu.Unlock()
	var total, live, least int64
	for _, f := range p.files {
		if f == p.current {
			continue
		}
		n := f.refs.Load() * pageSectionBytes
		if f.failed && n > 0 {
			return f.number, true
		}
		total += f.bytes
		live += n
		if n > 0 && (!ok || n < least) {
			number, least, ok = f.number, n, true
		}
	}
	return number, ok && total > 4*live+4*pageFileBytes && least*4 < pageFileBytes
}

// UnneededPages returns the size of the page files to whose pages nothing refers any more. The next
// checkpoint removes them.
func (d *Disk) UnneededPages() (bytes int64) {
	p := &d.pages
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.files {
		if f.refs.Load() == 0 {
			bytes += f.bytes
		}
	}
	return bytes
}

// pageSectionBytes is the approximate size of a full page in a page file.
const pageSectionBytes = 4200

// InPageFile reports whether a cold page is in this page file.
func InPageFile(c *queue.Cold, number uint32) bool { return pagePlaceFile(c.Place) == number }

// RefersTo reports whether a cold page has references into this log file.
func RefersTo(c *queue.Cold, number uint32) bool {
	for _, h := range c.Homes {
		if h.File == number {
			return true
		}
	}
	return false
}

// openNamed opens a page file that the checkpoint being read needs.
func (p *pageFiles) openNamed(d *Disk, number uint32) (*pageFile, error) {
	if f := p.files[number]; f != nil {
		return f, nil
	}
	name := pageFileName(number)
	f, err := d.cfg.FS.OpenRead(filepath.Join(d.cfg.Dir, name))
	if err != nil {
		return nil, errOpening(name, err)
	}
	size, err := f.Size()
	if err != nil {
		f.Close() // read only
		return nil, err
	}
	file := &pageFile{number: number, f: f, bytes: size, synced: true, shut: true}
	p.set(number, file)
	return file, nil
}

// sync makes the pages in these files durable. After a failed sync it never tries the file again,
// because a second sync could falsely succeed. From then on no checkpoint may rely on the file, and
// SparsePages returns it.
func (p *pageFiles) sync(wanted map[uint32]bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	for number := range wanted {
		f := p.files[number]
		if f.synced {
			continue
		}
		if f.failed {
			return fmt.Errorf("%s has failed to sync before", pageFileName(number))
		}
		// Holding the lock does no harm: the goroutine that calls this also spills the pages.
		if err := f.f.Sync(); err != nil {
			f.failed = true
			if p.current == f {
				p.current = nil
			}
			return err
		}
		f.synced = true
	}
	return nil
}

// nowNamed removes the files that nothing needs any more. named are the files that the current
// checkpoint needs.
func (p *pageFiles) nowNamed(d *Disk, named map[uint32]bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for number, f := range p.files {
		if f != p.current && f.synced {
			f.readOnly(d)
		}
		if named[number] || f.refs.Load() > 0 {
			continue
		}
		if f == p.current {
			p.current = nil
		}
		f.f.Close()
		d.cfg.FS.Remove(filepath.Join(d.cfg.Dir, pageFileName(number))) // if it stays, the next start removes it
		p.set(number, nil)
	}
}

// tidy removes left-over page files at a start.
func (p *pageFiles) tidy(d *Disk) {
	names, err := d.cfg.FS.List(d.cfg.Dir)
	if err != nil {
		return // the next start tries again
	}
	for _, name := range names {
		digits, ok := strings.CutPrefix(name, pageFilePrefix)
		number, err := strconv.ParseUint(digits, 10, 32)
		if !ok || err != nil {
			continue
		}
		p.last = max(p.last, uint32(number))
		if p.files[uint32(number)] == nil {
			d.cfg.FS.Remove(filepath.Join(d.cfg.Dir, name))
		}
	}
}

func (p *pageFiles) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.files {
		f.f.Close() // everything that matters has been synced
	}
	p.filesMu.Lock()
	defer p.filesMu.Unlock()
	p.files, p.current = map[uint32]*pageFile{}, nil
}
