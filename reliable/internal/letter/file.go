package letter

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"iter"

	"github.com/warrenmq/warren/internal/core/deadletter"
)

// errNoBody: every export writes the body, so a line without one has lost it.
var errNoBody = errors.New(`it has neither body nor body_base64; an empty message has "body":""`)

// File returns the letters of an export. They are JSON objects in UTF-8, with any white space
// between and in them. If there is an error, it comes last.
func File(r io.Reader) iter.Seq2[deadletter.Letter, error] {
	return func(yield func(deadletter.Letter, error) bool) {
		text, err := withoutMark(r)
		if err != nil {
			yield(deadletter.Letter{}, err)
			return
		}
		for decoder := json.NewDecoder(text); ; {
			var l deadletter.Letter
			err := decoder.Decode(&l)
			if err == nil && l.Body == nil {
				err = errNoBody
			}
			if errors.Is(err, io.EOF) || !yield(l, err) || err != nil {
				return
			}
		}
	}
}

// withoutMark skips the byte order mark that programs on Windows put in front of UTF-8.
func withoutMark(r io.Reader) (io.Reader, error) {
	const mark = "\xef\xbb\xbf"
	in := bufio.NewReader(r)
	start, err := in.Peek(len(mark))
	switch {
	case err != nil && !errors.Is(err, io.EOF):
		return nil, err
	case string(start) == mark:
		_, err = in.Discard(len(mark))
		return in, err
	case bytes.HasPrefix(start, []byte("\xff\xfe")), bytes.HasPrefix(start, []byte("\xfe\xff")), bytes.IndexByte(start, 0) >= 0:
		return nil, errors.New("the file seems to be in UTF-16 or UTF-32: convert it to UTF-8, for example with iconv")
	}
	return in, nil
}
