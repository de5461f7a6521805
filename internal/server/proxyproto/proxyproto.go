package proxyproto

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strconv"
	"strings"
)

// Header has the two ends of the connection to the proxy. Both addresses are invalid if
// the proxy does not give them, or if the connection is its own, such as a health check.
type Header struct{ Source, Destination netip.AddrPort }

const (
	signature2 = "\r\n\r\n\x00\r\nQUIT\n"
	begin1     = "PROXY "
	maxLine    = 107 // of version 1, including the line end
)

// ErrNoHeader is returned if a connection does not begin with a PROXY header.
var ErrNoHeader = errors.New("the connection does not begin with a PROXY header")

// Read reads a header of either version.
func Read(r io.Reader) (Header, error) {
	start := make([]byte, len(signature2), maxLine)
	// A client that speaks AMQP without a proxy sends eight bytes and waits. The first
	// few are enough to recognize it.
	if _, err := io.ReadFull(r, start[:len(begin1)]); err != nil {
		return Header{}, err
	}
	if s := string(start[:len(begin1)]); s != begin1 && s != signature2[:len(begin1)] {
		return Header{}, ErrNoHeader
	}
	if _, err := io.ReadFull(r, start[len(begin1):]); err != nil {
		return Header{}, err
	}
	if string(start) == signature2 {
		return read2(r)
	}
	if !bytes.HasPrefix(start, []byte(begin1)) {
		return Header{}, ErrNoHeader
	}
	return read1(r, start)
}

func read1(r io.Reader, line []byte) (Header, error) {
	for !bytes.HasSuffix(line, []byte("\r\n")) {
		if len(line) == maxLine {
			return Header{}, fmt.Errorf("the PROXY header has more than %d bytes", maxLine)
		}
		line = line[:len(line)+1]
		if _, err := io.ReadFull(r, line[len(line)-1:]); err != nil {
			return Header{}, err
		}
	}
	text := strings.TrimSuffix(string(line), "\r\n")
	words := strings.Split(text, " ")
	if words[1] == "UNKNOWN" {
		return Header{}, nil
	}
	wrong := fmt.Errorf("%q is not a PROXY header", text)
	if len(words) != 6 || words[1] != "TCP4" && words[1] != "TCP6" {
		return Header{}, wrong
	}
	var h Header
	for i, at := range []*netip.AddrPort{&h.Source, &h.Destination} {
		ip, err := netip.ParseAddr(words[2+i])
		port, portErr := strconv.ParseUint(words[4+i], 10, 16)
		if err != nil || portErr != nil || ip.Zone() != "" || ip.Is4() != (words[1] == "TCP4") {
			return Header{}, wrong
		}
		*at = netip.AddrPortFrom(ip.Unmap(), uint16(port))
	}
	return h, nil
}

func read2(r io.Reader) (Header, error) {
	var fixed [4]byte
	if _, err := io.ReadFull(r, fixed[:]); err != nil {
		return Header{}, err
	}
	version, command, family := fixed[0]>>4, fixed[0]&15, fixed[1]
	if version != 2 || command > 1 {
		return Header{}, fmt.Errorf("PROXY header with version %d and command %d", version, command)
	}
	size := int(binary.BigEndian.Uint16(fixed[2:]))
	addressBytes := 0
	if command == 1 {
		switch family {
		case 0x11: // TCP over IPv4
			addressBytes = 4
		case 0x21: // TCP over IPv6
			addressBytes = 16
		}
	}
	if size < 2*addressBytes+4 && addressBytes > 0 {
		return Header{}, fmt.Errorf("PROXY header of %d bytes, which is too short for its addresses", size)
	}
	var body [2*16 + 4]byte
	known := body[:0]
	if addressBytes > 0 {
		known = body[:2*addressBytes+4]
	}
	if _, err := io.ReadFull(r, known); err != nil {
		return Header{}, err
	}
	if _, err := io.CopyN(io.Discard, r, int64(size-len(known))); err != nil { // skip any further information from the proxy
		return Header{}, err
	}
	if addressBytes == 0 {
		return Header{}, nil
	}
	address := func(i int) netip.AddrPort {
		ip, _ := netip.AddrFromSlice(known[i*addressBytes : (i+1)*addressBytes])
		return netip.AddrPortFrom(ip.Unmap(), binary.BigEndian.Uint16(known[2*addressBytes+2*i:]))
	}
	return Header{Source: address(0), Destination: address(1)}, nil
}
