package durable

import (
	"testing"

	"github.com/warrenmq/warren/internal/storage/seglog"
)

// TestReplayTooLong: much log, or many files, want a checkpoint before anything else.
func TestReplayTooLong(t *testing.T) {
	for _, x := range []struct {
		report  seglog.Report
		tooLong bool
	}{
		{seglog.Report{ReadBytes: 2000, ReadFiles: LongReplayFiles}, false},
		{seglog.Report{ReadBytes: 2001}, true},
		{seglog.Report{ReadFiles: LongReplayFiles + 1}, true},
	} {
		if got := replayTooLong(&x.report, 1000); got != x.tooLong {
			t.Errorf("%+v: %t", x.report, got)
		}
	}
}
