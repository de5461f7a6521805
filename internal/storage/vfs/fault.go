package vfs

import (
	"path/filepath"
	"sync"
	"syscall"
)

// Rule says which operations of a Fault fail, and how.
type Rule struct {
	// Kinds are the operations that the rule applies to; 0 means OpsChange.
	Kinds OpKind
	// Name is a pattern (path/filepath.Match) for the last element of the file's name, or of
	// either name of a rename. Empty means every name.
	Name string
	// Nth selects the n-th matching operation, counted from 1 since the rule was added. 0 selects all
	// of them.
	Nth int
	// Sticky also selects all matching operations after the Nth, as on a dead disk.
	Sticky bool
	// Err is the error that the operation returns, within an fs.PathError. The operation is not
	// executed, except for Close. If Err is nil, the operation succeeds, which is useful for rules that
	// only have a Before. A Sync or Datasync that fails on a MemFS loses the unsynced bytes for good.
	Err error
	// ShortBytes is how many bytes a write or zero-fill still writes before it fails.
	ShortBytes int64
	// Before runs before the operation, in its goroutine and without locks held. It can slow the
	// operation down, or take a crash clone at exactly this point.
	Before func(Op)
}

// Fault wraps a file system and makes chosen operations fail. It counts all operations, so a test can
// first count them and then make each one fail in turn. Without rules and SetFree it changes nothing.
// It is safe for concurrent use.
type Fault struct {
	wrapped

	mu     sync.Mutex
	counts map[OpKind]int
	rules  []*activeRule

	space space
}

type activeRule struct {
	Rule
	matched int // operations that matched Kinds and Name
	struck  int // how many of them Nth and Sticky selected
}

// NewFault wraps inner.
func NewFault(inner FS) *Fault {
	f := &Fault{counts: map[OpKind]int{}}
	f.wrapped = wrapped{inner: inner, around: f.run}
	f.space.inner = inner
	return f
}

// Add adds a rule. If several rules with an error apply to an operation, the first one decides. struck
// returns how often this rule has applied so far.
func (f *Fault) Add(rule Rule) (struck func() int) {
	if rule.Kinds == 0 {
		rule.Kinds = OpsChange
	}
	active := &activeRule{Rule: rule}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rules = append(f.rules, active)
	return func() int {
		f.mu.Lock()
		defer f.mu.Unlock()
		return active.struck
	}
}

// Clear removes all rules. The counts and the limit of SetFree stay.
func (f *Fault) Clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rules = nil
}

// Count returns how many operations of these kinds have been called, including failed ones.
func (f *Fault) Count(kinds OpKind) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	total := 0
	for kind, count := range f.counts {
		if kind&kinds != 0 {
			total += count
		}
	}
	return total
}

// SetFree limits the disk: from now on, freeBytes can be written before it is full. Files that grow use
// up space. A write that does not fit is done in part and fails with ENOSPC. Removing, replacing and
// truncating files frees space. The size of a file counts, even where it has no disk space yet. A negative
// number removes the limit.
func (f *Fault) SetFree(freeBytes int64) { f.space.set(freeBytes) }

// Free implements FS. It respects the limit of SetFree.
func (f *Fault) Free(dir string) (uint64, error) {
	freeBytes, err := f.wrapped.Free(dir)
	return f.space.limit(freeBytes), err
}

// run is the around function of a Fault.
func (f *Fault) run(op *Op, on File, run func() error) error {
	befores, failing := f.strike(*op)
	for _, before := range befores {
		before(*op)
	}
	if failing == nil {
		return f.space.run(op, on, run)
	}
	switch op.Kind {
	case OpSync, OpDatasync:
		if loser, ok := on.(unsyncedLoser); ok {
			loser.loseUnsynced()
		}
	case OpWrite, OpZeroFill:
		if err := f.short(op, on, failing.ShortBytes, run); err != nil {
			return err
		}
	case OpClose:
		if err := run(); err != nil {
			return err
		}
	}
	return pathError(op.Kind.String(), op.Name, failing.Err)
}

// short does the part of a failing write that the rule allows.
func (f *Fault) short(op *Op, on File, shortBytes int64, run func() error) error {
	if shortBytes <= 0 {
		return nil
	}
	if op.Kind == OpZeroFill {
		sizeBytes, err := on.Size()
		if err != nil {
			return err
		}
		shortBytes += sizeBytes
	}
	op.Bytes = min(op.Bytes, shortBytes)
	return f.space.run(op, on, run)
}

// strike counts the operation and returns what the rules say about it.
func (f *Fault) strike(op Op) (befores []func(Op), failing *Rule) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.counts[op.Kind]++
	for _, rule := range f.rules {
		if !rule.matches(op) {
			continue
		}
		rule.matched++
		if rule.Nth != 0 && rule.matched != rule.Nth && !(rule.Sticky && rule.matched > rule.Nth) {
			continue
		}
		rule.struck++
		if rule.Before != nil {
			befores = append(befores, rule.Before)
		}
		if rule.Err != nil && failing == nil {
			failing = &rule.Rule
		}
	}
	return befores, failing
}

func (r *Rule) matches(op Op) bool {
	if r.Kinds&op.Kind == 0 {
		return false
	}
	return r.Name == "" || matchesBase(r.Name, op.Name) || op.Kind == OpRename && matchesBase(r.Name, op.NewName)
}

// matchesBase treats a malformed pattern as one that matches nothing.
func matchesBase(pattern, name string) bool {
	ok, err := filepath.Match(pattern, filepath.Base(name))
	return ok && err == nil
}

// errFull is the error of a full disk.
const errFull = syscall.ENOSPC
