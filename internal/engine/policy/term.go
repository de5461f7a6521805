package policy

import (
	"errors"
	"regexp/syntax"
	"strconv"
	"strings"
	"unicode"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
)

// RabbitMQ's error texts show values in the notation of Erlang.

// lineWidth is the width at which Erlang breaks lines.
const lineWidth = 80

// settings prints a definition as a list of pairs.
func settings(t amqp.Table) string {
	parts := make([]string, len(t))
	for i, f := range t {
		parts[i] = "{" + term(f.Key) + "," + term(f.Value) + "}"
	}
	if line := "[" + strings.Join(parts, ",") + "]"; len(line) <= lineWidth {
		return line
	}
	return "[" + strings.Join(parts, ",\n ") + "]"
}

// term prints a value of a JSON document.
func term(v any) string {
	switch v := v.(type) {
	case nil:
		return "null"
	case amqp.Array:
		if s, ok := printable(v); ok {
			return exchange.QuoteTerm(s)
		}
		parts := make([]string, len(v))
		for i, x := range v {
			parts[i] = term(x)
		}
		return "[" + strings.Join(parts, ",") + "]"
	case amqp.Table:
		parts := make([]string, len(v))
		for i, f := range sorted(v) {
			parts[i] = term(f.Key) + " => " + term(f.Value)
		}
		return "#{" + strings.Join(parts, ",") + "}"
	}
	return exchange.Term(v)
}

// printable returns a list of numbers as text if Erlang would print it as text.
func printable(a amqp.Array) (string, bool) {
	var s []rune
	for _, x := range a {
		n, ok := amqp.Int(x)
		if !ok || n <= 0 || n > unicode.MaxLatin1 || !unicode.IsPrint(rune(n)) {
			return "", false
		}
		s = append(s, rune(n))
	}
	return string(s), len(s) > 0
}

// whyInvalid says what is wrong with a regular expression, and after how many bytes. For
// common mistakes it uses the words of RabbitMQ's engine. err is the error of our own
// engine.
func whyInvalid(text string, err error) string {
	_, goErr := syntax.Parse(text, syntax.Perl)
	var se *syntax.Error
	if !errors.As(goErr, &se) {
		return exchange.QuoteTerm(err.Error())
	}
	end := len(text)
	switch se.Code {
	case syntax.ErrMissingParen:
		return whyAt("missing closing parenthesis", end)
	case syntax.ErrMissingBracket:
		return whyAt("missing terminating ] for character class", end)
	case syntax.ErrTrailingBackslash:
		return whyAt(`\\ at end of pattern`, end)
	case syntax.ErrUnexpectedParen:
		return whyAt("unmatched closing parenthesis", unmatched(text))
	case syntax.ErrInvalidNamedCapture:
		return whyAt("syntax error in subpattern name (missing terminator?)", end)
	case syntax.ErrInvalidCharRange:
		return whyAt("range out of order in character class", strings.Index(text, se.Expr)+len(se.Expr))
	case syntax.ErrInvalidRepeatSize:
		return whyAt("numbers out of order in {} quantifier", strings.Index(text, se.Expr)+len(se.Expr)-1)
	case syntax.ErrMissingRepeatArgument, syntax.ErrInvalidRepeatOp:
		return whyAt("quantifier does not follow a repeatable item", strings.Index(text, se.Expr)+len(se.Expr))
	}
	return exchange.QuoteTerm(err.Error())
}

// whyAt returns {"why",after}, broken into two lines because it is too long for one.
func whyAt(why string, after int) string {
	return `{"` + why + "\",\n" + strings.Repeat(" ", 54) + strconv.Itoa(after) + "}"
}

// unmatched returns the position after the first closing parenthesis that has no opening
// one.
func unmatched(text string) int {
	open := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '(':
			open++
		case ')':
			if open--; open < 0 {
				return i + 1
			}
		}
	}
	return len(text)
}
