package seglog

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

const (
	logPrefix   = "log-"
	sparePrefix = "spare-"
	lockName    = "LOCK"
)

func (f *logFile) name() string { return logName(f.number) }

func logName(number uint32) string { return fmt.Sprintf("%s%08d", logPrefix, number) }

// files holds the log files on the disk and the manifest that names them.
type files struct {
	mu       sync.Mutex // guards the fields below, and writes of the manifest
	manifest *manifest
	spares   []string // names, ready for use
	making   bool     // a goroutine is making a spare
	lastName int      // number of the newest spare name
	begun    int      // files of the usual size begun since the last TidySpares
	busy     int      // recently the most files begun between two calls of TidySpares
	calm     int      // calls of TidySpares since busy was last reached
	closed   bool
	// reserveBytes is the size of the reserve, 0 if there is none. reserveBase is its size
	// when it was made or found. full says that it has been cut since.
	reserveBytes, reserveBase int64
	full                      atomic.Bool // read without mu
	old                       []oldFile

	// writing is the newest file, nil at first. Only the committer uses it and its number.
	writing       vfs.File
	writingNumber uint32
	reading       vfs.FS // opens files for reading only, without waiting for a descriptor

	// openMu is never held during a read, because the committer needs it for every batch.
	openMu  sync.Mutex
	open    map[uint32]vfs.File
	readers map[vfs.File]int // reads in progress; see closeUnlessRead
	spareWG sync.WaitGroup
}

// openForWrite returns the file. Before its first use it creates the file and names it in
// the manifest. Only the committer calls it.
func (l *Log) openForWrite(f *logFile) (vfs.File, error) {
	l.files.openMu.Lock()
	h := l.files.open[f.number]
	l.files.openMu.Unlock()
	if h != nil {
		l.makeSpares(f)
		return h, nil
	}
	if l.files.writing != nil {
		l.files.writing.Direct(false) // it is full, and may be dropped once it is no longer the newest
	}
	h, err := l.makeFile(f)
	if err != nil {
		return nil, err
	}
	if err := l.nameFile(f, h, manifestFile{}, f.firstLSN); err != nil {
		return nil, err
	}
	l.readOnly()
	l.files.writing, l.files.writingNumber = h, f.number
	return h, nil
}

// readOnly reopens the previous log file, which is synced and full, for reading only. The
// file system then decides how many such files hold a descriptor (vfs.Handles). Only the
// committer calls it.
func (l *Log) readOnly() {
	old, number := l.files.writing, l.files.writingNumber
	if old == nil {
		return
	}
	h, err := l.files.reading.OpenRead(filepath.Join(l.cfg.Dir, logName(number)))
	if err != nil {
		return // the file has been dropped, or no descriptor is free: keep the old handle
	}
	l.files.openMu.Lock()
	if l.files.open[number] == old {
		l.files.open[number], h = h, old
	}
	l.files.closeUnlessRead(h)
	l.files.openMu.Unlock()
}

// awaitDescriptor waits a moment for a free file descriptor and reports whether to try
// again. A log in use keeps trying as long as it takes: nothing has failed, and the
// goroutines that wait for a position simply wait longer. While the log is opened or
// closed, the number of tries is limited.
func (l *Log) awaitDescriptor(tries int) bool {
	if l.inline {
		return false
	}
	l.mu.Lock()
	ending := l.ending
	l.mu.Unlock()
	if ending && tries > int(descriptorWaitClosing/descriptorPause) {
		return false
	}
	if tries%int(descriptorSay/descriptorPause) == 1 {
		l.logger.Warn("no file descriptor is free: the log and all confirms wait for one", "tries", tries)
	}
	time.Sleep(descriptorPause)
	return true
}

const (
	// A log that lacks a file descriptor tries again after descriptorPause and logs a
	// warning every descriptorSay. A log that is being closed gives up after
	// descriptorWaitClosing.
	descriptorPause       = 20 * time.Millisecond
	descriptorSay         = 10 * time.Second
	descriptorWaitClosing = 5 * time.Second
)

