package seglog

import (
	"fmt"
	"time"
)

// No later header says that the last synced batches are durable. If they are damaged,
// recovery cannot tell this from a torn tail, and it has to write them again. So when
// nothing has been appended for a while, the committer writes a batch without records,
// whose header names the durable position. This batch is not synced: if it is lost,
// recovery is no worse off than without it.

// idleState is the state of this mechanism. Guarded by Log.mu.
type idleState struct {
	timer    *time.Timer // nil if it is not running
	fired    bool        // the timer has fired
	since    LSN         // the durable position when the timer was started
	recorded LSN         // the durable position in the newest header on the disk
}

// idleBatch returns the idle batch if one is due now. Otherwise it starts the timer that wakes
// the committer when one may be due. The committer calls it with l.mu held, when it has
// nothing else to do.
func (l *Log) idleBatch() *batch {
	i := &l.idle
	fired := i.fired
	i.fired = false
	if l.cfg.IdleDelay < 0 || l.file == nil || i.recorded == l.synced || l.gathering != nil {
		return nil
	}
	if !fired || i.since != l.synced {
		l.startIdleTimer()
		return nil
	}
	i.recorded = l.synced
	if l.at+sectorBytes > l.file.bytes {
		return nil // the next file says it: naming a file shows it, too
	}
	b := l.openBatch(0)
	b.flags = flagIdle
	l.closeBatch()
	l.closed = nil
	return b
}

// writeIdleBatch writes an idle batch.
func (l *Log) writeIdleBatch(b *batch) error {
	f, err := l.openForWrite(b.file)
	if err != nil {
		return err
	}
	l.seal(b)
	if err := l.writeBatch(f, b); err != nil {
		return fmt.Errorf("write %s: %w", b.file.name(), err)
	}
	return nil
}

// startIdleTimer starts the timer that wakes the committer when one may be due. Called with
// l.mu held.
func (l *Log) startIdleTimer() {
	i := &l.idle
	if l.cfg.IdleDelay < 0 || i.timer != nil || i.fired {
		return
	}
	i.since = l.synced
	i.timer = time.AfterFunc(l.cfg.IdleDelay, func() {
		l.mu.Lock()
		i.timer, i.fired = nil, true
		l.work.Signal()
		l.mu.Unlock()
	})
}
