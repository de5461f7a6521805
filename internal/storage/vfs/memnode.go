package vfs

import "slices"

// node is a file or directory of a MemFS. It has two states: the one that running programs see, and the
// one after a power loss that loses everything unsynced. MemFS.mu guards it.
type node struct {
	id uint64 // in order of creation, so that crash clones use random numbers in a fixed order

	// A directory: name to node. nil in a file.
	names        map[string]*node
	durableNames map[string]*node

	// A file.
	live    content
	durable content
	// unsynced are the changes since the last sync, oldest first. Appended entries are never changed,
	// and the slice is replaced instead of emptied, so clones can share it.
	unsynced []change
	// lostChanges says that a failed sync has lost changes. live then contains bytes that no later sync
	// makes durable, like the page cache of Linux.
	lostChanges bool
}

// change is a write, or a new size if data is nil.
type change struct {
	sequence  uint64 // counts all changes of the file system, including those of names
	offset    int64
	data      []byte
	sizeBytes int64
}

// nameChange sets names in directories, all or none of them. A Rename is one nameChange.
type nameChange struct {
	sequence uint64
	settings []nameSetting
}

type nameSetting struct {
	dir  *node
	name string
	to   *node // nil removes the name
}

func (n *node) isDir() bool { return n.names != nil }

func (n *node) apply(c change, to *content) {
	if c.data == nil {
		to.setSize(c.sizeBytes)
	} else {
		to.writeAt(c.data, c.offset)
	}
}

func (n *node) record(c change) {
	n.apply(c, &n.live)
	n.unsynced = append(n.unsynced, c)
}

// sync makes the unsynced changes durable.
func (n *node) sync() {
	if n.lostChanges {
		for _, c := range n.unsynced {
			n.apply(c, &n.durable)
		}
	} else if len(n.unsynced) > 0 {
		n.durable = n.live.snapshot()
	}
	n.unsynced = nil
}

// loseUnsynced does what Linux does when a sync fails: the data can still be read, but counts as clean
// and never reach the disk.
func (n *node) loseUnsynced() {
	n.lostChanges = n.lostChanges || len(n.unsynced) > 0
	n.unsynced = nil
}

// copyFile returns a file with the same content, durable content and unsynced changes.
func (n *node) copyFile() *node {
	return &node{
		id: n.id, live: n.live.snapshot(), durable: n.durable.snapshot(),
		unsynced: slices.Clip(n.unsynced), lostChanges: n.lostChanges,
	}
}