// makeFile makes a log file, from a spare if one fits. The manifest does not name it yet,
// so the next start removes it if the process crashes now.
func (l *Log) makeFile(f *logFile) (vfs.File, error) {
	path := filepath.Join(l.cfg.Dir, f.name())
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	if f.bytes == l.cfg.FileBytes {
		l.files.begun++
		if len(l.files.spares) > 0 {
			return l.useSpare(path)
		}
	}
	h, err := l.createFile(path, f, true)
	if vfs.IsNoSpace(err) && l.cutOld() {
		h, err = l.createFile(path, f, true)
	}
	if vfs.IsNoSpace(err) && f.bytes < l.cfg.FileBytes && len(l.files.spares) > 0 {
		return l.useSpare(path) // larger than needed, but it already has its space
	}
	if vfs.IsNoSpace(err) && l.cutReserve() {
		h, err = l.createFile(path, f, true)
	}
	if vfs.IsNoSpace(err) {
		h, err = l.createFile(path, f, false) // it grows as it is written, as far as the disk allows
	}
	if err != nil {
		return nil, fmt.Errorf("make %s: %w", f.name(), err)
	}
	return h, nil
}

// createFile creates a log file. If fill is set and the file is small, it allocates all of
// its space.
func (l *Log) createFile(path string, f *logFile, fill bool) (vfs.File, error) {
	h, err := l.cfg.FS.Create(path)
	if err == nil && fill && f.bytes <= l.cfg.FirstFileBytes {
		err = h.ZeroFill(f.bytes)
	}
	if err == nil {
		return h, nil
	}
	if h != nil {
		h.Close() // nothing has been written, so only the first error matters
	}
	return nil, err
}

// useSpare renames a spare to the given path and opens it. Called with files.mu held.
func (l *Log) useSpare(path string) (vfs.File, error) {
	last := len(l.files.spares) - 1
	spare := l.files.spares[last]
	l.files.spares = l.files.spares[:last]
	if err := l.cfg.FS.Rename(filepath.Join(l.cfg.Dir, spare), path); err != nil {
		return nil, fmt.Errorf("use %s: %w", spare, err)
	}
	h, err := l.cfg.FS.Open(path)
	if err != nil {
		return nil, fmt.Errorf("use %s: %w", spare, err)
	}
	// The zeros of a spare are on the disk, so direct writes are possible, and they cost
	// less than writes through the page cache. Batches that are read again soon are in
	// resident blocks.
	h.Direct(true)
	return h, nil
}

// nameFile makes the file's name durable and then puts it into the manifest. From then on
// recovery reads the file, and takes its name as proof that everything below its first
// LSN is durable. The same replacement of the manifest cuts an older file if cut names one,
// and drops an older file without records. durable is the durable position for the
// manifest. On error h is closed.
func (l *Log) nameFile(f *logFile, h vfs.File, cut manifestFile, durable LSN) error {
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	m := *l.files.manifest
	m.clean, m.files, m.durable = 0, nil, max(m.durable, durable)
	var empty []uint32
	for _, old := range l.files.manifest.files {
		if old.firstLSN == f.firstLSN {
			empty = append(empty, old.number)
			continue
		}
		if old.number == cut.number {
			old = cut
		}
		m.files = append(m.files, old)
	}
	m.files = append(m.files, manifestFile{number: f.number, nonce: f.nonce, bytes: f.bytes, firstLSN: f.firstLSN})
	err := l.cfg.FS.SyncDir(l.cfg.Dir)
	if err == nil {
		err = l.writeManifest(&m)
	}
	if err != nil {
		h.Close() // the log stops with err, whatever Close returns
		return fmt.Errorf("name %s in %s: %w", f.name(), manifestName, err)
	}
	l.files.manifest = &m
	l.files.openMu.Lock()
	l.files.open[f.number] = h
	l.files.openMu.Unlock()
	for _, number := range empty {
		l.forget(number)
		// If the file cannot be removed, the next start does it, because the manifest does
		// not name it.
		_ = l.cfg.FS.Remove(filepath.Join(l.cfg.Dir, logName(number)))
	}
	return nil
}

// forget removes a file that the manifest no longer names from memory.
func (l *Log) forget(number uint32) {
	l.mu.Lock()
	f := l.table.Load().get(number)
	l.table.Store(l.table.Load().without(number))
	l.resident = slices.DeleteFunc(l.resident, func(r residentBlock) bool {
		if r.f == f {
			l.residentN -= int64(len(r.b.buf))
		}
		return r.f == f
	})
	l.mu.Unlock()
	l.files.openMu.Lock()
	if h := l.files.open[number]; h != nil {
		l.files.closeUnlessRead(h)
		delete(l.files.open, number)
	}
	l.files.openMu.Unlock()
}

