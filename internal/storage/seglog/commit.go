package seglog

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// commit is the committer's loop. As soon as somebody waits for a record, it writes and
// syncs what has gathered. Records that are appended meanwhile gather for the next round.
func (l *Log) commit() {
	defer close(l.done)
	for {
		batches, ending := l.nextBatches(true)
		if len(batches) == 0 && ending || !l.put(batches) {
			return
		}
		// Let the goroutines that were just woken run first, on this processor. The next
		// round usually blocks in a sync, and they would have to wait for another thread.
		runtime.Gosched()
	}
}

// nextBatches takes everything that is due. If wait is set and nothing is due, it waits. If
// another goroutine is doing the committer's work (see Commit), it waits for that to end.
func (l *Log) nextBatches(wait bool) (batches []*batch, ending bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		for l.busy {
			l.work.Wait()
		}
		if batches = l.takeDue(); len(batches) > 0 || l.ending || l.err != nil {
			return batches, l.ending || l.err != nil
		}
		if b := l.idleBatch(); b != nil {
			l.writing, l.busy = []*batch{b}, true
			return l.writing, false
		}
		if !wait {
			return nil, false
		}
		l.work.Wait()
	}
}

// takeDue closes the gathering batch if it is due, and returns all closed batches. If there
// are any, the caller is the committer until it calls finish or fail. Called with l.mu
// held, while nobody else is the committer.
func (l *Log) takeDue() []*batch {
	if g := l.gathering; g != nil && (g.force || l.flush || l.ending || len(l.closed) > 0) {
		l.closeBatch()
	}
	l.flush = false
	l.due.Store(false)
	batches := l.closed
	l.closed = nil
	l.writing, l.busy = batches, len(batches) > 0
	return batches
}

// fastSync decides where Commit works: if the last write with sync took at most this long,
// Commit does the next one in its caller's goroutine.
const fastSync = time.Millisecond

// Commit makes sure that everything reserved with force so far gets written. If here is
// set, nobody else is committing and the disk is fast, it writes in the caller's goroutine,
// because waking the committer would take about as long as the disk does. Otherwise the
// committer writes, and Commit does not wait for it. The caller may hold locks only if here
// is false.
func (l *Log) Commit(here bool) {
	if !l.due.Load() {
		return // nothing was reserved with force, or it is already being written
	}
	l.mu.Lock()
	if here && !l.slow && l.isFree() {
		l.commitHere()
	} else {
		l.work.Signal()
	}
	l.mu.Unlock()
}

// isFree reports whether the caller may become the committer. Called with l.mu held.
func (l *Log) isFree() bool { return !l.busy && !l.inline && !l.ending && l.err == nil }

// commitHere does one round of the committer's work. Called with l.mu held and isFree true.
// It releases l.mu while it writes.
func (l *Log) commitHere() {
	batches := l.takeDue()
	l.mu.Unlock()
	l.put(batches)
	l.mu.Lock()
}

// put writes batches to the disk and syncs them. It returns false if the log has stopped.
func (l *Log) put(batches []*batch) bool {
	if len(batches) == 0 {
		return true
	}
	start := time.Now()
	var err error
	if len(batches) == 1 && batches[0].flags&flagIdle != 0 {
		err = l.writeIdleBatch(batches[0])
	} else {
		err = l.write(batches)
	}
	d := time.Since(start)
	if d > time.Second {
		l.logger.Warn("slow disk: a write with sync took long", "duration", d)
	}
	l.finish(batches, d, err)
	return err == nil
}

// step does one round of the committer's work, for a log without a committer goroutine.
func (l *Log) step() {
	if l.Err() != nil {
		return
	}
	if batches, _ := l.nextBatches(false); !l.put(batches) {
		close(l.done)
	}
}

// write writes batches to the disk. It syncs each file before it begins the next one.
func (l *Log) write(batches []*batch) error {
	for i, b := range batches {
		l.seal(b)
		f, err := l.openForWrite(b.file)
		if err != nil {
			return err
		}
		if err := l.writeBatch(f, b); err != nil {
			return fmt.Errorf("write %s: %w", b.file.name(), err)
		}
		l.written.Add(alignSector(b.end) - b.start)
		l.hand(b.first + LSN(b.records))
		if i+1 == len(batches) || batches[i+1].file != b.file {
			if err := f.Datasync(); err != nil {
				return fmt.Errorf("sync %s: %w", b.file.name(), err)
			}
			l.synced = b.first + LSN(b.records)
		}
	}
	return nil
}

// hand records that everything below the position has been handed to the operating system.
func (l *Log) hand(position LSN) {
	l.handed.Store(uint64(position))
	if l.handedWaits.Load() > 0 {
		l.mu.Lock()
		l.room.Broadcast()
		l.mu.Unlock()
	}
}

// seal waits until every region of the batch is filled, then computes the checksums and
// writes the header.
func (l *Log) seal(b *batch) {
	for tries := 0; b.writers.Load() > 0; tries++ {
		// An appender is still copying, perhaps with a queue locked. It finishes soon
		// unless the scheduler has suspended it.
		if tries < 100 {
			runtime.Gosched()
		} else {
			time.Sleep(20 * time.Microsecond)
		}
	}
	crc := batchCRC(b.file.nonce)
	for _, s := range b.spans() {
		walk(s.bytes, s.at, func(rec []byte, _ int64) bool {
			end := len(rec) - recordCRCBytes
			binary.LittleEndian.PutUint32(rec[end:], checksum(b.file.nonce, rec[:end]))
			return true
		})
		crc.add(s.bytes)
	}
	l.timeMillis = max(l.timeMillis, l.cfg.Now().UnixMilli())
	h := batchHeader{
		flags: b.flags, records: b.records, payloadBytes: uint32(b.end - b.start - batchHeaderBytes),
		firstLSN: b.first, durableLSN: l.synced, timeMillis: l.timeMillis, payloadCRC: crc.sum,
	}
	first := b.blocks[0]
	h.put(first.buf[b.start-first.base:], b.file.nonce)
}

