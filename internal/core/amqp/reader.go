package amqp

import (
	"encoding/binary"
	"unicode/utf8"
)

// maxShortBytes is the longest short string (specification 4.2.5.3).
const maxShortBytes = 255

// Reader reads values from the front of a byte slice. After the first value that does not
// fit, the slice is empty and every later read returns zero. So callers need to check Bad
// only once, at the end. Strings and tables are copied. ShortBytes and LongBytes return
// parts of the slice.
type Reader struct {
	b       []byte
	bad     bool
	badUTF8 bool
}

// NewReader returns a Reader for b.
func NewReader(b []byte) *Reader { return &Reader{b: b} }

// Len returns the number of bytes that have not been read yet.
func (r *Reader) Len() int { return len(r.b) }

// Bad reports whether a value did not fit.
func (r *Reader) Bad() bool { return r.bad }

// BadUTF8 reports whether a short string that was read is not UTF-8.
func (r *Reader) BadUTF8() bool { return r.badUTF8 }

func (r *Reader) fail() {
	r.b = nil
	r.bad = true
}

// take returns the next n bytes, aliasing the input, or nil if there are fewer.
func (r *Reader) take(n int) []byte {
	if n < 0 || n > len(r.b) {
		r.fail()
		return nil
	}
	p := r.b[:n:n]
	r.b = r.b[n:]
	return p
}

// Octet reads one byte.
func (r *Reader) Octet() uint8 {
	if len(r.b) < 1 {
		r.fail()
		return 0
	}
	v := r.b[0]
	r.b = r.b[1:]
	return v
}

// Short reads 16 bits.
func (r *Reader) Short() uint16 {
	if len(r.b) < 2 {
		r.fail()
		return 0
	}
	v := binary.BigEndian.Uint16(r.b)
	r.b = r.b[2:]
	return v
}

// Long reads 32 bits.
func (r *Reader) Long() uint32 {
	if len(r.b) < 4 {
		r.fail()
		return 0
	}
	v := binary.BigEndian.Uint32(r.b)
	r.b = r.b[4:]
	return v
}

// Longlong reads 64 bits.
func (r *Reader) Longlong() uint64 {
	if len(r.b) < 8 {
		r.fail()
		return 0
	}
	v := binary.BigEndian.Uint64(r.b)
	r.b = r.b[8:]
	return v
}

// ShortBytes returns the bytes of a short string, aliasing the input.
func (r *Reader) ShortBytes() []byte { return r.take(int(r.Octet())) }

// LongBytes returns the bytes of a long string, aliasing the input. The length
// is compared as 64 bits: on a 32-bit machine int could be negative.
func (r *Reader) LongBytes() []byte {
	n := r.Long()
	if uint64(n) > uint64(len(r.b)) {
		r.fail()
		return nil
	}
	return r.take(int(n))
}

// Shortstr reads a short string.
func (r *Reader) Shortstr() string {
	b := r.ShortBytes()
	r.badUTF8 = r.badUTF8 || !utf8.Valid(b)
	return string(b)
}

// Longstr reads a long string.
func (r *Reader) Longstr() string { return string(r.LongBytes()) }

// SkipShort skips 16 bits.
func (r *Reader) SkipShort() { r.Short() }

// SkipShortstr skips a short string.
func (r *Reader) SkipShortstr() { r.ShortBytes() }

// SkipLongstr skips a long string.
func (r *Reader) SkipLongstr() { r.LongBytes() }

// Table reads a field table.
func (r *Reader) Table() Table {
	t, n, err := ParseTable(r.b)
	if err != nil {
		r.fail()
		return nil
	}
	r.b = r.b[n:]
	return t
}

// AppendShortstr appends s with its length octet. It truncates s at 255 bytes, because the
// octet cannot hold more. A truncated string damages one value, while a wrong length would
// damage the whole stream. Code that accepts a string from outside must check its length
// first.
func AppendShortstr(dst []byte, s string) []byte {
	if len(s) > maxShortBytes {
		s = s[:maxShortBytes]
	}
	dst = append(dst, uint8(len(s)))
	return append(dst, s...)
}

// AppendLongstr appends s with its u32 length.
func AppendLongstr(dst []byte, s string) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(s)))
	return append(dst, s...)
}
