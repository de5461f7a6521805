package erlterm

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	// MaxBytes is the length of the longest text that is read.
	MaxBytes = 1 << 20
	maxDepth = 64
)

// SyntaxError says where a text stops being a term, and why.
type SyntaxError struct {
	Line   int
	Reason string
}

func (e *SyntaxError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Reason) }

// Parse reads a file that holds one term and a full stop. The full stop shows that the file is
// whole. A file with nothing but comments gives the zero Term. Errors are a *SyntaxError.
func Parse(text string) (Term, error) { return parse(text, true) }

// ParseValue reads one term, with a full stop or without it. Errors are a *SyntaxError.
func ParseValue(text string) (Term, error) { return parse(text, false) }

func parse(text string, file bool) (Term, error) {
	p := parser{rest: strings.TrimPrefix(text, "\ufeff"), line: 1}
	if len(text) > MaxBytes {
		return Term{}, p.fail("the text is longer than 1 MiB")
	}
	if p.skip(); file && p.rest == "" {
		return Term{}, nil
	}
	t, err := p.term(0)
	if err != nil {
		return Term{}, err
	}
	if !p.take(".") && file {
		return Term{}, p.fail("want a full stop after the term")
	}
	if p.skip(); p.rest != "" {
		return Term{}, p.fail("want nothing after the first term")
	}
	return t, nil
}

type parser struct {
	rest string
	line int
}

func (p *parser) fail(reason string) error { return &SyntaxError{p.line, reason} }

func (p *parser) advance(n int) string {
	passed := p.rest[:n]
	p.line += strings.Count(passed, "\n")
	p.rest = p.rest[n:]
	return passed
}

// skip passes white space and comments. Erlang takes a no-break space for white space too.
func (p *parser) skip() {
	for {
		p.advance(len(p.rest) - len(strings.TrimLeft(p.rest, " \t\r\n\f\v\u00a0")))
		if !strings.HasPrefix(p.rest, "%") {
			return
		}
		comment, _, _ := strings.Cut(p.rest, "\n")
		p.advance(len(comment))
	}
}

// take passes the token if it comes next.
func (p *parser) take(token string) bool {
	p.skip()
	rest, found := strings.CutPrefix(p.rest, token)
	p.rest = rest
	return found
}

func (p *parser) term(depth int) (t Term, err error) {
	p.skip()
	t.Line = p.line
	item := func() error {
		item, err := p.term(depth + 1)
		t.Items = append(t.Items, item)
		return err
	}
	switch {
	case depth > maxDepth:
		err = p.fail(fmt.Sprintf("more than %d levels of brackets", maxDepth))
	case p.rest == "":
		err = p.fail("the text ends within a term")
	case p.take("["):
		t.Kind, err = List, p.sequence("]", item)
	case p.take("{"):
		t.Kind, err = Tuple, p.sequence("}", item)
	case p.take("#{"):
		t.Kind = Map
		t.Items, err = p.pairs(depth + 1)
	case p.take("<<"):
		t.Kind = Binary
		t.Text, err = p.binary()
	case p.rest[0] == '"':
		t.Kind = String
		t.Text, err = p.strings()
	case p.rest[0] == '\'':
		t.Kind = Atom
		t.Text, err = p.quoted()
	case isLower(p.rest[0]):
		t.Kind, t.Text = Atom, p.advance(nameLength(p.rest))
	default:
		t.Kind = Number
		t.Text, err = p.number()
	}
	return t, err
}

// sequence reads items that commas separate, and the closing bracket.
func (p *parser) sequence(end string, item func() error) error {
	if p.take(end) {
		return nil
	}
	for {
		if err := item(); err != nil {
			return err
		}
		if p.take(end) {
			return nil
		}
		if !p.take(",") {
			return p.fail("want a comma or " + end)
		}
	}
}

func (p *parser) pairs(depth int) (all []Term, err error) {
	err = p.sequence("}", func() error {
		key, err := p.term(depth)
		if err != nil {
			return err
		}
		if !p.take("=>") {
			return p.fail("want => after the key of a map")
		}
		value, err := p.term(depth)
		all = append(all, Term{Kind: Tuple, Items: []Term{key, value}, Line: key.Line})
		return err
	})
	return all, err
}

