package seglog

import "time"

// classes is the number of classes in a histogram of Stats. Each class but the last has an
// upper bound. The last one counts the values above all bounds.
const classes = 13

// SyncBounds returns the upper bounds for the duration of a write with its sync.
func SyncBounds() [classes - 1]time.Duration {
	const us, ms = time.Microsecond, time.Millisecond
	return [...]time.Duration{50 * us, 100 * us, 250 * us, 500 * us, ms, 2 * ms, 5 * ms, 10 * ms, 25 * ms, 100 * ms, 500 * ms, 2500 * ms}
}

// BatchBounds returns the upper bounds for the number of bytes that became durable
// together.
func BatchBounds() [classes - 1]int64 {
	return [...]int64{1 << 10, 4 << 10, 8 << 10, 16 << 10, 32 << 10, 64 << 10, 128 << 10, 256 << 10, 512 << 10, 1 << 20, 4 << 20, 16 << 20}
}

// Stats says how the log has written since it was opened.
type Stats struct {
	Syncs, Batches [classes]uint64 // number of writes in each class of SyncBounds and BatchBounds
	SyncTime       time.Duration   // sum of all durations
	BatchBytes     int64           // sum of all bytes
}

// count adds a successful write. Called with l.mu held, once for each sync, not for each
// record.
func (s *Stats) count(took time.Duration, bytes int64) {
	i, syncs := 0, SyncBounds()
	for i < len(syncs) && took > syncs[i] {
		i++
	}
	s.Syncs[i]++
	j, batches := 0, BatchBounds()
	for j < len(batches) && bytes > batches[j] {
		j++
	}
	s.Batches[j]++
	s.SyncTime += took
	s.BatchBytes += bytes
}

// Stats returns the statistics so far.
func (l *Log) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stats
}
