package dedup

import (
	"cmp"
	"context"
	"crypto/rand"
	"hash/maphash"
	"sync"
	"time"
)

const (
	memoryShards = 64
	// DefaultMemoryEntries is the default number of records in a memory store. Each takes about
	// 300 bytes.
	DefaultMemoryEntries = 1 << 18
)

// Memory is a [Store] in the memory of this process. Nothing survives a restart, and other
// processes do not see it.
//
// Its size is bounded. Each shard has two generations of records. When the young one is full, the
// shard discards the old one, except for leases that are still held. So a record can be lost before
// its Keep time is over, but not before at least half as many other records as the store has room
// for have been written. [Memory.Evicted] counts these records. Each of them may let a duplicate
// through.
type Memory struct {
	now    func() time.Time
	seed   maphash.Seed
	shards [memoryShards]memoryShard
}

type memoryShard struct {
	mu         sync.Mutex
	young, old map[Key]*Record
	half       int // room for one generation
	evicted    uint64
	_          [64]byte // keeps shards in separate cache lines
}

var _ Store = (*Memory)(nil)

// NewMemory returns an empty store with room for about entries records, and at least 128. 0 means
// DefaultMemoryEntries. now is the store's clock; nil means time.Now.
func NewMemory(entries int, now func() time.Time) *Memory {
	entries = cmp.Or(entries, DefaultMemoryEntries)
	if now == nil {
		now = time.Now
	}
	m := &Memory{now: now, seed: maphash.MakeSeed()}
	for i := range m.shards {
		s := &m.shards[i]
		s.half = max(entries/memoryShards/2, 1)
		s.young = make(map[Key]*Record)
	}
	return m
}

// Begin implements [Store]. It returns ErrFull if leases take up all of the room in which the key
// could be stored.
func (m *Memory) Begin(_ context.Context, key Key, attempt Attempt, life Lifetimes) (Claim, error) {
	if err := CheckBegin(key, attempt, life); err != nil {
		return Claim{}, err
	}
	s, now := m.shard(key), m.now().UnixMicro()
	s.mu.Lock()
	defer s.mu.Unlock()
	r, err := s.writable(key, now)
	if err != nil {
		return Claim{}, err
	}
	return r.Begin(now, key, attempt, life, rand.Text()), nil
}

// Renew implements [Store].
func (m *Memory) Renew(_ context.Context, c Claim) error {
	return m.change(c, func(r *Record, now int64) error { return r.Renew(now, c) })
}

// Complete implements [Store].
func (m *Memory) Complete(_ context.Context, c Claim) error {
	return m.change(c, func(r *Record, now int64) error { return r.Complete(now, c) })
}

// Release implements [Store].
func (m *Memory) Release(_ context.Context, c Claim, next Attempt) error {
	if err := CheckRelease(c, next); err != nil {
		return err
	}
	return m.change(c, func(r *Record, now int64) error { return r.Release(now, c, next) })
}

// Evicted returns how many records were discarded before their Keep time was over.
func (m *Memory) Evicted() uint64 {
	var n uint64
	for i := range m.shards {
		s := &m.shards[i]
		s.mu.Lock()
		n += s.evicted
		s.mu.Unlock()
	}
	return n
}

// Len returns the number of records, including expired ones that have not been discarded yet.
func (m *Memory) Len() int {
	n := 0
	for i := range m.shards {
		s := &m.shards[i]
		s.mu.Lock()
		n += len(s.young) + len(s.old)
		s.mu.Unlock()
	}
	return n
}

func (m *Memory) shard(key Key) *memoryShard {
	return &m.shards[maphash.Comparable(m.seed, key)%memoryShards]
}

// change applies a transition to the record of a claim. If the record is gone, the lease is lost.
func (m *Memory) change(c Claim, transition func(*Record, int64) error) error {
	s, now := m.shard(c.Key), m.now().UnixMicro()
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.young[c.Key]
	if r == nil {
		r = s.old[c.Key]
	}
	if r == nil {
		return ErrLost
	}
	return transition(r, now)
}

// writable returns the record for a key, in the young generation. It makes one if there is none.
func (s *memoryShard) writable(key Key, now int64) (*Record, error) {
	if r := s.young[key]; r != nil {
		return r, nil
	}
	r := s.old[key]
	if r == nil {
		r = &Record{}
	}
	if len(s.young) >= s.half {
		delete(s.old, key) // r is still in use, so rotate must not count it as evicted
		s.rotate(now)
		if len(s.young) >= s.half {
			if r.KeepUntilMicros != 0 {
				s.young[key] = r // keep the existing record; the next rotation handles it
			}
			return nil, ErrFull
		}
	}
	delete(s.old, key)
	s.young[key] = r
	return r, nil
}

// rotate discards the old generation and starts a new young one with the leases that are still
// held.
func (s *memoryShard) rotate(now int64) {
	fresh := make(map[Key]*Record)
	for key, r := range s.old {
		switch {
		case !r.Done && r.LeaseUntilMicros > now:
			fresh[key] = r
		case !r.Expired(now):
			s.evicted++
		}
	}
	s.old, s.young = s.young, fresh
}