func (p *parser) binary() (string, error) {
	var b strings.Builder
	err := p.sequence(">>", func() error {
		if p.skip(); strings.HasPrefix(p.rest, `"`) {
			text, err := p.strings()
			b.WriteString(text)
			p.take("/utf8")
			return err
		}
		text, err := p.number()
		if err != nil {
			return err
		}
		n, err := strconv.ParseUint(text, 10, 8)
		if err != nil {
			return p.fail("want text or a byte from 0 to 255")
		}
		return b.WriteByte(byte(n))
	})
	if err == nil && !utf8.ValidString(b.String()) {
		err = p.fail("the binary is not UTF-8")
	}
	return b.String(), err
}

// strings reads a string, which may be written in several parts.
func (p *parser) strings() (string, error) {
	var b strings.Builder
	for ; strings.HasPrefix(p.rest, `"`); p.skip() {
		if strings.HasPrefix(p.rest, `"""`) {
			return "", p.fail("want a string in one pair of quotes, not in three")
		}
		part, err := p.quoted()
		if err != nil {
			return "", err
		}
		b.WriteString(part)
	}
	return b.String(), nil
}

func (p *parser) quoted() (string, error) {
	var b strings.Builder
	line, mark := p.line, p.advance(1)
	for !strings.HasPrefix(p.rest, mark) {
		if p.rest == "" {
			return "", &SyntaxError{line, "the quote is not closed"}
		}
		c, err := p.character()
		if err != nil {
			return "", err
		}
		b.WriteRune(c)
	}
	p.advance(1)
	return b.String(), nil
}

var escapedCode = regexp.MustCompile(`^(?:([0-7]{1,3})|x([0-9A-Fa-f]{2})|x\{([0-9A-Fa-f]{1,6})\})`)

// character reads a character, or the escape sequence for one.
func (p *parser) character() (rune, error) {
	escaped := strings.HasPrefix(p.rest, `\`)
	if escaped {
		p.advance(1)
		if m := escapedCode.FindStringSubmatch(p.rest); m != nil {
			p.advance(len(m[0]))
			code, _ := strconv.ParseInt(m[1], 8, 32)
			if m[1] == "" {
				code, _ = strconv.ParseInt(m[2]+m[3], 16, 32)
			}
			if !utf8.ValidRune(rune(code)) {
				return 0, p.fail("there is no character with this code")
			}
			return rune(code), nil
		}
	}
	c, size := utf8.DecodeRuneInString(p.rest)
	switch {
	case size == 0:
		return 0, p.fail("the text ends within a term")
	case c == utf8.RuneError && size == 1:
		return 0, p.fail("this is not UTF-8")
	case escaped && (c == 'x' || c == '^'):
		return 0, p.fail(`want \xHH or \x{HHHH} for this character`)
	}
	p.advance(size)
	if i := strings.IndexRune("bdefnrstv", c); escaped && i >= 0 {
		c = rune("\b\x7f\x1b\f\n\r \t\v"[i])
	}
	return c, nil
}

var numeral = regexp.MustCompile(`^([+-]?)(?:(\d{1,2})#([0-9A-Za-z_]+)|(\d[\d_]*)(\.\d[\d_]*(?:[eE][+-]?\d+)?)?)`)

func (p *parser) number() (string, error) {
	if p.take("$") {
		c, err := p.character()
		return strconv.Itoa(int(c)), err
	}
	m := numeral.FindStringSubmatch(p.rest)
	if m == nil {
		return "", p.fail("want a term: an atom, a number, text in quotes, a list or a tuple")
	}
	text := strings.ReplaceAll(p.advance(len(m[0])), "_", "")
	if m[5] != "" {
		f, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return "", p.fail("the number is out of range")
		}
		if text = strconv.FormatFloat(f, 'f', -1, 64); !strings.Contains(text, ".") {
			text += ".0"
		}
		return text, nil
	}
	base := 10
	if m[2] != "" {
		base, _ = strconv.Atoi(m[2])
	}
	n, err := strconv.ParseInt(m[1]+strings.ReplaceAll(m[3]+m[4], "_", ""), base, 64)
	if err != nil || base < 2 {
		return "", p.fail("the number is out of range, or has a digit that its base lacks")
	}
	return strconv.FormatInt(n, 10), nil
}

func isLower(c byte) bool { return c >= 'a' && c <= 'z' }

// nameLength returns how many bytes at the start of text can belong to an atom without quotes.
func nameLength(text string) int {
	for i := range len(text) {
		if c := text[i]; !isLower(c) && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '_' && c != '@' {
			return i
		}
	}
	return len(text)
}
