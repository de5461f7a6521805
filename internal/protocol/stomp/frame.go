package stomp

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"
)

const (
	// maxHeadBytes bounds a frame's command and headers. As properties, they then fit into the frames that AMQP clients
	// have by default.
	maxHeadBytes = 64 << 10
	maxHeaders   = 256
	// frameEnd has a line end after the NUL, as in RabbitMQ, for clients that read lines.
	frameEnd = "\x00\n"
)

// header has no escapes any more.
type header struct{ name, value []byte }

// frame points into the parser and its input, until the parser's next call.
type frame struct {
	command []byte
	headers []header // of those with one name, only the first
	body    []byte
}

func (f *frame) get(name string) (value []byte, ok bool) {
	for i := range f.headers {
		if string(f.headers[i].name) == name {
			return f.headers[i].value, true
		}
	}
	return nil, false
}

// flag returns a header that is true or false. Any other value counts as missing.
func (f *frame) flag(name string, missing bool) bool {
	switch value, _ := f.get(name); string(value) {
	case "true", "True":
		return true
	case "false", "False":
		return false
	}
	return missing
}

// parser finds frames in a stream. It remembers how far it has searched an incomplete frame, so that one which arrives
// byte by byte costs no more than its length.
type parser struct {
	maxBytes int // of a frame, with its NUL
	// strict: a backslash that begins no escape is an error. STOMP 1.0 and CONNECT know no escapes, so there it is text.
	strict bool

	searched  int // the start of the next line; once the head is complete, up to where the body has no NUL
	headBytes int // 0 until the head is complete
	sized     int // the frame's length by its content-length, 0 without one

	frame frame
	plain []byte // names and values that had escapes
}

// gap returns the length of what stands before a frame: heartbeats, and the end of the one before.
func gap(buf []byte) (n int) {
	for n < len(buf) && (buf[n] == '\n' || buf[n] == '\r' || buf[n] == 0) {
		n++
	}
	return n
}

// next returns the frame at the start of buf, and its length. If the frame is incomplete, it returns nil, and the
// length if that is known; the next call then needs the same bytes and more. After an error the stream is lost.
func (p *parser) next(buf []byte) (f *frame, length int, err error) {
	fresh := p.headBytes == 0
	if fresh {
		if err := p.findHead(buf); err != nil || p.headBytes == 0 {
			return nil, 0, err
		}
		if err := p.parseHead(buf[:p.headBytes]); err != nil {
			return nil, 0, err
		}
	}
	switch length = p.sized; {
	case length > len(buf):
		return nil, length, nil
	case length == 0:
		end := min(len(buf), p.maxBytes)
		i := bytes.IndexByte(buf[p.searched:end], 0)
		if i < 0 && end == p.maxBytes {
			return nil, 0, p.tooLarge()
		} else if i < 0 {
			p.searched = end
			return nil, 0, nil
		}
		length = p.searched + i + 1
	case buf[length-1] != 0:
		return nil, 0, errors.New("the body does not end with NUL where content-length says")
	}
	if !fresh {
		err = p.parseHead(buf[:p.headBytes]) // the buffer may have moved
	}
	p.frame.body = buf[p.headBytes : length-1]
	p.searched, p.headBytes, p.sized = 0, 0, 0
	return &p.frame, length, err
}

// release lets go of the input, which may be large.
func (p *parser) release() {
	clear(p.frame.headers[:cap(p.frame.headers)])
	p.frame.command, p.frame.body, p.plain = nil, nil, nil
}

func (p *parser) tooLarge() error { return fmt.Errorf("the frame is larger than %d bytes", p.maxBytes) }

// findHead looks for the empty line after the headers.
func (p *parser) findHead(buf []byte) error {
	most := min(maxHeadBytes, p.maxBytes)
	for buf = buf[:min(len(buf), most)]; ; {
		line, _, whole := bytes.Cut(buf[p.searched:], []byte{'\n'})
		switch {
		case bytes.IndexByte(line, 0) >= 0:
			return errors.New("there is a NUL before the empty line that ends the headers")
		case !whole && len(buf) == most:
			return fmt.Errorf("the headers are longer than %d bytes", most)
		case !whole:
			return nil
		}
		if p.searched += len(line) + 1; len(line) == 0 || string(line) == "\r" {
			p.headBytes = p.searched
			return nil
		}
	}
}