type span struct {
	bytes []byte
	at    int64 // in the file
}

// spans returns the parts of the payload in memory, in order.
func (b *batch) spans() []span {
	var out []span
	at := b.start + batchHeaderBytes
	for _, blk := range b.blocks {
		end := min(b.end, blk.base+int64(len(blk.buf)))
		if at < end {
			out = append(out, span{blk.buf[at-blk.base : end-blk.base], at})
			at = end
		}
	}
	return out
}

// writeBatch writes the header, the payload and the padding up to a whole sector. If the disk
// is full, it cuts the reserve and writes once more. A write may be repeated, unlike a
// sync, because nothing relies on it yet.
func (l *Log) writeBatch(f writerAt, b *batch) error {
	err := b.write(f)
	if vfs.IsNoSpace(err) && l.CutReserve() {
		err = b.write(f)
	}
	return err
}

func (b *batch) write(f writerAt) error {
	at, end := b.start, alignSector(b.end)
	for _, blk := range b.blocks {
		stop := min(end, blk.base+int64(len(blk.buf)))
		if at >= stop {
			continue
		}
		if _, err := f.WriteAt(blk.buf[at-blk.base:stop-blk.base], at); err != nil {
			return err
		}
		at = stop
	}
	return nil
}

type writerAt interface {
	WriteAt(p []byte, off int64) (int, error)
}

// fail stops the log. It tells the owner before it wakes the waiting goroutines, so that
// the owner already knows about the failure when they see the error.
func (l *Log) fail(err error) {
	l.logger.Error("the log has stopped, and the broker confirms no more messages", "error", err)
	if l.cfg.OnFailure != nil {
		l.cfg.OnFailure(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = err
	l.gathering, l.closed = nil, nil // nobody will write them
	l.room.Broadcast()
	l.rest()
}

// finish advances the durable position, or stops the log after an error.
func (l *Log) finish(batches []*batch, took time.Duration, err error) {
	if err != nil {
		l.fail(fmt.Errorf("seglog: the log has stopped: %w", err))
		return
	}
	l.mu.Lock()
	last := batches[len(batches)-1]
	durable := last.first + LSN(last.records)
	moved := l.Durable() < durable
	var bytes int64
	for _, b := range batches {
		bytes += b.end - b.start
	}
	l.backlog -= bytes
	l.durable.Store(uint64(durable))
	l.writing = nil
	if last.flags&flagIdle == 0 { // an idle batch is not synced
		l.slow = took > fastSync
		l.stats.count(took, bytes)
	}
	l.retain(batches)
	l.room.Broadcast()
	l.mu.Unlock()
	if moved && l.cfg.OnDurable != nil {
		l.cfg.OnDurable(durable) // called before anybody else can become the committer, so the calls are in order
	}
	l.mu.Lock()
	l.rest()
	l.mu.Unlock()
}

// rest ends a round of committing. If more is due by now, it wakes the committer goroutine.
// Called with l.mu held.
func (l *Log) rest() {
	l.writing, l.busy = nil, false
	if l.due.Load() || l.flush || l.ending || l.err != nil || len(l.closed) > 0 || l.idle.fired {
		l.work.Signal()
	} else {
		l.startIdleTimer()
	}
}

// retain adds the blocks that are now complete to the resident ones, and evicts the oldest
// beyond the budget. Called with l.mu held.
func (l *Log) retain(batches []*batch) {
	for _, b := range batches {
		// A block stays in memory regardless of the budget while it is being appended to or
		// holds records that are not on the disk yet. It is added later, with another batch
		// or by addFile.
		complete := b.file.bytes
		if p := l.firstPending(b.file); p != nil {
			complete = p.start
		} else if b.file == l.file {
			complete = l.at
		}
		for _, blk := range b.blocks {
			if blk.base+int64(len(blk.buf)) <= complete {
				l.keep(b.file, blk)
			}
		}
	}
}

// keep adds a block to the resident ones. Called with l.mu held.
func (l *Log) keep(f *logFile, blk *block) {
	for _, r := range l.resident {
		if r.b == blk {
			return
		}
	}
	l.resident = append(l.resident, residentBlock{f, blk})
	l.residentN += int64(len(blk.buf))
	l.evict(l.cfg.ResidentBytes)
}

// evict drops the oldest resident blocks until at most this many bytes are left. It always
// keeps one block. Called with l.mu held.
func (l *Log) evict(most int64) {
	for l.residentN > most && len(l.resident) > 1 {
		old := l.resident[0]
		l.resident = slices.Delete(l.resident, 0, 1)
		l.residentN -= int64(len(old.b.buf))
		old.f.drop(old.b)
	}
}

// TidyBlocks evicts the durable blocks if the log has been idle since the last call:
// nothing was appended, and nothing was read from the disk. The owner calls it regularly.
func (l *Log) TidyBlocks() {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := [2]uint64{uint64(l.nextLSN), l.loads}
	if now == l.lookedAt {
		l.evict(0)
	}
	l.lookedAt = now
}