// makeSpares starts a goroutine that prepares files in advance, once the current file is
// half full. So a broker with little to do keeps only one small file.
func (l *Log) makeSpares(f *logFile) {
	if l.cfg.Spares < 0 {
		return
	}
	l.mu.Lock()
	half := l.file != f || l.at > f.bytes/2
	l.mu.Unlock()
	if !half {
		return
	}
	l.files.mu.Lock()
	start := !l.files.making && !l.files.closed && len(l.files.spares) < l.cfg.Spares
	if start {
		l.files.making = true
		l.files.spareWG.Add(1)
	}
	l.files.mu.Unlock()
	fill := func() {
		defer l.files.spareWG.Done()
		for l.makeSpare() {
		}
	}
	switch {
	case start && l.inline:
		fill()
	case start:
		go fill()
	}
}

// makeSpare makes one file filled with zeros. It returns true if more may be needed.
func (l *Log) makeSpare() bool {
	l.files.mu.Lock()
	if l.files.closed || len(l.files.spares) >= l.cfg.Spares || !l.roomFor(int64(l.cfg.Spares)) {
		l.files.making = false
		l.files.mu.Unlock()
		return false
	}
	l.files.lastName++
	name := sparePrefix + strconv.Itoa(l.files.lastName)
	l.files.mu.Unlock()

	path := filepath.Join(l.cfg.Dir, name)
	h, err := l.cfg.FS.Create(path)
	if err == nil {
		if err = h.ZeroFill(l.cfg.FileBytes); err == nil {
			err = h.Sync()
		}
		if cerr := h.Close(); err == nil {
			err = cerr
		}
	}
	if err == nil {
		err = l.cfg.FS.SyncDir(l.cfg.Dir)
	}
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	if err != nil {
		// This does no harm: log files are then made when they are needed.
		l.logger.Warn("cannot keep a spare log file", "error", err)
		l.cfg.FS.Remove(path)
		l.files.making = false
		return false
	}
	l.files.spares = append(l.files.spares, name)
	return true
}

// Drop deletes a log file, or keeps it as a spare. None of its records can be read
// afterwards. The file must be the oldest one or below the checkpoint, because recovery needs the
// records from the checkpoint on without a gap. The newest file cannot be dropped, because it
// says which LSN comes next. After an error, the file either still exists or is removed at
// the next start.
func (l *Log) Drop(number uint32) error {
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	if err := l.mayDrop(number); err != nil {
		return fmt.Errorf("seglog: drop %s: %w", logName(number), err)
	}
	m := *l.files.manifest
	m.durable = max(m.durable, l.Durable())
	size := int64(0)
	m.files = slices.DeleteFunc(slices.Clone(m.files), func(f manifestFile) bool {
		if f.number == number {
			size = f.bytes
		}
		return f.number == number
	})
	if err := l.freeing(func() error { return l.writeManifest(&m) }); err != nil {
		return fmt.Errorf("seglog: drop %s: %w", logName(number), err)
	}
	l.files.manifest = &m
	l.forget(number)
	path := filepath.Join(l.cfg.Dir, logName(number))
	if n := len(l.files.spares); size == l.cfg.FileBytes && n < l.sparesToKeep() && l.roomFor(0) {
		l.files.lastName++
		name := sparePrefix + strconv.Itoa(l.files.lastName)
		if err := l.cfg.FS.Rename(path, filepath.Join(l.cfg.Dir, name)); err == nil {
			l.files.spares = append(l.files.spares, name)
			return nil
		}
	}
	if err := l.cfg.FS.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("seglog: drop %s: %w", logName(number), err)
	}
	return nil
}

const (
	// maxSpares limits the number of spares of a busy log.
	maxSpares = 16
	// calmRounds is the number of calls of TidySpares after which a log keeps one spare
	// less. So when load returns, it finds the files of the last time.
	calmRounds = 30
)

