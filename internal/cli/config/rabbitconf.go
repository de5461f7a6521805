package config

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"unicode/utf8"
)

// rabbitLine is a setting in a file in RabbitMQ's format. Without a key it is an include.
type rabbitLine struct {
	number     int
	key, value string
}

// maxRabbitLines limits the length of a file; RabbitMQ has some 500 settings.
const maxRabbitLines = 10_000

const (
	byteOrderMark = "\ufeff"
	longQuote     = "'''"
)

var (
	// rabbitKey matches words separated by dots. A dot within a word has a backslash.
	rabbitKey     = regexp.MustCompile(`^(?:\\\.|[A-Za-z0-9_-])+(?:\.(?:\\\.|[A-Za-z0-9_-])+)*$`)
	rabbitInclude = regexp.MustCompile(`^include[ \t]`)
)

// parseRabbitConf reads the format of rabbitmq.conf. Each line is "key = value" or
// "include PATTERN", and "#" begins a comment. A value that contains "#" is in single quotes,
// one of several lines in three of them. The error names the line but not the value, which may
// be a password.
func parseRabbitConf(text string) (lines []rabbitLine, err error) {
	all := strings.SplitN(strings.TrimPrefix(text, byteOrderMark), "\n", maxRabbitLines+2)
	if len(all) > maxRabbitLines+1 {
		return nil, fmt.Errorf("%d: more than %d lines", maxRabbitLines+1, maxRabbitLines)
	}
	for i := 0; i < len(all); i++ {
		number, l := i+1, strings.Trim(all[i], " \t\r")
		if l == "" || l[0] == '#' {
			continue
		}
		key, value, found := strings.Cut(l, "=")
		key, value = strings.TrimRight(key, " \t"), strings.TrimLeft(value, " \t")
		if rabbitInclude.MatchString(l) && key != "include" {
			key, value = "", strings.TrimLeft(l[len("include"):], " \t")
		} else if !found || !rabbitKey.MatchString(key) {
			return nil, fmt.Errorf("%d: this is not a line of the form key = value%s", number, encodingHint(l))
		}
		var ok bool
		if rest, long := strings.CutPrefix(value, longQuote); long {
			var more int
			value, more, ok = rabbitLongValue(rest, all[i+1:])
			i += more
		} else {
			value, ok = rabbitValue(value)
		}
		switch {
		case !ok:
			return nil, fmt.Errorf("%d: %s has no value, or one whose quote does not end the line", number, cmp.Or(key, "include"))
		case !utf8.ValidString(value):
			return nil, fmt.Errorf("%d: this is not UTF-8", number)
		}
		lines = append(lines, rabbitLine{number, strings.ReplaceAll(key, `\.`, "\x00"), value})
	}
	return lines, nil
}

// encodingHint names the cause if a line looks wrong only because of its encoding.
func encodingHint(line string) string {
	if !utf8.ValidString(line) || strings.Contains(line, "\x00") {
		return "; the file must be in UTF-8"
	}
	return ""
}

// rabbitLongValue reads from behind three quotes to the next three. more is the number of
// following lines that it has used.
func rabbitLongValue(line string, following []string) (value string, more int, ok bool) {
	var text strings.Builder
	for ; ; more++ {
		part, after, closed := strings.Cut(strings.TrimSuffix(line, "\r"), longQuote)
		text.WriteString(part + "\n")
		if closed || more == len(following) {
			after = strings.TrimSpace(after)
			return strings.TrimSpace(text.String()), more, closed && (after == "" || after[0] == '#')
		}
		line = following[more]
	}
}

func rabbitValue(text string) (value string, ok bool) {
	if rest, quoted := strings.CutPrefix(text, "'"); quoted {
		value, after, closed := strings.Cut(rest, "'")
		after = strings.TrimLeft(after, " \t")
		return value, closed && (after == "" || after[0] == '#')
	}
	value, _, _ = strings.Cut(text, "#")
	value = strings.TrimRight(value, " \t")
	return value, value != ""
}

// isRabbitConf reports whether a file that is not a valid TOML file of ours is in
// RabbitMQ's format. It decides by the file's name, or by a setting that only RabbitMQ
// has.
func isRabbitConf(name, text string) bool {
	lines, err := parseRabbitConf(text)
	if filepath.Base(name) == "rabbitmq.conf" {
		return true
	}
	if err != nil {
		return false
	}
	known := rabbitSettings()
	for _, l := range lines {
		if k := findRabbit(known, l.key); l.key == "" || k != nil && !k.ours {
			return true
		}
	}
	return false
}

// Ignored is a setting of RabbitMQ that has no effect here.
type Ignored struct{ Place, Key, Reason string }
