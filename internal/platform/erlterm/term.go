// Package erlterm reads Erlang terms as RabbitMQ's files have them: advanced.config,
// rabbitmq.config, enabled_plugins, and the queries of its LDAP backend.
//
// It evaluates nothing. Size and depth are bounded, and an error names a line but never a value,
// which may be a password. There is no shared state: any goroutine may call it.
package erlterm

import (
	"fmt"
	"strings"
)

// Kind says what a term is.
type Kind uint8

// The kinds of terms. The zero Term has none of them.
const (
	Atom   Kind = iota + 1 // name or 'name'
	String                 // "text"
	Binary                 // <<"text">>
	Number                 // 12, 16#ff, $a, 0.4
	List                   // [a, b]
	Tuple                  // {a, b}
	Map                    // #{a => b}
)

// Term is a value in Erlang's notation.
type Term struct {
	Kind Kind
	// Text is the content of an atom, a string or a binary, or a number in decimal. Text in
	// a binary is UTF-8, with /utf8 or without it.
	Text string
	// Items are the elements of a list or a tuple. Those of a map are tuples of key and value.
	Items []Term
	Line  int // where it begins, from 1
}

// IsAtom reports whether t is the atom with that name.
func (t Term) IsAtom(name string) bool { return t.Kind == Atom && t.Text == name }

// Scalar reports whether t is an atom, a string, a binary or a number.
func (t Term) Scalar() bool { return t.Kind >= Atom && t.Kind <= Number }

// Tagged takes a tuple that begins with an atom apart: {name, rest...}.
func (t Term) Tagged() (name string, rest []Term, ok bool) {
	if t.Kind != Tuple || len(t.Items) == 0 || t.Items[0].Kind != Atom {
		return "", nil, false
	}
	return t.Items[0].Text, t.Items[1:], true
}

// String returns the term on one line, in a form that ParseValue reads.
func (t Term) String() string {
	var b strings.Builder
	t.write(&b)
	return b.String()
}

func (t Term) write(b *strings.Builder) {
	switch t.Kind {
	case Atom:
		if t.Text != "" && isLower(t.Text[0]) && nameLength(t.Text) == len(t.Text) {
			b.WriteString(t.Text)
			return
		}
		quote(b, '\'', t.Text)
	case String:
		quote(b, '"', t.Text)
	case Binary:
		b.WriteString("<<")
		quote(b, '"', t.Text)
		b.WriteString(">>")
	case Number:
		b.WriteString(t.Text)
	case List:
		writeAll(b, "[", t.Items, ",", "]")
	case Tuple:
		writeAll(b, "{", t.Items, ",", "}")
	case Map:
		b.WriteString("#{")
		for i, pair := range t.Items {
			if i > 0 {
				b.WriteByte(',')
			}
			writeAll(b, "", pair.Items, " => ", "")
		}
		b.WriteByte('}')
	}
}

func writeAll(b *strings.Builder, begin string, items []Term, between, end string) {
	b.WriteString(begin)
	for i, item := range items {
		if i > 0 {
			b.WriteString(between)
		}
		item.write(b)
	}
	b.WriteString(end)
}

func quote(b *strings.Builder, mark byte, text string) {
	b.WriteByte(mark)
	for _, c := range []byte(text) {
		switch {
		case c == mark || c == '\\':
			b.WriteByte('\\')
			b.WriteByte(c)
		case c < ' ' || c == 0x7f:
			fmt.Fprintf(b, `\x%02x`, c)
		default:
			b.WriteByte(c)
		}
	}
	b.WriteByte(mark)
}
