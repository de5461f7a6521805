package seglog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Config configures a Log. FS and Dir are required.
type Config struct {
	FS  vfs.FS
	Dir string

	// FileBytes is the size of a log file. A region that is larger gets a file of its own
	// size. 0 means 64 MiB.
	FileBytes int64
	// FirstFileBytes is the size of the first file of a run. It is small so that opening is
	// quick. 0 means 4 MiB.
	FirstFileBytes int64
	// BatchBytes limits the size of a batch, except for a single larger region. 0 means 4
	// MiB.
	BatchBytes int64
	// BacklogBytes is the number of bytes not yet durable above which WaitRoom waits. 0
	// means 32 MiB.
	BacklogBytes int64
	// ResidentBytes limits the blocks that stay in memory after they are durable. 0 means
	// 16 MiB.
	ResidentBytes int64
	// FlushDelay is how long records that nobody waits for may stay in memory before they
	// are written. 0 means 50 ms.
	FlushDelay time.Duration
	// IdleDelay is how long the log must be idle before it writes down the durable
	// position, without a sync. 0 means 200 ms, negative means never.
	IdleDelay time.Duration
	// Spares is how many spare files are kept ready. 0 means 2, negative means none.
	Spares int
	// MinFreeBytes is the free space that the owner wants to keep. The log uses spares and
	// files of the full size only on disks with much more free space than that.
	MinFreeBytes int64

	// Inline makes a log without goroutines, for simulations: WaitDurable writes and syncs in
	// its caller's goroutine, and only one goroutine may use the log. FlushDelay and
	// IdleDelay have no effect.
	Inline bool

	Now    func() time.Time // nil: time.Now
	Random func() uint64    // makes nonces; nil: crypto/rand
	// OnCheckpoint receives the checkpoint, if there is one, before any record is visited.
	OnCheckpoint func(Checkpoint) error
	// OnDurable receives the durable position whenever it advances. The goroutine that acts
	// as the committer (see Commit and WaitDurable) calls it, one call at a time and
	// without locks held. It must not call Commit, WaitDurable, Close or Abandon, because
	// these wait for it.
	OnDurable func(LSN)
	// OnFull is called when the disk is full and the reserve has been cut: publishers must
	// stop now. It must not call the log.
	OnFull func()
	// OnScanned is called when recovery knows that nothing is damaged, before it writes
	// anything. The owner may then remove files that it does not need, to make room.
	OnScanned func()
	// OnFailure receives the error that stopped the log. It is called once, under the same
	// rules as OnDurable.
	OnFailure func(error)
	Logger    *slog.Logger // nil: discarded
}

// Log is an open log. Open returns one, and Close ends it.
type Log struct {
	cfg    Config
	lock   io.Closer
	logger *slog.Logger

	table atomic.Pointer[fileTable]

	mu        sync.Mutex
	work      sync.Cond // signals that there is work for the committer
	room      sync.Cond // signals that durable, handed or err has changed
	gathering *batch    // the batch that takes appends, nil if there is none
	closed    []*batch  // batches for the committer, in order
	writing   []*batch  // batches that the committer is writing; they come before closed
	busy      bool      // somebody is the committer: its goroutine, or a caller of Commit or WaitDurable
	file      *logFile  // the file that takes appends, nil until the first one
	lastBlock *block    // the block of file in which the last closed batch ends
	at        int64     // offset in file where the next batch begins
	number    uint32    // number of the newest file, 0 if there is none
	nextLSN   LSN
	backlog   int64       // bytes that are not durable yet
	mostWait  int64       // the backlog above which WaitRoom waits, see BoundBacklog
	loads     uint64      // blocks read from the disk
	lookedAt  [2]uint64   // nextLSN and loads at the last TidyBlocks
	lazy      *time.Timer // the flush timer, nil if it is not running
	flush     bool        // the flush timer has fired
	idle      idleState
	resident  []residentBlock
	residentN int64
	err       error
	ending    bool

	slow  bool // the last write with sync took longer than fastSync
	stats Stats
	// due says that the gathering batch has been reserved with force. It changes only with
	// mu held.
	due atomic.Bool

	nextBytes atomic.Int64 // size of the next file, see lookAtSpace

	written atomic.Int64  // bytes, in this run
	durable atomic.Uint64 // LSN of the first record that may not be durable; all below it are
	// Records below handed have been given to the operating system and survive the end of
	// this process. handedWaits is how many goroutines wait for that.
	handed      atomic.Uint64
	handedWaits atomic.Int32

	timeMillis int64 // time of the newest batch; only the committer uses it

	synced LSN // like durable, but only the committer uses it: it also advances between two files of one round
	files  files
	done   chan struct{}
	inline bool // the log has no goroutines, see openInline
}

