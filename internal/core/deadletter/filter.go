package deadletter

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// Filter selects messages. All fields that are set must match, so the zero Filter selects all.
type Filter struct {
	IDs    []string // the message has one of these ids
	Type   string
	Text   string // occurs in the body, regardless of case
	Header string // NAME or NAME=VALUE of a header of the publisher

	Dead          bool // only dead letters; Reason, Queue and ErrorKind imply it
	Reason, Queue string
	ErrorKind     string // as KindOf returns it
	ErrorContains string
	MinAttempts   int

	// Since (inclusive) and Until (exclusive) bound when the message died or, if that is unknown,
	// its timestamp. A message without a time matches neither.
	Since, Until time.Time
}

// Matches reports whether the filter selects a letter.
func (f *Filter) Matches(l *Letter) bool {
	switch {
	case len(f.IDs) > 0 && !slices.Contains(f.IDs, l.Properties.MessageID),
		f.Type != "" && f.Type != l.Properties.Type,
		f.Header != "" && !HasHeader(l.Properties.Headers, f.Header),
		(f.Dead || f.ErrorKind != "") && !l.Dead(),
		f.Reason != "" && f.Reason != l.Reason,
		f.Queue != "" && f.Queue != l.Queue,
		f.ErrorKind != "" && f.ErrorKind != KindOf(l.Error),
		!strings.Contains(l.Error, f.ErrorContains),
		l.Attempts < f.MinAttempts,
		!f.inTime(l):
		return false
	}
	return f.Text == "" || bytes.Contains(bytes.ToLower(l.Body), []byte(strings.ToLower(f.Text)))
}

func (f *Filter) inTime(l *Letter) bool {
	if f.Since.IsZero() && f.Until.IsZero() {
		return true
	}
	at := l.Died
	if at.IsZero() && l.Properties.Timestamp != 0 {
		at = l.Published()
	}
	return !at.IsZero() && !at.Before(f.Since) && (f.Until.IsZero() || at.Before(f.Until))
}

// HasHeader reports whether a table has the header that NAME or NAME=VALUE describes.
func HasHeader(h amqp.Table, description string) bool {
	name, want, hasValue := strings.Cut(description, "=")
	v, ok := h.Get(strings.TrimSpace(name))
	return ok && (!hasValue || fmt.Sprint(v) == strings.TrimSpace(want))
}

// changing matches the parts of an error's text that differ from message to message.
var changing = regexp.MustCompile(`[0-9a-fA-F]{8}-[0-9a-fA-F-]{27}|0x[0-9a-fA-F]+|\b[0-9a-fA-F]{16,}\b|\d+(\.\d+)*`)

// MaxKindBytes is how much of an error's text distinguishes kinds.
const MaxKindBytes = 300

// KindOf removes numbers and ids from an error's text, so that "order 17 is unknown" and
// "order 18 is unknown" count as the same error.
func KindOf(err string) string {
	line, _, _ := strings.Cut(err, "\n")
	line = changing.ReplaceAllString(line[:min(len(line), 2*MaxKindBytes)], "#")
	return strings.ToValidUTF8(line[:min(len(line), MaxKindBytes)], "")
}
