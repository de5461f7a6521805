package layers

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

// wire is a socket that never waits. It takes room bytes, and has what the test puts into in.
type wire struct {
	net.Conn
	in, out bytes.Buffer
	room    int
	writes  int
}

func (w *wire) WriteNow(b []byte) (int, error) {
	n := min(len(b), w.room)
	w.room, w.writes = w.room-n, w.writes+1
	return w.out.Write(b[:n])
}

func (w *wire) readNow(b []byte) (int, error) {
	n, _ := w.in.Read(b)
	return n, nil
}

func (w *wire) Write(b []byte) (int, error) { return w.out.Write(b) }

// far is the client's end: a pipe during the handshake, and then the wire.
type far struct {
	net.Conn
	w *wire
}

func (f *far) Read(b []byte) (int, error) {
	if f.w == nil {
		return f.Conn.Read(b)
	}
	if f.w.out.Len() == 0 {
		return 0, os.ErrDeadlineExceeded
	}
	return f.w.out.Read(b)
}

func (f *far) Write(b []byte) (int, error) {
	if f.w == nil {
		return f.Conn.Write(b)
	}
	return f.w.in.Write(b)
}

// pair is a TLS connection after its handshake, whose server is a Stack.
type pair struct {
	*wire
	t      *testing.T
	client *tls.Conn
	stack  *Stack
	keys   bytes.Buffer // the client's key log
}

func newPair(t *testing.T, version uint16) *pair {
	t.Helper()
	authority := certtest.NewAuthority(t, "test")
	a, b := net.Pipe()
	p := &pair{wire: &wire{Conn: b, room: math.MaxInt}, t: t}
	config, end, carrier := authority.Trusting(), &far{Conn: a}, NewCarrier(b)
	config.ServerName, config.MaxVersion, config.KeyLogWriter = "localhost", version, &p.keys
	p.client = tls.Client(end, config)
	server := tls.Server(carrier, &tls.Config{Certificates: []tls.Certificate{authority.Server(t).TLS(t)}, SessionTicketsDisabled: true})
	done := make(chan error)
	go func() { done <- server.Handshake() }()
	must(t, p.client.Handshake())
	must(t, <-done)
	if CarrierOf(server) != carrier {
		t.Fatal("the carrier is not found")
	}
	end.w, p.stack = p.wire, carrier.Carry(server, p.wire, &Pool{})
	return p
}

// read reads as an event loop does, until nothing more can be read.
func (p *pair) read(bufferBytes int) (got []byte, err error) {
	b := make([]byte, bufferBytes)
	for more := true; more && err == nil; {
		var n int
		n, more, err = p.stack.ReadNow(b, p.readNow)
		got = append(got, b[:n]...)
	}
	return got, err
}

// received returns what the client can make of the wire.
func (p *pair) received() []byte {
	p.t.Helper()
	b, err := io.ReadAll(p.client)
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		p.t.Fatalf("the client's read ends with %v", err)
	}
	return b
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func noise(r *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

func bothVersions(t *testing.T, test func(*testing.T, *pair, *rand.Rand)) {
	for _, v := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		t.Run(tls.VersionName(v), func(t *testing.T) { test(t, newPair(t, v), rand.New(rand.NewPCG(1, uint64(v)))) })
	}
}

// However records are cut on their way, each is returned as soon as its last byte has arrived, and nothing waits
// unnoticed in a buffer.
func TestRecordsInPieces(t *testing.T) {
	bothVersions(t, func(t *testing.T, p *pair, r *rand.Rand) {
		for round := range 200 {
			var want, got []byte
			for range 1 + r.IntN(5) {
				b := noise(r, 1+r.IntN(1<<r.IntN(16)))
				_, err := p.client.Write(b)
				must(t, err)
				want = append(want, b...)
			}
			rest := bytes.Clone(p.in.Next(p.in.Len()))
			p.stack.ReadBytes = 1 << (6 + r.IntN(12))
			for len(rest) > 0 {
				n := min(len(rest), 1+r.IntN(1<<r.IntN(17)))
				p.in.Write(rest[:n])
				rest = rest[n:]
				b, err := p.read(1 << (4 + r.IntN(13)))
				must(t, err)
				got = append(got, b...)
			}
			if !bytes.Equal(got, want) {
				t.Fatalf("round %d: %d bytes that differ from the %d that were sent", round, len(got), len(want))
			}
		}
	})
}

// A peer that reads slowly gets every byte once, also if a blocking write takes over. The carrier holds one
// batch at most.
func TestSlowPeer(t *testing.T) {
	bothVersions(t, func(t *testing.T, p *pair, r *rand.Rand) {
		for round := range 60 {
			want := noise(r, 1+r.IntN(1<<r.IntN(19)))
			for rest := want; len(rest) > 0; {
				write := p.stack.WriteNow
				if p.room = r.IntN(1 << r.IntN(17)); r.IntN(20) == 0 {
					write = p.stack.Write
				}
				n, err := write(rest)
				must(t, err)
				if rest = rest[n:]; len(rest) > 0 && p.room > 0 {
					t.Fatal("a write has stopped although there was room, so no event would continue it")
				}
				if out := p.stack.c.out; out != nil && (len(rest) == 0 || len(*out) > pooledBytes) {
					t.Fatalf("the carrier holds %d bytes, and %d are not written", len(*out), len(rest))
				}
			}
			if got := p.received(); !bytes.Equal(got, want) {
				t.Fatalf("round %d: %d bytes that differ from the %d that were sent", round, len(got), len(want))
			}
		}
	})
}

