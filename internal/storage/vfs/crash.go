package vfs

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
)

// CrashMode says what a power loss does to unsynced changes.
type CrashMode int

// Synced changes survive in every mode. In every mode but KeepAll, a rename survives or is lost as a
// whole, independently of the file's content.
const (
	// KeepNone loses every unsynced change. It needs no random numbers.
	KeepNone CrashMode = iota
	// KeepAll keeps every unsynced change. It needs no random numbers.
	KeepAll
	// KeepSectors decides separately for each sector of each unsynced write (512 B or 4 KiB, depending on
	// the file), for each change of a size and for each change of a name. This simulates reordered and
	// torn writes.
	KeepSectors
	// KeepPrefix keeps all changes of the file system up to some moment. Of a write that was in
	// progress at that moment, it keeps a prefix in multiples of 512 B.
	KeepPrefix
	// KeepMixed chooses one of the other modes for every file, and one for the names.
	KeepMixed
)

// CrashModes returns all modes, for tests that try each of them.
func CrashModes() []CrashMode {
	return []CrashMode{KeepNone, KeepAll, KeepSectors, KeepPrefix, KeepMixed}
}

func (m CrashMode) String() string {
	return [...]string{"none", "all", "sectors", "prefix", "mixed"}[m]
}

// CrashClone returns the file system as it is found after a power loss at this moment. The receiver
// does not change and may be in use meanwhile. Everything in the clone is durable there. The same
// state, mode and random numbers give the same clone. rng may be nil for KeepNone and KeepAll.
func (m *MemFS) CrashClone(mode CrashMode, rng *rand.Rand) *MemFS {
	image := m.Clone() // a copy of one moment; nobody else sees its changes
	if mode == KeepPrefix {
		image.losePastCut(rng)
		mode = KeepAll
	}
	for _, c := range keptNames(image.unsyncedNames, drawMode(mode, rng), rng) {
		for _, s := range c.settings {
			setName(s.dir.durableNames, s.name, s.to)
		}
	}
	for _, n := range image.nodes() {
		if n.isDir() {
			n.names = maps.Clone(n.durableNames)
			continue
		}
		keepContent(n, drawMode(mode, rng), rng)
		n.live, n.unsynced, n.lostChanges = n.durable.snapshot(), nil, false
	}
	image.unsyncedNames = nil
	return image
}

// Clone returns the file system as a new process finds it after the old one was killed at this moment.
// It contains everything that was written. A later CrashClone can still lose the unsynced part. No
// locks are held. Clone copies tables, not bytes.
func (m *MemFS) Clone() *MemFS {
	m.mu.Lock()
	defer m.mu.Unlock()
	copies := map[*node]*node{}
	clone := &MemFS{
		lastID: m.lastID, lastSequence: m.lastSequence,
		root: copyTree(m.root, copies), locked: map[*node]bool{},
	}
	for _, c := range m.unsyncedNames {
		settings := make([]nameSetting, len(c.settings))
		for i, s := range c.settings {
			settings[i] = nameSetting{copyTree(s.dir, copies), s.name, copyTree(s.to, copies)}
		}
		clone.unsyncedNames = append(clone.unsyncedNames, nameChange{c.sequence, settings})
	}
	return clone
}

func copyTree(n *node, copies map[*node]*node) *node {
	if n == nil || copies[n] != nil {
		return copies[n]
	}
	if !n.isDir() {
		copies[n] = n.copyFile()
		return copies[n]
	}
	dir := &node{id: n.id, names: make(map[string]*node, len(n.names)), durableNames: make(map[string]*node, len(n.durableNames))}
	copies[n] = dir
	for name, child := range n.names {
		dir.names[name] = copyTree(child, copies)
	}
	for name, child := range n.durableNames {
		dir.durableNames[name] = copyTree(child, copies)
	}
	return dir
}

// nodes returns all nodes to which a name leads now, durably or in an unsynced change. They are sorted
// by age.
func (m *MemFS) nodes() []*node {
	seen := map[*node]bool{}
	var visit func(n *node)
	visit = func(n *node) {
		if n == nil || seen[n] {
			return
		}
		seen[n] = true
		for _, child := range n.names {
			visit(child)
		}
		for _, child := range n.durableNames {
			visit(child)
		}
	}
	visit(m.root)
	for _, c := range m.unsyncedNames {
		for _, s := range c.settings {
			visit(s.dir)
			visit(s.to)
		}
	}
	return slices.SortedFunc(maps.Keys(seen), func(a, b *node) int { return cmp.Compare(a.id, b.id) })
}