type residentBlock struct {
	f *logFile
	b *block
}

// batch is a group of regions that become durable together.
type batch struct {
	file    *logFile
	start   int64 // offset of the header in the file
	end     int64 // offset where the reserved part ends
	first   LSN
	records uint32
	writers atomic.Int32 // regions that are not filled yet
	force   bool         // somebody waits for it
	blocks  []*block
	flags   uint32
}

// ErrClosed is what waits return after Close.
var ErrClosed = errors.New("seglog: closed")

// maxRegionBytes limits the size of a region. Offsets in a file have 36 bits, and larger
// files would not be worth the effort.
const maxRegionBytes = 1 << 30

// Region is reserved space for records, all in one batch. Its owner fills it with Add and
// then calls Done. It must do so soon, because the committer waits for it.
type Region struct {
	b     *batch
	buf   []byte // the part that is not filled yet
	place Place  // of the next record
	next  LSN
	end   LSN // the value that next must reach
	slack int // extra bytes at the end of buf, only in a large region
}

// Reserve reserves space for a group of records that become durable together. bytes is the
// sum of RecordOverhead and the payload for each record. force says that somebody waits for
// the records: the caller must then call Commit or WaitDurable soon. Other records are
// written within FlushDelay. Reserve never blocks on the disk.
//
// After the log has failed or been closed, records in a region are discarded: their
// position never becomes durable, and WaitDurable returns the reason.
func (l *Log) Reserve(records, bytes int, force bool) Region {
	l.mu.Lock()
	defer l.mu.Unlock()
	size := int64(bytes)
	if size > maxRegionBytes || records <= 0 || size < int64(records)*RecordOverhead {
		panic(fmt.Sprintf("seglog: a region of %d records in %d bytes", records, size))
	}
	slack := slackFor(size)
	size += slack
	if l.err != nil || l.ending {
		r := Region{b: &batch{}, buf: make([]byte, size), next: l.nextLSN, end: l.nextLSN + LSN(records), slack: int(slack)}
		l.nextLSN += LSN(records)
		return r
	}
	b := l.gathering
	if b != nil && b.end-b.start+size > l.cfg.BatchBytes {
		l.closeBatch()
		l.work.Signal()
		b = nil
	}
	if b == nil {
		b = l.openBatch(size)
	}
	at := l.fit(b, size)
	if at+size > b.file.bytes {
		l.closeBatch()
		l.work.Signal()
		l.at = b.file.bytes // makes openBatch take the next file
		b = l.openBatch(size)
		at = l.fit(b, size)
	}
	blk := l.blockFor(b, at, size)
	l.backlog += at + size - b.end
	b.end = at + size
	b.records += uint32(records)
	b.writers.Add(1)
	r := Region{b: b, place: makePlace(b.file.number, at), next: l.nextLSN, end: l.nextLSN + LSN(records), slack: int(slack)}
	r.buf = blk.buf[at-blk.base : at-blk.base+size : at-blk.base+size]
	l.nextLSN += LSN(records)
	l.schedule(b, force)
	return r
}

// slackFor returns the extra space that a region needs. In a region larger than a block,
// records that would begin in the last bytes of a block move to the next block (see walk).
// What remains at the end must be long enough for a padding record, wherever the region
// ends.
func slackFor(size int64) int64 {
	if size <= blockBytes {
		return 0
	}
	return RecordOverhead * (size/blockBytes + 4)
}

// schedule makes sure that the committer takes the batch: with the next Commit if somebody
// waits for it, otherwise when the flush timer fires.
func (l *Log) schedule(b *batch, force bool) {
	if force {
		if !b.force {
			b.force = true
			l.due.Store(true)
		}
		return
	}
	if l.lazy == nil && !b.force {
		l.lazy = time.AfterFunc(l.cfg.FlushDelay, func() {
			l.mu.Lock()
			l.lazy, l.flush = nil, true
			l.work.Signal()
			l.mu.Unlock()
		})
	}
}

