package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
)

// Trace wraps a file system and records every operation of the chosen kinds as text, in the order in
// which they ended. The text is the same on every system and in every directory, so a golden file can
// record what is synced before what. Trace is safe for concurrent use.
type Trace struct {
	wrapped
	base  string
	kinds OpKind

	mu    sync.Mutex
	lines []string
}

// NewTrace wraps inner. Names are recorded relative to the directory base and with slashes.
func NewTrace(inner FS, base string, kinds OpKind) *Trace {
	t := &Trace{base: base, kinds: kinds}
	t.wrapped = wrapped{inner: inner, around: t.run}
	return t
}

// Lines returns a copy of the lines since the last Reset.
func (t *Trace) Lines() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.lines)
}

// Text returns the lines, each with a newline at its end.
func (t *Trace) Text() string {
	lines := t.Lines()
	return strings.Join(append(lines, ""), "\n")
}

// Note adds a line of the test's own between the operations.
func (t *Trace) Note(line string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines, line)
}

// Reset removes the lines.
func (t *Trace) Reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = nil
}

// run is the around function of a Trace.
func (t *Trace) run(op *Op, _ File, run func() error) error {
	err := run()
	if op.Kind&t.kinds != 0 {
		shown := *op
		shown.Name, shown.NewName = t.relative(op.Name), t.relative(op.NewName)
		t.Note(shown.String() + outcome(err))
	}
	return err
}

func (t *Trace) relative(name string) string {
	if rel, err := filepath.Rel(t.base, name); err == nil {
		name = rel
	}
	return filepath.ToSlash(name)
}

// outcome describes an error in words that do not depend on the system.
func outcome(err error) string {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, io.EOF):
		return ": end of file"
	case errors.Is(err, fs.ErrNotExist):
		return ": does not exist"
	case errors.Is(err, os.ErrClosed):
		return ": closed"
	case errors.Is(err, ErrLocked):
		return ": locked"
	case IsNoSpace(err):
		return ": no space"
	}
	return ": failed"
}