func cutLine(text []byte) (line, rest []byte) {
	line, rest, _ = bytes.Cut(text, []byte{'\n'})
	return bytes.TrimSuffix(line, []byte{'\r'}), rest
}

func (p *parser) parseHead(head []byte) error {
	if !utf8.Valid(head) {
		return errors.New("the headers are not UTF-8")
	}
	f := &p.frame
	f.headers, p.plain = f.headers[:0], p.plain[:0]
	f.command, head = cutLine(head)
	for n := 0; ; n++ {
		var line []byte
		if line, head = cutLine(head); len(line) == 0 {
			break
		}
		name, value, ok := bytes.Cut(line, []byte{':'})
		if !ok {
			return fmt.Errorf("the header %.60q has no colon", line)
		}
		if n == maxHeaders {
			return fmt.Errorf("the frame has more than %d headers", maxHeaders)
		}
		name, nameOK := p.unescape(name)
		value, valueOK := p.unescape(value)
		if p.strict && (!nameOK || !valueOK) {
			return fmt.Errorf(`the header %.60q has a backslash that is none of \\, \c, \n and \r`, line)
		}
		if _, repeated := f.get(string(name)); !repeated {
			f.headers = append(f.headers, header{name, value})
		}
	}
	if text, ok := f.get("content-length"); ok {
		n, err := strconv.ParseUint(string(bytes.TrimSpace(text)), 10, 63)
		if err != nil {
			return fmt.Errorf("content-length %.60q is not a number of bytes", text)
		}
		if n >= uint64(p.maxBytes-p.headBytes) {
			return p.tooLarge()
		}
		p.sized = p.headBytes + int(n) + 1
	}
	return nil
}

const escapes, escaped = `\cnr`, "\\:\n\r"

// unescape keeps a backslash that begins no escape, and reports whether there was none.
func (p *parser) unescape(text []byte) (plain []byte, ok bool) {
	if bytes.IndexByte(text, '\\') < 0 {
		return text, true
	}
	start, ok := len(p.plain), true
	for i := 0; i < len(text); i++ {
		b := text[i]
		if b == '\\' {
			if k := bytes.IndexAny([]byte(escapes), string(text[i+1:min(i+2, len(text))])); k >= 0 {
				b = escaped[k]
				i++
			} else {
				ok = false
			}
		}
		p.plain = append(p.plain, b)
	}
	return p.plain[start:], ok
}

func appendEscaped[T string | []byte](dst []byte, text T) []byte {
	for i := range len(text) {
		switch b := text[i]; b {
		case '\\':
			dst = append(dst, `\\`...)
		case ':':
			dst = append(dst, `\c`...)
		case '\n':
			dst = append(dst, `\n`...)
		case '\r':
			dst = append(dst, `\r`...)
		case 0: // it has no escape, and would let a publisher end the frame and begin one of its own
			dst = utf8.AppendRune(dst, utf8.RuneError)
		default:
			dst = append(dst, b)
		}
	}
	return dst
}

func appendHeader[N, V string | []byte](dst []byte, name N, value V) []byte {
	return append(appendEscaped(append(appendEscaped(dst, name), ':'), value), '\n')
}

func appendNumber(dst []byte, name string, n uint64) []byte {
	return append(strconv.AppendUint(append(append(dst, name...), ':'), n, 10), '\n')
}

// FrameBytes returns the length of the frame at the start of the server's output, which may have only a part of its
// body. A heartbeat counts as a frame.
func FrameBytes(output []byte) int {
	head := bytes.Index(output, []byte("\n\n"))
	if output[0] == '\n' || head < 0 {
		return 1
	}
	_, text, _ := bytes.Cut(output[:head], []byte("\ncontent-length:"))
	text, _ = cutLine(text)
	body := 0
	if len(text) > 0 {
		body, _ = strconv.Atoi(string(text))
	}
	return head + 2 + body + len(frameEnd)
}
