package logtail

import (
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
)

// TestTail: what a logger writes can be read again, until newer lines take its place.
func TestTail(t *testing.T) {
	var tail Tail
	var log strings.Builder
	l := tail.Copy(slog.New(slog.NewTextHandler(&log, nil))).With("node", 1)
	l.Debug("the log does not have this")
	l.Info("first", "n", 1)
	lines, next := tail.From(0)
	if len(lines) != 1 || next != 1 || !strings.Contains(log.String(), "first") {
		t.Fatalf("%s, next %d; the log has %s", lines, next, log.String())
	}
	var line struct {
		Msg     string
		Node, N int
	}
	if err := json.Unmarshal(lines[0], &line); err != nil || line.Msg != "first" || line.Node != 1 || line.N != 1 {
		t.Errorf("%s: %v", lines[0], err)
	}
	for range Lines {
		l.Info("more")
	}
	if lines, next = tail.From(0); len(lines) != Lines || next != Lines+1 || strings.Contains(string(lines[0]), "first") {
		t.Errorf("%d lines, next %d, beginning with %s", len(lines), next, lines[0])
	}
	if lines, _ = tail.From(next - 1); len(lines) != 1 {
		t.Errorf("%d lines, want the last one", len(lines))
	}
	for range 10 {
		l.Info(strings.Repeat("x", Bytes/4))
	}
	if lines, _ = tail.From(0); len(lines) != 3 {
		t.Errorf("%d long lines", len(lines))
	}
	l.Info(strings.Repeat("x", 2*Bytes))
	if again, _ := tail.From(0); len(again) != 3 {
		t.Errorf("%d lines after one that is too long", len(again))
	}
}
