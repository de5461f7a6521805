package stdio

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// OneLine puts a text on one line, because every error must be a single line. The result is
// Visible.
func OneLine(s string) string { return Visible(strings.Join(strings.Fields(s), " ")) }

// Visible escapes what would break a line or act on a terminal, because other people choose names
// and bodies: control characters, those that reorder text, and bytes that are not UTF-8.
func Visible(s string) string {
	if utf8.ValidString(s) && !strings.ContainsFunc(s, controls) {
		return s
	}
	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		if controls(r) || r == utf8.RuneError && n == 1 {
			quoted := strconv.QuoteToASCII(s[:n])
			b.WriteString(quoted[1 : len(quoted)-1])
		} else {
			b.WriteString(s[:n])
		}
		s = s[n:]
	}
	return b.String()
}

func controls(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// JSONEncoder returns an encoder whose output does not act on a terminal. It is not for a web page.
func JSONEncoder(w io.Writer) *json.Encoder {
	e := json.NewEncoder(visibleJSON{w})
	e.SetEscapeHTML(false)
	return e
}

// visibleJSON escapes the controls that package json does not. They can only be in strings, where
// the escape means the same. Each Write has to be a whole value.
type visibleJSON struct{ w io.Writer }

func (v visibleJSON) Write(p []byte) (int, error) {
	left := func(r rune) bool { return r >= ' ' && controls(r) }
	if !bytes.ContainsFunc(p, left) {
		return v.w.Write(p)
	}
	b := make([]byte, 0, len(p))
	for _, r := range string(p) {
		if left(r) {
			b = fmt.Appendf(b, `\u%04x`, r)
		} else {
			b = utf8.AppendRune(b, r)
		}
	}
	if _, err := v.w.Write(b); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Count returns a number with its noun: "1 message", "2 messages".
func Count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// WriteJSON writes one indented JSON value.
func WriteJSON(w io.Writer, v any) error {
	e := JSONEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}
