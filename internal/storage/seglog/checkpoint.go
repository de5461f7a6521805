package seglog

import (
	"fmt"
	"regexp"
)

// Checkpoint says where a start begins to read. The caller keeps the effect of all records below
// From in a file with this name, the checkpoint. The manifest stores the checkpoint, which is
// durable when SetCheckpoint returns.
type Checkpoint struct {
	Name string // letters, digits and dashes; empty for no checkpoint
	From LSN
}

var checkpointName = regexp.MustCompile(`^[a-z0-9-]{1,64}$`)

// SetCheckpoint makes recovery begin at m.From from now on. It first waits until everything below
// that is durable. Records that were durable before the call keep their place over a
// restart, until their file is dropped; others may move. A start no longer reads files
// whose records are all below the checkpoint, and these files may be dropped in any order.
func (l *Log) SetCheckpoint(m Checkpoint) error {
	if !checkpointName.MatchString(m.Name) || m.From == 0 {
		return fmt.Errorf("seglog: a checkpoint cannot be %+v", m)
	}
	if err := l.WaitDurable(m.From); err != nil {
		return err
	}
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	if l.files.closed {
		return ErrClosed
	}
	next := *l.files.manifest
	if m.From < next.checkpoint.From {
		return fmt.Errorf("seglog: a checkpoint at LSN %d after one at %d", m.From, next.checkpoint.From)
	}
	// The caller knows records by their place, so a start must not write them again
	// elsewhere. It does that only with records that are not known to be durable.
	next.checkpoint, next.durable = m, max(next.durable, l.Durable())
	if err := l.freeing(func() error { return l.writeManifest(&next) }); err != nil {
		return fmt.Errorf("seglog: checkpoint at LSN %d: %w", m.From, err)
	}
	l.files.manifest = &next
	return nil
}

// Checkpoint returns the current checkpoint.
func (l *Log) Checkpoint() Checkpoint {
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	return l.files.manifest.checkpoint
}

// Format returns the format of the directory. The caller must append nothing that a program which
// knows only this format could not read.
func (l *Log) Format() int {
	l.files.mu.Lock()
	defer l.files.mu.Unlock()
	return l.files.manifest.format
}

// below reports whether all records of the i-th file are below the checkpoint.
func (m *manifest) below(i int) bool {
	return i+1 < len(m.files) && m.files[i+1].firstLSN <= m.checkpoint.From
}

// Written returns how many bytes this run has written to log files.
func (l *Log) Written() int64 { return l.written.Load() }

// FileBytes is the size of a log file. FirstFileBytes is the size of the first file of a
// run.
func (l *Log) FileBytes() int64      { return l.cfg.FileBytes }
func (l *Log) FirstFileBytes() int64 { return l.cfg.FirstFileBytes }
