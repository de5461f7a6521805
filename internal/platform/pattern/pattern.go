// Package pattern matches names against the regular expressions of permissions and
// policies, with RabbitMQ's rules: the syntax is Perl's, the expression may match
// anywhere in the name, and an expression that takes too long does not match.
//
// Go's own engine handles nearly all expressions in linear time. Those that it rejects
// (look-around, back references) go to a backtracking engine, whose time and memory are
// bounded.
package pattern

import (
	"fmt"
	"regexp"
	"time"

	"github.com/dlclark/regexp2/v2"
)

const (
	// MaxBytes is the maximum length of an expression, as in RabbitMQ 4.3.
	MaxBytes = 1024
	// matchTimeout limits the backtracking engine's time for one name. That engine's
	// clock ticks every 100 ms.
	matchTimeout = 50 * time.Millisecond
	// maxBacktracking limits that engine's stack, in integers.
	maxBacktracking = 1 << 16
)

// Pattern is a compiled expression. It is safe for concurrent use. The zero value
// matches nothing.
type Pattern struct {
	text string
	fast *regexp.Regexp
	slow *regexp2.Regexp // if fast is nil
}

// Compile compiles an expression of at most MaxBytes bytes.
func Compile(text string) (Pattern, error) {
	if len(text) > MaxBytes {
		return Pattern{}, fmt.Errorf("the pattern has %d bytes, at most %d are allowed", len(text), MaxBytes)
	}
	if fast, err := regexp.Compile(text); err == nil {
		return Pattern{text: text, fast: fast}, nil
	}
	slow, err := regexp2.Compile(text, regexp2.OptionMaxBacktrackingStackSize(maxBacktracking))
	if err != nil {
		return Pattern{}, fmt.Errorf("the pattern %q is not a regular expression: %w", text, err)
	}
	slow.MatchTimeout = matchTimeout
	return Pattern{text: text, slow: slow}, nil
}

// Matches reports whether the expression matches anywhere in name. If time or memory runs
// out, it does not match.
func (p Pattern) Matches(name string) bool {
	found, _ := p.Find(name)
	return found
}

// Find is Matches, but returns an error if time or memory ran out before there was a
// result.
func (p Pattern) Find(name string) (found bool, err error) {
	switch {
	case p.fast != nil:
		return p.fast.MatchString(name), nil
	case p.slow != nil:
		found, err = p.slow.MatchString(name)
		return found && err == nil, err
	}
	return false, nil
}

// String returns the expression as it was given to Compile.
func (p Pattern) String() string { return p.text }
