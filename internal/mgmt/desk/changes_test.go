package desk

import (
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// TestDeepJSON: JSON of many levels does not become much larger when it is split into lines.
func TestDeepJSON(t *testing.T) {
	const levels = 2000
	body := strings.Repeat("[", levels) + "1" + strings.Repeat("]", levels)
	if got := strings.Join(linesOfBody([]byte(body)), ""); got != body {
		t.Errorf("%d bytes became %d", len(body), len(got))
	}
}

// TestLongPayload: an edit of a payload that is too long to compare is seen, even if the length stays the same.
func TestLongPayload(t *testing.T) {
	long := strings.Repeat("x", maxPreviewBytes)
	if got, want := changes(&amqp.Properties{}, &amqp.Properties{}, []byte(long+"a"), []byte(long+"b")), "- (65537 bytes)\n+ (65537 other bytes)"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