// fit returns the offset for a region of this size in a batch: the batch's end, or the next
// block boundary if the region would cross one.
func (l *Log) fit(b *batch, size int64) int64 {
	rest := blockBytes - b.end%blockBytes
	if size <= rest || b.end%blockBytes == 0 {
		return b.end
	}
	return b.end + rest
}

// blockFor returns the block that holds [at, at+size), and fills the rest of the block
// before it with padding.
func (l *Log) blockFor(b *batch, at, size int64) *block {
	if gap := at - b.end; gap >= RecordOverhead {
		old := b.file.blocks[b.end/blockBytes].Load()
		putPad(old.buf[b.end-old.base : b.end-old.base+gap])
	}
	blk := b.file.blocks[at/blockBytes].Load()
	if blk == nil {
		blk = b.file.newBlock(at, size)
	}
	if n := len(b.blocks); n == 0 || b.blocks[n-1] != blk {
		b.blocks = append(b.blocks, blk)
	}
	return blk
}

// openBatch begins a batch with room for a region of this size. It uses the next file if
// the current one has no room.
func (l *Log) openBatch(size int64) *batch {
	need := int64(batchHeaderBytes) + size
	if size > blockBytes/2 {
		need += blockBytes // the region may have to begin at a block boundary
	}
	if l.file == nil || l.at+need > l.file.bytes {
		l.nextFile(need)
	}
	b := &batch{file: l.file, start: l.at, end: l.at + batchHeaderBytes, first: l.nextLSN}
	blk := b.file.blocks[b.start/blockBytes].Load()
	if blk == nil {
		blk = b.file.newBlock(b.start, batchHeaderBytes)
	}
	b.blocks = append(b.blocks, blk)
	l.backlog += batchHeaderBytes
	l.gathering = b
	return b
}

// closeBatch closes the gathering batch and hands it to the committer.
func (l *Log) closeBatch() {
	b := l.gathering
	l.gathering = nil
	l.closed = append(l.closed, b)
	l.lastBlock = b.blocks[len(b.blocks)-1]
	l.at = alignSector(b.end)
}

// nextFile switches to a new file. At first the file exists only in memory: the committer
// creates it before it writes to it.
func (l *Log) nextFile(need int64) {
	size := l.cfg.FirstFileBytes
	if l.file != nil {
		size = l.NextFileBytes()
	}
	l.addFile(max(size, alignBlock(need)))
}

// addFile makes a new file of this size the current one. Called with l.mu held.
func (l *Log) addFile(size int64) {
	old := l.file
	l.number++
	l.file = newLogFile(manifestFile{number: l.number, nonce: l.cfg.Random(), bytes: size, firstLSN: l.nextLSN})
	l.at = 0
	l.table.Store(l.table.Load().with(l.file))
	// The block that was being appended to is now complete. If a batch that is not durable
	// yet ends in it, finish keeps the block when that batch is durable.
	if old != nil && l.lastBlock != nil && l.firstPending(old) == nil {
		l.keep(old, l.lastBlock)
	}
	l.lastBlock = nil
}

// firstPending returns the first batch of a file that is not durable yet, nil if there is
// none. Called with l.mu held.
func (l *Log) firstPending(f *logFile) *batch {
	for _, list := range [...][]*batch{l.writing, l.closed} {
		for _, b := range list {
			if b.file == f {
				return b
			}
		}
	}
	if b := l.gathering; b != nil && b.file == f {
		return b
	}
	return nil
}

// Add begins the next record. It returns the payload for the caller to fill, the record's
// place and its LSN. The records of a region must add up to the reserved size. Type 0
// belongs to the log itself.
func (r *Region) Add(typ uint8, payloadBytes int) (payload []byte, at Place, lsn LSN) {
	if typ == typePad {
		panic("seglog: record type 0")
	}
	return r.add(Record{Type: typ}, payloadBytes)
}

