package cluster

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/cluster/replica"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// reportTime is the time between two reports. They count for the time called silence.
const reportTime = time.Second

// report is what a node tells the others about itself from time to time.
type report struct {
	Free    uint64 `json:"free"`    // bytes on its disk
	Elected uint64 `json:"elected"` // how often it has begun to lead
	Copies  uint64 `json:"copies"`  // how often it has sent all files to another node
	// Strangers is how many connections have ended without saying who they are.
	Strangers uint64 `json:"strangers"`
}

// reports are those of all nodes.
type reports struct {
	free, elected, copies, strangers atomic.Uint64 // of this node

	mu      sync.Mutex
	term    uint64 // in which this node last led
	others  map[string]received
	sending map[string]*copying // that this node sends now, by receiver
}

type received struct {
	report
	at time.Time
}

func (r *reports) init() {
	r.free.Store(math.MaxUint64)
	r.others, r.sending = map[string]received{}, map[string]*copying{}
}

func (r *reports) own() report {
	return report{r.free.Load(), r.elected.Load(), r.copies.Load(), r.strangers.Load()}
}

// lead counts the terms in which this node leads.
func (r *reports) lead(term uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.term != term {
		r.term = term
		r.elected.Add(1)
	}
}

func (r *reports) take(name string, new report) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.others[name] = received{new, time.Now()}
}

// of returns the newest report of a node. ok is false if it says nothing any more.
func (r *reports) of(name string) (latest report, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	got := r.others[name]
	return got.report, time.Since(got.at) < silence
}

// copying says that a copy for a node has begun. It is in the status until end is called.
func (r *reports) copying(name string, c *copying) (end func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sending[name] = c
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.sending[name] == c {
			delete(r.sending, name)
		}
	}
}

// copied returns how far the copy for a node is, in bytes, and zeros if there is none.
func (r *reports) copied(name string) (sent, total int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c := r.sending[name]; c != nil {
		return min(c.sent.Load(), c.total), c.total
	}
	return 0, 0
}

// fill adds the reports to a status.
func (r *reports) fill(n *Node, s *replica.Status) {
	for i := range s.Members {
		m := &s.Members[i]
		latest, ok := r.of(m.Name)
		if m.Name == n.cfg.Name {
			latest, ok = r.own(), true
		}
		m.Copied, m.CopyBytes = r.copied(m.Name)
		if ok && latest.Free != math.MaxUint64 {
			m.Free = latest.Free
		}
		m.Elected, m.Copies, m.Strangers = latest.Elected, latest.Copies, latest.Strangers
	}
}

// measure finds out how much space is free. If the disk hangs, nothing else waits for it.
func (n *Node) measure() {
	for {
		if free, err := n.cfg.FS.Free(n.cfg.Dir); err == nil {
			n.reports.free.Store(free)
		}
		select {
		case <-n.stopping.Done():
			return
		case <-time.After(reportTime):
		}
	}
}

// leastFree is a file system that reports the free space of the node with the least. So the broker blocks
// publishers before the disk of any node is full.
type leastFree struct {
	vfs.FS
	n *Node
}

// Free implements vfs.FS.
func (l leastFree) Free(dir string) (uint64, error) {
	free, err := l.FS.Free(dir)
	for name := range l.n.membership.Load().Nodes {
		if latest, ok := l.n.reports.of(name); ok {
			free = min(free, latest.Free)
		}
	}
	return free, err
}
