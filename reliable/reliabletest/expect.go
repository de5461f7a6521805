package reliabletest

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/warrenmq/warren/reliable"
)

// maxShownBytes bounds how much of a body is shown in an error of the test.
const maxShownBytes = 400

// Expect fails the test, and shows the difference, unless the bodies of the messages are the wanted
// values, in the same order. It compares them as JSON, so unexported fields do not matter. Values
// of type string and []byte are compared as they are. Without wanted values it expects no messages.
// Name the type then, as in Expect[Order](t, b.Published()).
func Expect[T any](t testing.TB, got []Message, want ...T) bool {
	t.Helper()
	have, expected := bodies[T](got), texts(want)
	if slices.Equal(have, expected) {
		return true
	}
	t.Errorf("published messages (- expected, + published):\n%s", difference(expected, have))
	return false
}

// ExpectInAnyOrder is like Expect, but ignores the order of the messages.
func ExpectInAnyOrder[T any](t testing.TB, got []Message, want ...T) bool {
	t.Helper()
	have, expected := bodies[T](got), texts(want)
	have, expected = slices.Sorted(slices.Values(have)), slices.Sorted(slices.Values(expected))
	if slices.Equal(have, expected) {
		return true
	}
	t.Errorf("published messages, in any order (- expected, + published):\n%s", difference(expected, have))
	return false
}

// bodies returns the bodies in a form that can be compared and read.
func bodies[T any](list []Message) []string {
	lines := make([]string, len(list))
	for i := range list {
		lines[i] = list[i].read(new(T))
	}
	return lines
}

// read returns the body of m, decoded into v and written as text.
func (m *Message) read(v any) string {
	switch v.(type) {
	case *string, *[]byte:
		return printable(m.Body)
	}
	if err := m.codec.Unmarshal(m.Body, v); err != nil {
		return fmt.Sprintf("%s (cannot be read: %v)", printable(m.Body), err)
	}
	return text(v)
}

func texts[T any](list []T) []string {
	lines := make([]string, len(list))
	for i := range list {
		switch v := any(list[i]).(type) {
		case string:
			lines[i] = printable([]byte(v))
		case []byte:
			lines[i] = printable(v)
		default:
			lines[i] = text(&list[i])
		}
	}
	return lines
}

// text returns a value as JSON, or as Go prints it if it cannot be encoded.
func text(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprintf("%+v", v)
	}
	return string(b)
}

func printable(b []byte) string {
	if utf8.Valid(b) && !strings.ContainsAny(string(b), "\n\r\x00") {
		return string(b)
	}
	return fmt.Sprintf("%q", b)
}

func shorten(s string) string {
	if len(s) <= maxShownBytes {
		return s
	}
	return fmt.Sprintf("%s… (%d bytes)", strings.ToValidUTF8(s[:maxShownBytes], ""), len(s))
}

// Dead describes a dead letter that a test expects. Fields that are zero are not compared.
type Dead struct {
	ID       string
	Reason   string // one of reliable's Reason constants, or the server's reason
	Error    string // a part of the last attempt's error
	Attempts int
	Body     any // a value as for Publish, or a string or []byte with the body itself
}

// DeadLetters returns the dead letters of a queue, oldest first, and leaves them in their queue. If
// there is no dead-letter queue, it returns none.
func (b *Broker) DeadLetters(of reliable.Queue) []reliable.DeadLetter {
	b.t.Helper()
	queues, err := b.queues()
	if err != nil {
		b.t.Fatalf("reliabletest: %v", err)
	}
	there := false
	for _, q := range queues {
		there = there || q.Name == of.DeadLetterQueue()
	}
	if !there {
		return nil
	}
	ctx, cancel := b.patience()
	defer cancel()
	list, err := scan(ctx, b.own.DeadLetters(of))
	if err != nil {
		b.t.Fatalf("reliabletest: %v", err)
	}
	return list
}

func scan(ctx context.Context, d *reliable.DeadLetters) (list []reliable.DeadLetter, err error) {
	for letter, err := range d.Scan(ctx, reliable.Filter{}) {
		if err != nil {
			return nil, err
		}
		list = append(list, letter)
	}
	return list, nil
}

// ExpectDeadLetters fails the test, and shows the difference, unless the dead letters of a queue
// are the wanted ones, oldest first. Without wanted ones it expects no dead letters.
func (b *Broker) ExpectDeadLetters(of reliable.Queue, want ...Dead) bool {
	b.t.Helper()
	letters := b.DeadLetters(of)
	have, expected := make([]string, len(letters)), make([]string, len(want))
	same := len(letters) == len(want)
	for i, l := range letters {
		have[i] = b.deadText(l)
		if i < len(want) {
			if b.isLike(l, want[i]) {
				expected[i] = have[i]
			} else {
				same = false
			}
		}
	}
	if same {
		return true
	}
	for i, w := range want {
		if expected[i] == "" {
			expected[i] = b.wantedText(w)
		}
	}
	b.t.Errorf("dead letters of %q (- expected, + there):\n%s", of.Name, difference(expected, have))
	return false
}

func (b *Broker) isLike(l reliable.DeadLetter, want Dead) bool {
	return (want.ID == "" || want.ID == l.ID) &&
		(want.Reason == "" || want.Reason == l.Reason) &&
		strings.Contains(l.Error, want.Error) &&
		(want.Attempts == 0 || want.Attempts == l.Attempts) &&
		(want.Body == nil || b.bodyText(want.Body) == printable(l.Body))
}

// bodyText returns the body that publishing v would produce.
func (b *Broker) bodyText(v any) string {
	switch v := v.(type) {
	case string:
		return printable([]byte(v))
	case []byte:
		return printable(v)
	}
	body, err := b.config.Codec.Marshal(v)
	if err != nil {
		return fmt.Sprintf("a body that cannot be made: %v", err)
	}
	return printable(body)
}

func (b *Broker) deadText(l reliable.DeadLetter) string {
	return fmt.Sprintf("%s: %s after %d attempts, %q, body %s", l.ID, l.Reason, l.Attempts, l.Error, shorten(printable(l.Body)))
}

func (b *Broker) wantedText(w Dead) string {
	parts := []string{}
	add := func(there bool, format string, v any) {
		if there {
			parts = append(parts, fmt.Sprintf(format, v))
		}
	}
	add(w.ID != "", "id %s", w.ID)
	add(w.Reason != "", "reason %s", w.Reason)
	add(w.Attempts != 0, "%d attempts", w.Attempts)
	add(w.Error != "", "error with %q", w.Error)
	if w.Body != nil {
		parts = append(parts, "body "+shorten(b.bodyText(w.Body)))
	}
	if len(parts) == 0 {
		return "any dead letter"
	}
	return strings.Join(parts, ", ")
}

// ExpectWaiting fails the test unless n messages are waiting for a retry or for the end of their
// delay.
func (b *Broker) ExpectWaiting(n int) bool {
	b.t.Helper()
	queues, err := b.queues()
	if err != nil {
		b.t.Fatalf("reliabletest: %v", err)
	}
	waiting := 0
	prefix := fmt.Sprintf(".d%d.", reliable.DelayUnit/time.Millisecond)
	for _, q := range queues {
		if ofToolkit(q.Name) && (strings.Contains(q.Name, prefix) || strings.HasSuffix(q.Name, delayedSuffix)) {
			waiting += q.Messages
		}
	}
	if waiting != n {
		b.t.Errorf("%d messages wait for a retry or their time, expected %d", waiting, n)
	}
	return waiting == n
}