// losePastCut drops the unsynced changes after a randomly chosen one.
func (m *MemFS) losePastCut(rng *rand.Rand) {
	nodes := m.nodes()
	var sequences []uint64
	for _, c := range m.unsyncedNames {
		sequences = append(sequences, c.sequence)
	}
	for _, n := range nodes {
		for _, c := range n.unsynced {
			sequences = append(sequences, c.sequence)
		}
	}
	slices.Sort(sequences)
	kept := rng.IntN(len(sequences) + 1)
	if kept == len(sequences) {
		return
	}
	cut := sequences[kept] // the first change that is not complete
	m.unsyncedNames = slices.DeleteFunc(m.unsyncedNames, func(c nameChange) bool { return c.sequence >= cut })
	for _, n := range nodes {
		n.unsynced = prefixUntil(n.unsynced, cut, rng)
	}
}

// prefixUntil returns the changes before cut. If the change at cut is a write, it also returns a part
// of that.
func prefixUntil(changes []change, cut uint64, rng *rand.Rand) []change {
	n, _ := slices.BinarySearchFunc(changes, cut, func(c change, cut uint64) int { return cmp.Compare(c.sequence, cut) })
	kept := slices.Clone(changes[:n])
	if n < len(changes) && changes[n].sequence == cut && changes[n].data != nil {
		torn := changes[n]
		end := sectorEnd(torn.offset, torn.offset+int64(len(torn.data)), rng)
		if torn.data = torn.data[:end-torn.offset]; len(torn.data) > 0 {
			kept = append(kept, torn)
		}
	}
	return kept
}

// sectorEnd chooses where a write of [from, to) ended early: at from, at a multiple of 512 or at to.
func sectorEnd(from, to int64, rng *rand.Rand) int64 {
	const sectorBytes = 512
	first := from / sectorBytes
	sectors := (to+sectorBytes-1)/sectorBytes - first
	return min(to, max(from, (first+rng.Int64N(sectors+1))*sectorBytes))
}

// drawMode replaces KeepMixed by one of the modes that can be applied to a single file. KeepPrefix then
// refers to the changes of that file.
func drawMode(mode CrashMode, rng *rand.Rand) CrashMode {
	if mode == KeepMixed {
		return CrashMode(rng.IntN(int(KeepMixed)))
	}
	return mode
}

// keptNames chooses which changes of names survive.
func keptNames(changes []nameChange, mode CrashMode, rng *rand.Rand) []nameChange {
	switch mode {
	case KeepNone:
		return nil
	case KeepPrefix:
		return changes[:rng.IntN(len(changes)+1)]
	case KeepSectors:
		var kept []nameChange
		for _, c := range changes {
			if rng.IntN(2) == 0 {
				kept = append(kept, c)
			}
		}
		return kept
	default:
		return changes
	}
}

// keepContent applies the surviving part of a file's unsynced changes to its durable content.
func keepContent(n *node, mode CrashMode, rng *rand.Rand) {
	if mode == KeepNone || len(n.unsynced) == 0 {
		return
	}
	if mode == KeepSectors {
		keepSectors(n, rng)
		return
	}
	kept := n.unsynced
	if mode == KeepPrefix {
		if at := rng.IntN(len(kept) + 1); at < len(kept) {
			kept = prefixUntil(kept, kept[at].sequence, rng)
		}
	}
	for _, c := range kept {
		n.apply(c, &n.durable)
	}
}

// keepSectors decides for each sector of each change whether it reached the disk.
func keepSectors(n *node, rng *rand.Rand) {
	grainBytes := []int64{512, sectorBytes}[rng.IntN(2)]
	keepOf8 := []int{1, 4, 7}[rng.IntN(3)] // mostly lost, half, mostly kept
	for _, c := range n.unsynced {
		if c.data == nil {
			if rng.IntN(8) < keepOf8 {
				n.apply(c, &n.durable)
			}
			continue
		}
		end := c.offset + int64(len(c.data))
		if end > n.durable.sizeBytes {
			end = keepGrowth(&n.durable, c.offset, end, rng)
		}
		for at := c.offset; at < end; {
			next := min(end, (at/grainBytes+1)*grainBytes)
			if rng.IntN(8) < keepOf8 {
				n.durable.writeAt(c.data[at-c.offset:next-c.offset], at)
			}
			at = next
		}
	}
}

// keepGrowth chooses the size after a write of [from, to) that made the file longer: the old size, the
// new one or one in between. Sectors within the size that did not reach the disk read as zeros.
// keepGrowth returns the end of the part of the write that may have reached the disk.
func keepGrowth(c *content, from, to int64, rng *rand.Rand) int64 {
	switch rng.IntN(3) {
	case 0:
		return min(to, c.sizeBytes)
	case 1:
		to = max(min(to, c.sizeBytes), sectorEnd(from, to, rng))
	}
	c.setSize(max(c.sizeBytes, to))
	return to
}