// sparesToKeep returns how many dropped files are kept as spares. Besides the usual number,
// these are as many as a busy log begins between two calls of TidySpares, because the owner
// drops files only then. Filling a new file with zeros each time would cost the disk as
// much as the log itself. Called with files.mu held.
func (l *Log) sparesToKeep() int {
	if l.cfg.Spares < 0 {
		return 0
	}
	return max(l.cfg.Spares, min(maxSpares, l.cfg.Spares+max(l.files.begun, l.files.busy)))
}

// TidySpares removes the spares that are left over from a busy time, and all spares if
// space is short. The owner calls it regularly, after it has dropped the files that it can.
func (l *Log) TidySpares() {
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	l.files.calm++
	if n := l.files.begun; n >= l.files.busy {
		l.files.busy, l.files.calm = n, 0
	} else if l.files.calm >= calmRounds {
		l.files.busy, l.files.calm = l.files.busy-1, 0
	}
	l.files.begun = 0
	l.lookAtSpace()
	keep := l.sparesToKeep()
	if !l.roomFor(0) {
		l.files.busy, keep = 0, 0
	}
	for n := len(l.files.spares); n > keep && !l.files.closed; n-- {
		// If the spare cannot be removed, the next start does it.
		_ = l.cfg.FS.Remove(filepath.Join(l.cfg.Dir, l.files.spares[n-1]))
		l.files.spares = l.files.spares[:n-1]
	}
}

// mayDrop returns the reason why a file cannot be dropped, or nil. Called with files.mu
// held.
func (l *Log) mayDrop(number uint32) error {
	if l.files.closed {
		return ErrClosed
	}
	if err := l.Err(); err != nil {
		return err
	}
	named := l.files.manifest.files
	switch {
	case len(named) <= 1 || named[len(named)-1].number == number:
		return errors.New("it is the newest file")
	case named[0].number == number:
		return nil
	}
	for i, f := range named {
		if f.number == number && l.files.manifest.below(i) {
			return nil
		}
	}
	return errors.New("it is neither the oldest file nor below the checkpoint")
}

// FileInfo describes a log file.
type FileInfo struct {
	Number   uint32
	Bytes    int64
	FirstLSN LSN
}

// Files lists the log files in order, the current one last.
func (l *Log) Files() []FileInfo {
	var out []FileInfo
	for _, f := range l.table.Load().files {
		if f != nil {
			out = append(out, FileInfo{f.number, f.bytes, f.firstLSN})
		}
	}
	return out
}

// numbered returns the number in a name such as log-00000007, or 0 if it is not such a
// name.
func numbered(name string) uint32 {
	digits, ok := strings.CutPrefix(name, logPrefix)
	n, err := strconv.ParseUint(digits, 10, 32)
	if !ok || err != nil || logName(uint32(n)) != name {
		return 0
	}
	return uint32(n)
}

// spareNumber returns the number in a name such as spare-7, or 0 if it is not such a name.
func spareNumber(name string) int {
	digits, ok := strings.CutPrefix(name, sparePrefix)
	n, err := strconv.Atoi(digits)
	if !ok || err != nil || sparePrefix+strconv.Itoa(n) != name {
		return 0
	}
	return n
}

// tidyDir removes what an interrupted run has left behind, and collects the spares. It
// touches only files whose names belong to the log.
func (l *Log) tidyDir() error {
	names, err := l.cfg.FS.List(l.cfg.Dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		path := filepath.Join(l.cfg.Dir, name)
		stale := name == manifestNewName || name == reserveNewName
		if name == reserveName {
			if l.files.reserveBytes, err = l.cfg.FS.Stat(path); err != nil {
				return err
			}
			l.files.reserveBase = l.files.reserveBytes
		}
		if n := numbered(name); n > 0 {
			stale = !l.files.manifest.names(n)
		}
		if n := spareNumber(name); n > 0 {
			size, err := l.cfg.FS.Stat(path)
			stale = err != nil || size != l.cfg.FileBytes || len(l.files.spares) >= l.cfg.Spares
			if !stale {
				l.files.spares = append(l.files.spares, name)
				l.files.lastName = max(l.files.lastName, n)
			}
		}
		if stale {
			if err := l.cfg.FS.Remove(path); err != nil {
				return fmt.Errorf("remove what an earlier run has left: %w", err)
			}
		}
	}
	return nil
}
