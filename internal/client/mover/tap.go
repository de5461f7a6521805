package mover

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"fmt"
	"maps"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Dial is like amqp.DialConfig, for a connection with a Tap.
func Dial(url string, c amqp.Config) (*amqp.Connection, error) {
	uri, err := amqp.ParseURI(url)
	if err != nil {
		return nil, err
	}
	c.Properties = maps.Clone(c.Properties) // the library writes to it, and callers share one Config
	dial := c.Dial
	if dial == nil {
		dial = amqp.DefaultDial(cmp.Or(time.Duration(uri.ConnectionTimeout)*time.Millisecond, 30*time.Second))
	}
	var secure *tls.Config
	if uri.Scheme == "amqps" { // the library would put TLS above the tap
		if secure, err = tlsConfig(&uri, c.TLSClientConfig); err != nil {
			return nil, err
		}
		url = "amqp" + url[len("amqps"):]
	}
	var opened net.Conn
	c.Dial = func(network, _ string) (net.Conn, error) {
		conn, err := dial(network, net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port)))
		if err != nil {
			return nil, err
		}
		if opened = conn; secure == nil {
			return Tap(conn), nil
		}
		client := tls.Client(conn, secure)
		return Tap(client), client.Handshake()
	}
	conn, err := amqp.DialConfig(url, c)
	if err != nil && opened != nil {
		opened.Close() // after some failures the library leaves it open
	}
	return conn, err
}

// tlsConfig returns the given configuration, or else the one that the URI describes.
func tlsConfig(uri *amqp.URI, given *tls.Config) (*tls.Config, error) {
	if given != nil {
		c := given.Clone()
		c.ServerName = cmp.Or(c.ServerName, uri.Host)
		return c, nil
	}
	c := &tls.Config{ServerName: cmp.Or(uri.ServerName, uri.Host)}
	if uri.CACertFile != "" {
		pem, err := os.ReadFile(uri.CACertFile)
		if err != nil {
			return nil, err
		}
		if c.RootCAs = x509.NewCertPool(); !c.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("%s contains no certificate", uri.CACertFile)
		}
	}
	if uri.CertFile != "" && uri.KeyFile != "" {
		pair, err := tls.LoadX509KeyPair(uri.CertFile, uri.KeyFile)
		if err != nil {
			return nil, err
		}
		c.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}

// Tap returns a transport for the client library over which messages keep what the library would lose: see
// Exact. conn has to be new, and to carry plain AMQP.
func Tap(conn net.Conn) net.Conn {
	const protocolHeaderBytes = 8
	return &tap{Conn: conn, in: filter{change: fold}, out: filter{change: unfold, pass: protocolHeaderBytes}}
}

type tap struct {
	net.Conn
	in, out filter
	ready   []byte // filtered and not read yet
	readErr error  // comes after ready

	mu      sync.Mutex
	silence time.Duration // how long a read may take; 0 leaves the deadline as it is
}

// tappedAddr shows through a connection of the library that its transport is a tap.
type tappedAddr struct{ net.Addr }

func tapped(conn *amqp.Connection) bool {
	_, ok := conn.LocalAddr().(tappedAddr)
	return ok
}

func (t *tap) LocalAddr() net.Addr { return tappedAddr{t.Conn.LocalAddr()} }

// ConnectionState is what the library asks a TLS connection.
func (t *tap) ConnectionState() tls.ConnectionState {
	if c, ok := t.Conn.(*tls.Conn); ok {
		return c.ConnectionState()
	}
	return tls.ConnectionState{}
}

// SetReadDeadline sets a deadline that moves on with each read. The library moves it in the goroutine that
// sends heartbeats, which is stuck while a broker with an alarm does not read. It would then drop a healthy
// connection, and the copies on their way would be published twice.
func (t *tap) SetReadDeadline(at time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.silence = max(time.Until(at), 0)
	return t.Conn.SetReadDeadline(at)
}

func (t *tap) SetDeadline(at time.Time) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.silence = 0
	return t.Conn.SetDeadline(at)
}

func (t *tap) Read(b []byte) (int, error) {
	for len(t.ready) == 0 && len(b) > 0 {
		if t.readErr != nil {
			return 0, t.readErr
		}
		t.mu.Lock()
		if t.silence > 0 {
			_ = t.Conn.SetReadDeadline(time.Now().Add(t.silence)) // if it is closed, Read says so
		}
		t.mu.Unlock()
		var n int
		n, t.readErr = t.Conn.Read(b)
		t.ready = t.in.feed(b[:n])
	}
	n := copy(b, t.ready)
	t.ready = t.ready[n:]
	return n, nil
}

// Write is called by one goroutine at a time: the library has a lock for that.
func (t *tap) Write(b []byte) (int, error) {
	if out := t.out.feed(b); len(out) > 0 {
		if _, err := t.Conn.Write(out); err != nil {
			return 0, err
		}
	}
	return len(b), nil
}

// The layout of frames (specification 4.2.3 and 4.2.6.1).
const (
	frameStartBytes    = 7 // type, channel, size
	contentHeaderFrame = 2
	contentFixedBytes  = 12 // class, weight, size of the body
	// maxHeaderBytes is far above any frame-max in use. The library refuses what is larger than that.
	maxHeaderBytes = 16 << 20
)

// filter changes the properties in the content headers of a stream of frames.
type filter struct {
	change func(properties []byte) []byte
	pass   uint64 // how many of the next bytes it does not look at
	frame  []byte // the start of a frame; of a content header, as much as has come
	out    []byte
}

// feed takes the next bytes of the stream, and returns the next ones of the result. They are valid until the
// next call.
func (f *filter) feed(b []byte) []byte {
	f.out = f.out[:0]
	for len(b) > 0 {
		if f.pass > 0 {
			n := min(f.pass, uint64(len(b)))
			f.out, f.pass, b = append(f.out, b[:n]...), f.pass-n, b[n:]
			continue
		}
		if b = f.gather(b, frameStartBytes); len(f.frame) < frameStartBytes {
			break
		}
		size := binary.BigEndian.Uint32(f.frame[3:])
		if f.frame[0] != contentHeaderFrame || size < contentFixedBytes || size > maxHeaderBytes {
			f.out, f.frame, f.pass = append(f.out, f.frame...), f.frame[:0], uint64(size)+1
			continue
		}
		if b = f.gather(b, frameStartBytes+int(size)); len(f.frame) < frameStartBytes+int(size) {
			break
		}
		const at = frameStartBytes + contentFixedBytes
		changed := f.change(f.frame[at:])
		binary.BigEndian.PutUint32(f.frame[3:], uint32(contentFixedBytes+len(changed)))
		f.out = append(append(f.out, f.frame[:at]...), changed...)
		f.frame, f.pass = f.frame[:0], 1 // the end of the frame
	}
	return f.out
}

// gather moves bytes from b to the frame until that has n, and returns the rest.
func (f *filter) gather(b []byte, n int) []byte {
	n = min(max(n-len(f.frame), 0), len(b))
	f.frame = append(f.frame, b[:n]...)
	return b[n:]
}