// add is Add with a type, version and shard from head.
func (r *Region) add(head Record, payloadBytes int) (payload []byte, at Place, lsn LSN) {
	n := payloadBytes + RecordOverhead
	r.skipBlockEnd()
	b := r.buf[:n]
	binary.LittleEndian.PutUint32(b, uint32(n))
	b[4], b[5] = head.Type, head.Version
	binary.LittleEndian.PutUint16(b[6:], head.Shard)
	at, lsn = r.place, r.next
	r.buf = r.buf[n:]
	r.place += Place(n)
	r.next++
	return b[recordHeaderBytes : n-recordCRCBytes : n-recordCRCBytes], at, lsn
}

// skipBlockEnd leaves the last bytes of a block zero if they are too few for a record. This
// happens only within a region that is larger than a block.
func (r *Region) skipBlockEnd() {
	if r.slack == 0 {
		return
	}
	if rest := int(blockBytes - r.place.Offset()%blockBytes); rest < RecordOverhead {
		r.buf, r.place, r.slack = r.buf[rest:], r.place+Place(rest), r.slack-rest
	}
}

// Done hands the region to the committer. It returns the position that the log must reach
// for the region to be durable. It panics if the region is not completely filled.
func (r *Region) Done() LSN {
	if len(r.buf) != r.slack || r.next != r.end {
		panic(fmt.Sprintf("seglog: %d bytes and %d records of a region were not filled", len(r.buf)-r.slack, r.end-r.next))
	}
	if r.slack > 0 {
		r.skipBlockEnd()
		putPad(r.buf)
	}
	r.b.writers.Add(-1)
	return r.next
}

// Durable returns the durable position: every record with a lower LSN is durable.
func (l *Log) Durable() LSN { return LSN(l.durable.Load()) }

// End returns the position behind everything reserved so far.
func (l *Log) End() LSN {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.nextLSN
}

// WaitDurable waits until every record below the position is durable or the log has failed.
// Done returns such a position. If nobody else is committing, WaitDurable does the
// committer's work itself, so it may call OnDurable. The caller must not hold locks.
func (l *Log) WaitDurable(position LSN) error {
	if l.Durable() >= position {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.force()
	if l.inline {
		l.mu.Unlock()
		l.step()
		l.mu.Lock()
	}
	for l.Durable() < position && l.err == nil {
		if l.isFree() && (l.due.Load() || len(l.closed) > 0) {
			l.commitHere() // as in Commit; this goroutine would have to wait anyway
		} else {
			l.room.Wait()
		}
	}
	if l.Durable() >= position {
		return nil
	}
	return l.err
}

// force makes the gathering batch due, so the next round writes it. Called with l.mu held.
func (l *Log) force() {
	if b := l.gathering; b != nil {
		b.force = true
		l.due.Store(true)
	}
}

// WaitWritten waits until every record below the position has been written, so that it
// survives the end of this process. It need not be synced, so a power loss may still
// destroy it.
func (l *Log) WaitWritten(position LSN) error {
	l.handedWaits.Add(1) // count first, then look: see hand
	defer l.handedWaits.Add(-1)
	survives := func() bool { return LSN(l.handed.Load()) >= position || l.Durable() >= position }
	if survives() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.force()
	l.work.Signal()
	for !survives() && l.err == nil {
		l.room.Wait()
	}
	if survives() {
		return nil
	}
	return l.err
}

// HasRoom reports whether WaitRoom would return at once.
func (l *Log) HasRoom() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.backlog <= l.mostWait
}

// BoundBacklog lowers the backlog above which WaitRoom waits to this many bytes, or sets it
// back to Config.BacklogBytes if bytes is 0. When the disk runs full, what has gathered has to
// fit into the space that the reserve gives back.
func (l *Log) BoundBacklog(bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	most := l.cfg.BacklogBytes
	if bytes > 0 {
		most = min(most, bytes)
	}
	if most > l.mostWait {
		l.room.Broadcast()
	}
	l.mostWait = most
}

// MemoryBytes returns the memory that blocks use: those that are not durable yet, and the
// resident ones.
func (l *Log) MemoryBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.backlog + l.residentN
}

// WaitRoom waits while more than BacklogBytes, or the bound below it, are waiting for the disk. Appenders call it
// before they take locks.
func (l *Log) WaitRoom() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.backlog > l.mostWait && l.err == nil {
		l.room.Wait()
	}
	return l.err
}

// Err returns the error that stopped the log, nil if it is running.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}
