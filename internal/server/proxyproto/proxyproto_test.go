package proxyproto

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
)

func header2(command, family byte, rest ...byte) string {
	return signature2 + string([]byte{0x20 | command, family, byte(len(rest) >> 8), byte(len(rest))}) + string(rest)
}

func TestRead(t *testing.T) {
	v6 := append(append(append(make([]byte, 15), 1), append([]byte{0x20, 1, 0xd, 0xb8}, make([]byte, 12)...)...), 0, 80, 1, 0)
	for _, c := range []struct{ name, in, want string }{
		{"version 1", "PROXY TCP4 192.0.2.1 198.51.100.2 56324 5672\r\n", "192.0.2.1:56324 198.51.100.2:5672"},
		{"version 1, IPv6", "PROXY TCP6 2001:db8::1 ::1 1 65535\r\n", "[2001:db8::1]:1 [::1]:65535"},
		{"unknown", "PROXY UNKNOWN\r\n", "invalid AddrPort invalid AddrPort"},
		{"unknown with more", "PROXY UNKNOWN ffff::1 ffff::2 1 2\r\n", "invalid AddrPort invalid AddrPort"},
		{"version 2", header2(1, 0x11, 192, 0, 2, 1, 127, 0, 0, 1, 1, 0, 0, 80), "192.0.2.1:256 127.0.0.1:80"},
		{"version 2 with more", header2(1, 0x11, 192, 0, 2, 1, 127, 0, 0, 1, 1, 0, 0, 80, 1, 2, 3), "192.0.2.1:256 127.0.0.1:80"},
		{"version 2, IPv6", header2(1, 0x21, v6...), "[::1]:80 [2001:db8::]:256"},
		{"health check", header2(0, 0), "invalid AddrPort invalid AddrPort"},
		{"health check with addresses", header2(0, 0x11, 192, 0, 2, 1, 127, 0, 0, 1, 1, 0, 0, 80), "invalid AddrPort invalid AddrPort"},
		{"Unix socket", header2(1, 0x31, make([]byte, 216)...), "invalid AddrPort invalid AddrPort"},
	} {
		r := strings.NewReader(c.in + "AMQP")
		h, err := Read(r)
		rest, _ := io.ReadAll(r)
		if got := h.Source.String() + " " + h.Destination.String(); err != nil || got != c.want || string(rest) != "AMQP" {
			t.Errorf("%s: %s, %v, leaves %q; want %s", c.name, got, err, rest, c.want)
		}
	}
	for _, in := range []string{
		"PROXY TCP4 192.0.2.1 198.51.100.2 56324\r\n", "PROXY TCP4 ::1 ::1 1 2\r\n", "PROXY TCP4 192.0.2.1 198.51.100.2 1 65536\r\n",
		"PROXY TCP6 fe80::1%lo ::1 1 2\r\n", "PROXY  TCP4 1.1.1.1 1.1.1.1 1 1\r\n", "PROXY " + strings.Repeat("x", 200) + "\r\n",
		"PROXY TCP4", header2(1, 0x11, 1, 2, 3), header2(2, 0x11), header2(1, 0x11, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12)[:20],
	} {
		if h, err := Read(strings.NewReader(in)); err == nil {
			t.Errorf("%q is %v", in, h)
		}
	}
	if _, err := Read(strings.NewReader("AMQP\x00\x00\x09\x01")); !errors.Is(err, ErrNoHeader) {
		t.Errorf("AMQP without a header: %v", err)
	}
}

// FuzzRead: a header that is read leaves what follows, and is bounded.
func FuzzRead(f *testing.F) {
	f.Add([]byte("PROXY TCP4 192.0.2.1 198.51.100.2 56324 5672\r\nAMQP"))
	f.Add([]byte("PROXY UNKNOWN\r\n"))
	f.Add([]byte(header2(1, 0x11, 192, 0, 2, 1, 127, 0, 0, 1, 1, 0, 0, 80, 9)))
	f.Add([]byte(header2(0, 0)))
	f.Fuzz(func(t *testing.T, in []byte) {
		r := bytes.NewReader(in)
		h, err := Read(r)
		if err != nil {
			return
		}
		if h.Source.IsValid() != h.Destination.IsValid() {
			t.Errorf("half of the addresses: %v", h)
		}
		used := len(in) - r.Len()
		if _, err := Read(bytes.NewReader(in[:used])); err != nil {
			t.Errorf("the header alone cannot be read: %v", err)
		}
		if used > 0 {
			if _, err := Read(bytes.NewReader(in[:used-1])); err == nil {
				t.Error("more was read than the header")
			}
		}
	})
}