func TestOneCallForManyRecords(t *testing.T) {
	p := newPair(t, tls.VersionTLS13)
	for range 50 {
		_, err := p.client.Write(make([]byte, 1000))
		must(t, err)
	}
	b := make([]byte, BatchBytes)
	if n, more, err := p.stack.ReadNow(b, p.readNow); n != 50_000 || more || err != nil {
		t.Errorf("one read brings %d bytes, %v, %v", n, more, err)
	}
	if n, err := p.stack.WriteNow(b); n != len(b) || err != nil || p.writes != 1 {
		t.Errorf("%d bytes in %d writes, %v", n, p.writes, err)
	}
}

// The data before close_notify is not lost, and the end is not either.
func TestCloseNotify(t *testing.T) {
	bothVersions(t, func(t *testing.T, p *pair, _ *rand.Rand) {
		_, err := p.client.Write([]byte("last"))
		must(t, errors.Join(err, p.client.CloseWrite()))
		for _, want := range []string{"last", ""} {
			if got, err := p.read(100); string(got) != want || err != io.EOF {
				t.Errorf("%q, %v; want %q and the end", got, err, want)
			}
		}
		p.room = 3 // so ours has to wait
		must(t, p.stack.CloseWrite())
		if _, err := p.client.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the client reads %v, want the end", err)
		}
	})
}

func TestDamagedRecord(t *testing.T) {
	bothVersions(t, func(t *testing.T, p *pair, _ *rand.Rand) {
		_, err := p.client.Write([]byte("text"))
		must(t, err)
		p.in.Bytes()[p.in.Len()-1] ^= 1
		if got, err := p.read(100); len(got) > 0 || err == nil {
			t.Errorf("%q, %v; want an error", got, err)
		}
		if _, err := p.client.Read(make([]byte, 1)); err == nil || !strings.Contains(err.Error(), "bad record MAC") {
			t.Errorf("the client reads %v, want the alert", err)
		}
	})
}

// sealer makes the client's records of TLS 1.3 (RFC 8446, 5.2 and 7), because crypto/tls never asks for a key update.
type sealer struct {
	p      *pair
	secret []byte
	seq    uint64
}

func newSealer(p *pair) *sealer {
	if p.client.ConnectionState().CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		p.t.Skip("without AES in the processor, TLS chooses a cipher that the standard library does not export")
	}
	fields := strings.Fields(p.keys.String())
	secret, err := hex.DecodeString(fields[slices.Index(fields, "CLIENT_TRAFFIC_SECRET_0")+2])
	must(p.t, err)
	return &sealer{p: p, secret: secret}
}

func (s *sealer) expand(label string, n int) []byte {
	b, err := hkdf.Expand(sha256.New, s.secret, string([]byte{0, byte(n), byte(6 + len(label))})+"tls13 "+label+"\x00", n)
	must(s.p.t, err)
	return b
}

func (s *sealer) record(content string, kind byte) {
	block, err := aes.NewCipher(s.expand("key", 16))
	must(s.p.t, err)
	gcm, err := cipher.NewGCM(block)
	must(s.p.t, err)
	nonce := s.expand("iv", 12)
	binary.BigEndian.PutUint64(nonce[4:], binary.BigEndian.Uint64(nonce[4:])^s.seq)
	s.seq++
	head := []byte{23, 3, 3, 0, byte(len(content) + 1 + gcm.Overhead())}
	s.p.in.Write(gcm.Seal(bytes.Clone(head), nonce, append([]byte(content), kind), head))
}

// update asks for a key update, in two records with a read between them, and sends a text with the new key.
func (s *sealer) update(text string) (got []byte, err error) {
	s.record("\x18\x00", 22)
	if got, err = s.p.read(100); len(got) > 0 || err != nil {
		return got, err
	}
	s.record("\x00\x01\x01", 22)
	s.secret, s.seq = s.expand("traffic upd", 32), 0
	s.record(text, 23)
	return s.p.read(100)
}

// The answer to a key update goes between whole records, also while half of one waits for room.
func TestKeyUpdate(t *testing.T) {
	p := newPair(t, tls.VersionTLS13)
	s, want := newSealer(p), noise(rand.New(rand.NewPCG(1, 2)), 200_000)
	for rest := want; len(rest) > 0; {
		p.room = 30_000
		n, err := p.stack.WriteNow(rest)
		must(t, err)
		rest = rest[n:]
		if got, err := s.update("text"); string(got) != "text" || err != nil {
			t.Fatalf("%q, %v after a key update", got, err)
		}
	}
	if got := p.received(); !bytes.Equal(got, want) {
		t.Errorf("%d bytes that differ from the %d that were sent", len(got), len(want))
	}
}

// A client that asks for key updates and does not read cannot make the answers pile up.
func TestUnreadAnswersAreBounded(t *testing.T) {
	p := newPair(t, tls.VersionTLS13)
	s := newSealer(p)
	p.room = 0
	var err error
	for i := 0; i < maxStrayBytes/20 && err == nil; i++ {
		_, err = s.update("text")
	}
	if n := len(*p.stack.c.out); n > maxStrayBytes || err == nil {
		t.Errorf("%d bytes wait, and the connection ends with %v", n, err)
	}
}
