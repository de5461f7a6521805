package websocket

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/coder/websocket"
)

const (
	// maxRequestBytes bounds the HTTP request. It has the cookies of everything else on the same host.
	maxRequestBytes = 64 << 10
	// bufferBytes is the size of the library's buffers. Larger reads and writes go past them.
	bufferBytes = 1024
)

// Config configures an Endpoint.
type Config struct {
	Path         string
	Subprotocols []string // the preferred one first; a client need not offer any
	// Origins are the only ones whose pages may connect, and these are not foreign. With none or with "*", all may.
	Origins []string
	// Binary makes all messages binary. Otherwise only those are that are not UTF-8, or that are written in parts.
	Binary          bool
	MaxMessageBytes int64  // from clients; 0 for no limit
	MaxConnections  int    // 0 for no limit
	HSTS            string // the header Strict-Transport-Security; "" for none
	// FrameBytes returns the length of the protocol's frame at the start of its output. Each frame is one message,
	// because many clients expect that.
	FrameBytes func(output []byte) int
}

// Endpoint upgrades connections. It is safe for concurrent use.
type Endpoint struct {
	Config
	open atomic.Int64
}

// Upgrade reads the HTTP request and answers it. The result is a *Conn.
func (e *Endpoint) Upgrade(below net.Conn) (net.Conn, error) {
	bounded := &io.LimitedReader{R: below, N: maxRequestBytes}
	in := bufio.NewReaderSize(bounded, bufferBytes)
	c := &Conn{Conn: below, endpoint: e, out: sender{below: below}}
	w := &response{conn: c, in: in, Response: http.Response{ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{}}}
	if e.HSTS != "" {
		w.Header().Set("Strict-Transport-Security", e.HSTS)
	}
	r, err := http.ReadRequest(in)
	if err != nil {
		return nil, w.refuse(http.StatusBadRequest, "this port is for WebSocket, and got no valid HTTP request")
	}
	bounded.N = math.MaxInt64
	origin := r.Header.Get("Origin")
	listed := slices.ContainsFunc(e.Origins, func(o string) bool { return o != "*" && strings.EqualFold(o, origin) })
	switch {
	case r.URL.Path != e.Path:
		return nil, w.refuse(http.StatusNotFound, "the WebSocket is at "+e.Path)
	case origin != "" && !listed && len(e.Origins) > 0 && !slices.Contains(e.Origins, "*"):
		return nil, w.refuse(http.StatusForbidden, fmt.Sprintf("the origin %.100q is not allowed", origin))
	}
	if n := e.open.Add(1); e.MaxConnections > 0 && n > int64(e.MaxConnections) {
		e.open.Add(-1)
		return nil, w.refuse(http.StatusServiceUnavailable, "there are too many WebSocket connections")
	}
	c.foreign = origin != "" && !listed && !onThisMachine(origin)
	c.user, c.password, c.hasLogin = r.BasicAuth()
	// The library's check of the origin trusts the header Host, which DNS rebinding makes equal to any origin.
	if c.ws, err = websocket.Accept(w, r, &websocket.AcceptOptions{Subprotocols: e.Subprotocols, InsecureSkipVerify: true}); err != nil {
		e.open.Add(-1)
		return nil, errors.Join(err, w.send())
	}
	c.ws.SetReadLimit(-1)
	if e.MaxMessageBytes > 0 {
		c.ws.SetReadLimit(e.MaxMessageBytes)
	}
	return c, nil
}

// onThisMachine reports whether a page was loaded from a loopback address. "null" is not: any page can make a frame with
// that origin.
func onThisMachine(origin string) bool {
	u, err := url.Parse(origin)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" {
		return false
	}
	return u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
}

// response is the http.ResponseWriter and http.Hijacker that the library needs.
type response struct {
	http.Response
	body bytes.Buffer
	conn *Conn
	in   *bufio.Reader
}

func (w *response) Header() http.Header         { return w.Response.Header }
func (w *response) Write(b []byte) (int, error) { return w.body.Write(b) }
func (w *response) WriteHeader(code int)        { w.StatusCode = code }

func (w *response) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return libraryConn{w.conn.Conn}, bufio.NewReadWriter(w.in, bufio.NewWriterSize(&w.conn.out, bufferBytes)), w.send()
}

func (w *response) send() error {
	if w.StatusCode != http.StatusSwitchingProtocols {
		w.Body, w.ContentLength, w.Close = io.NopCloser(&w.body), int64(w.body.Len()), true
	}
	var text bytes.Buffer
	if err := w.Response.Write(&text); err != nil {
		return err
	}
	_, err := w.conn.Conn.Write(text.Bytes())
	return err
}

func (w *response) refuse(code int, why string) error {
	http.Error(w, why, code)
	return errors.Join(errors.New(why), w.send())
}

// libraryConn keeps the library from closing the connection, which is the server's job.
type libraryConn struct{ net.Conn }

func (libraryConn) Close() error { return nil }
