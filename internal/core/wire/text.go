package wire

import (
	"slices"
	"strconv"
	"strings"
)

// RabbitMQ's error texts show the offending bytes of a frame as Erlang prints a binary.
// Clients and test suites match these texts, so this file imitates Erlang's output: a
// quoted text if every byte is printable Latin-1, otherwise a list of numbers, wrapped for
// a terminal of 80 columns.

const (
	// snippetBytes is how much of a payload an error text shows.
	snippetBytes = 16
	// listColumns and termColumns are the numbers of columns that a list of numbers and a
	// term in braces may fill before Erlang breaks the line.
	listColumns = 79
	termColumns = 78
	// unbroken is a starting column that keeps a list of numbers on one line.
	unbroken = -1 << 16
)

// Text returns RabbitMQ's explanation for the broken frame. It follows "FRAME_ERROR - ".
func (e *FrameError) Text() string {
	text := FrameText(e.Type, e.Payload)
	name, args := "frame_too_large", []uint64{uint64(e.Size), uint64(e.Max)}
	if e.Kind == FrameBadEnd {
		name, args = "invalid_frame_end_marker", []uint64{uint64(e.End)}
	}
	text += ": "
	column := len(text) - strings.LastIndexByte(text, '\n') - 1
	term := "{" + name
	for _, a := range args {
		term += "," + strconv.FormatUint(a, 10)
	}
	term += "}"
	if column+len(term) > termColumns {
		indent := ",\n" + strings.Repeat(" ", column+1)
		term = strings.ReplaceAll(term, ",", indent)
	}
	return text + term
}

// FrameText describes a frame as RabbitMQ does, for example "type 8, all octets = <<>>" or
// "type 3, first 16 octets = <<0,1,...>>". For an UNEXPECTED_FRAME, this is the whole
// explanation. The bytes of the payload appear in Latin-1, so the result may be invalid
// UTF-8.
func FrameText(frameType uint8, payload []byte) string {
	which := "all"
	if len(payload) > snippetBytes {
		which, payload = "first 16", payload[:snippetBytes]
	}
	text := "type " + strconv.Itoa(int(frameType)) + ", " + which + " octets = "
	if len(payload) > 0 && printable(payload) {
		return text + quoted(payload)
	}
	return text + numbers(payload, len(text))
}

// UnknownFrameText returns RabbitMQ's explanation for a FRAME_ERROR if the frame's type
// does not exist or if the payload does not fit the type: a method frame under 4 bytes, a
// header frame under 12, or a heartbeat that is not empty.
func UnknownFrameText(frameType uint8, payload []byte) string {
	return FrameText(frameType, payload) + ": unknown_frame"
}

// Text returns RabbitMQ's explanation for a payload that cannot be decoded. It follows
// "FRAME_ERROR - ".
func (e *DecodeError) Text() string {
	if e.Kind == BadUTF8 {
		return "Malformed UTF-8 in shortstr"
	}
	if e.Method == 0 {
		return UnknownFrameText(FrameMethod, e.Args)
	}
	// A reply text has at most 255 bytes, and each number takes at least two.
	args := e.Args[:min(len(e.Args), maxShortBytes/2)]
	return "cannot decode " + numbers(args, unbroken)
}

// printable reports whether Erlang prints the bytes as text.
func printable(b []byte) bool {
	return !slices.ContainsFunc(b, func(c byte) bool { return escape(c) == 0 && (c < ' ' || c >= 0x7F && c < 0xA0) })
}

// escape returns the letter after the backslash if a byte is written as an escape,
// otherwise 0.
func escape(c byte) byte {
	switch c {
	case '\b':
		return 'b'
	case '\t':
		return 't'
	case '\n':
		return 'n'
	case '\v':
		return 'v'
	case '\f':
		return 'f'
	case '\r':
		return 'r'
	case 0x1B:
		return 'e'
	case '"', '\\':
		return c
	}
	return 0
}

func quoted(b []byte) string {
	out := []byte(`<<"`)
	for _, c := range b {
		if e := escape(c); e != 0 {
			out = append(out, '\\', e)
		} else {
			out = append(out, c)
		}
	}
	return string(append(out, `">>`...))
}

// numbers prints b as <<1,2,3>>, starting in the given column.
func numbers(b []byte, column int) string {
	out := []byte("<<")
	indent := column + len(out)
	at := indent
	for i, c := range b {
		item := strconv.Itoa(int(c))
		if i < len(b)-1 {
			item += ","
		}
		if at+len(item) > listColumns {
			out = append(out, '\n')
			out = append(out, strings.Repeat(" ", indent)...)
			at = indent
		}
		out = append(out, item...)
		at += len(item)
	}
	return string(append(out, ">>"...))
}
