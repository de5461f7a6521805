// Package logtail keeps the latest lines of a log in memory, so that the management API can
// show them.
//
// A Tail has at most Lines lines and less than twice Bytes of text, whatever is logged. Any
// goroutine may use it.
package logtail

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
)

const (
	// Lines is the maximum number of lines.
	Lines = 1000
	// Bytes is how much text is kept. A longer line is not kept at all.
	Bytes = 256 << 10
)

// Tail has the latest lines. The zero value is ready.
type Tail struct {
	mu    sync.Mutex
	next  int // the number of the next line
	lines []json.RawMessage
	bytes int
}

// Write implements io.Writer. slog's handlers write each line with one call.
func (t *Tail) Write(line []byte) (int, error) {
	if len(line) > Bytes {
		return len(line), nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines, bytes.Clone(bytes.TrimSpace(line)))
	t.next++
	t.bytes += len(line)
	for len(t.lines) > Lines || t.bytes > Bytes {
		t.bytes -= len(t.lines[0]) + 1
		t.lines[0] = nil // it would stay in memory with the array
		t.lines = t.lines[1:]
	}
	return len(line), nil
}

// From returns the lines from a number on, as JSON objects, and the number of the next one.
// Lines that are no longer there are left out.
func (t *Tail) From(n int) (lines []json.RawMessage, next int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	first := t.next - len(t.lines)
	if n < first || n > t.next { // the broker has been restarted if it is larger
		n = first
	}
	return append([]json.RawMessage{}, t.lines[n-first:]...), t.next
}

// Copy returns a logger that also writes to the tail what it writes to l.
func (t *Tail) Copy(l *slog.Logger) *slog.Logger {
	return slog.New(both{l.Handler(), slog.NewJSONHandler(t, &slog.HandlerOptions{Level: slog.LevelDebug})})
}

// both hands everything that log accepts to tail too.
type both struct{ log, tail slog.Handler }

func (b both) Enabled(ctx context.Context, level slog.Level) bool { return b.log.Enabled(ctx, level) }

func (b both) Handle(ctx context.Context, r slog.Record) error {
	return errors.Join(b.log.Handle(ctx, r.Clone()), b.tail.Handle(ctx, r))
}

func (b both) WithAttrs(attrs []slog.Attr) slog.Handler {
	return both{b.log.WithAttrs(attrs), b.tail.WithAttrs(attrs)}
}

func (b both) WithGroup(name string) slog.Handler {
	return both{b.log.WithGroup(name), b.tail.WithGroup(name)}
}
