package durable

import (
	"cmp"
	"log/slog"
	"slices"

	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// The index of a queue takes 16 bytes per message. When all indexes together exceed a budget, the
// janitor moves pages from the middle of long queues to page files. They are loaded again when
// their turn comes.

const (
	// DefaultIndexBytes is the default budget. It is enough for four million messages.
	DefaultIndexBytes = 64 << 20
	// pageIndexBytes is the size of a page in memory.
	pageIndexBytes = queue.PageLen*16 + 128
	// spillRun is how many pages are copied under a queue's lock at a time.
	spillRun = 16
	// restRounds is after how many rounds queues release memory that they have not used meanwhile.
	restRounds = 60
)

// WarmHead loads the pages at the head of a queue into memory. It blocks on the disk. Called
// without locks; afterwards the caller lets the queue go on.
func WarmHead(log store.Log, logger *slog.Logger, q Queue) {
	var pages []queue.ColdPage
	q.Locked(func(m *queue.Machine) { pages = m.ColdHead(nil) })
	Warm(log, logger, q, pages)
}

// Warm loads pages of a queue into memory, or sets them aside if they cannot be read. It blocks on
// the disk. Called without locks.
func Warm(log store.Log, logger *slog.Logger, q Queue, pages []queue.ColdPage) {
	var img queue.Image
	for _, at := range pages {
		err := log.LoadPage(q.ID(), at, &img)
		q.Locked(func(m *queue.Machine) {
			switch {
			case !m.IsCold(at):
			case err == nil && m.Learn(at, &img):
			case err == nil && m.Warm(at, &img):
				log.FreePage(at.Cold)
			case log.Err() != nil || vfs.IsNoDescriptor(err):
				// Errors after the log has stopped, or for lack of file descriptors, say nothing
				// about the messages. The queue asks again.
			case m.Lose(at):
				logger.Error("a page of a queue's index cannot be read: its messages are set aside",
					"queue", q.Name(), "vhost", q.VHostName(), "messages", at.Cold.Messages, "error", err)
			}
		})
	}
}

// spillIndex moves pages to the disk until the index is within its budget. Only the janitor calls
// it.
func (j *Janitor) spillIndex(budgetBytes int64) {
	queues := j.e.Queues()
	pages := make([]int, len(queues))
	total := int64(0)
	j.rounds++
	for i, q := range queues {
		q.Locked(func(m *queue.Machine) {
			if j.rounds%restRounds == 0 {
				m.Rest()
			}
			pages[i] = m.HotPages()
		})
		total += int64(pages[i]) * pageIndexBytes
	}
	j.e.CountIndex(total)
	if total <= budgetBytes {
		return
	}
	defer func() { j.e.CountIndex(total) }()
	hot := make(map[Queue]int, len(queues))
	for i, q := range queues {
		hot[q] = pages[i]
	}
	slices.SortFunc(queues, func(a, b Queue) int { return cmp.Compare(hot[b], hot[a]) })
	// Go below the budget by a margin, so that the next rounds need not move single pages. Pages
	// that will be consumed next stay in memory, unless the budget cannot be kept otherwise.
	goal := budgetBytes / 16 * 15
	for _, keep := range []int{queue.WarmAhead, 0} {
		for _, q := range queues {
			if total <= goal || hot[q] < 2 {
				break
			}
			n, err := j.spillQueue(q, keep, (total-goal)/pageIndexBytes+1)
			total -= n * pageIndexBytes
			hot[q] -= int(n)
			if err != nil {
				j.logger.Warn("cannot move the index of long queues to disk, so it stays in memory", "error", err)
				return
			}
		}
	}
}

// spillQueue moves up to most pages of a queue to the disk, and returns how many it has moved.
func (j *Janitor) spillQueue(q Queue, keep int, most int64) (spilled int64, err error) {
	imgs := make([]queue.Image, spillRun)
	var at queue.Cursor
	for more := true; more && spilled < most; {
		n := 0
		more = q.Locked(func(m *queue.Machine) { n, more = m.TakeSpill(&at, keep, imgs) }) && more
		if n == 0 {
			continue
		}
		cold, err := j.disk.SpillPages(q.ID(), imgs[:n])
		if err != nil {
			return spilled, err
		}
		taken := make([]bool, len(cold))
		q.Locked(func(m *queue.Machine) {
			for i, c := range cold {
				taken[i] = m.Spill(&imgs[i], c)
			}
		})
		for i, c := range cold {
			if taken[i] {
				spilled++
			} else {
				j.disk.FreePage(c)
			}
		}
	}
	return spilled, nil
}

// warmWhere loads all pages on the disk that match.
func (j *Janitor) warmWhere(match func(*queue.Cold) bool) {
	for _, q := range j.e.Queues() {
		var at queue.Cursor
		for more := true; more && !j.ended(); {
			var pages []queue.ColdPage
			more = q.Locked(func(m *queue.Machine) { pages, more = m.ColdWhere(&at, match, nil) }) && more
			Warm(j.disk, j.logger, q, pages)
		}
	}
}

// tidyPages frees a page file of which little is still needed. Its pages are loaded into memory,
// and the next spill writes them to another file.
func (j *Janitor) tidyPages() {
	if number, ok := j.disk.SparsePages(); ok {
		j.warmWhere(func(c *queue.Cold) bool { return !c.Lost && store.InPageFile(c, number) })
	}
}
