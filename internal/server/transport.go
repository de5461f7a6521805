package server

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/platform/certificate"
	"github.com/warrenmq/warren/internal/platform/layers"
	"github.com/warrenmq/warren/internal/server/proxyproto"
)

// Transport says what a listener's clients use below their protocol.
type Transport struct {
	// Proxy: a load balancer first says who the client is, by the PROXY protocol.
	Proxy bool
	TLS   *tls.Config // nil: no TLS
	// Login says which part of a client's certificate names the user that it logs in as.
	// If it is empty, clients cannot log in with a certificate.
	Login certificate.LoginFrom
	// LoginKind and LoginIndex choose among alternative names; see certificate.Login.
	LoginKind  string
	LoginIndex int
	// Mechanisms are the only ones that clients may log in with. Empty means all.
	Mechanisms []string
	// Upgrade, unless it is nil, puts WebSocket on top of a connection, after PROXY and TLS. Nothing but the Read
	// of its result may read nc from then on. That Read never sees a timeout, and may wait for nothing but nc.
	// If the result has a method CloseWrite, it is called after the last output. If it has a method Foreign
	// that returns true, the client does not count as being on this machine.
	Upgrade func(nc net.Conn) (net.Conn, error)
}

// introduce reads who the client is, if the listener is behind a load balancer. It
// reports false if the connection does not begin with that information.
func (c *Conn) introduce() bool {
	if !c.transport.Proxy {
		return true
	}
	c.socket.SetDeadline(time.Now().Add(c.srv.cfg.HandshakeTimeout))
	h, err := proxyproto.Read(c.socket)
	if err != nil {
		if n, ok := c.srv.said.Allow("no PROXY header", sayAgain); ok && !errors.Is(err, io.EOF) { // EOF: a health check
			c.srv.logger.Warn("connection refused: proxy_protocol is on, and there is no PROXY header", "peer", c.peer, "error", err, "times", n)
		}
		return false
	}
	if h.Source.IsValid() {
		c.peerAddr, c.localAddr = net.TCPAddrFromAddrPort(h.Source), net.TCPAddrFromAddrPort(h.Destination)
		c.peer = c.peerAddr.String()
	}
	return true
}

// secure does the TLS handshake of a connection, if its listener uses TLS. It reports
// false if the handshake fails.
func (c *Conn) secure() bool {
	secured, ok := c.nc.(*tls.Conn)
	if !ok {
		return true
	}
	deadline := time.Now().Add(c.srv.cfg.HandshakeTimeout)
	below, ours := secured.NetConn().(*handshakeSocket) // not if the program's own listener does TLS
	if ours {
		below.turns, below.deadline = c.srv.handshakes, deadline
	}
	c.socket.SetDeadline(deadline)
	err := secured.Handshake()
	if ours {
		below.release()
		below.done = true
	}
	if err != nil {
		if errors.As(err, new(tls.RecordHeaderError)) {
			c.socket.Write([]byte(unexpectedMessage)) // Go sends no alert in this case; with one, the client may be able to tell its user
		}
		if n, ok := c.srv.said.Allow("TLS handshake failed", sayAgain); ok { // a scanner would fill the disk
			c.srv.logger.Info("TLS handshake failed", "peer", c.peer, "error", handshakeError(err), "times", n)
		}
		c.lingerClose(c.socket)
		return false
	}
	state := secured.ConnectionState()
	c.tls = &state
	return true
}

// CloseWrite is for a handshake that has refused its client. It closes our side and drops what the client
// still sends, for a moment. Closing with unread input would reset the connection, and the client might
// never read the reason.
func (c *Conn) CloseWrite() { c.lingerClose(c.nc) }

func (c *Conn) lingerClose(nc net.Conn) {
	if layers.CloseWrite(nc) == nil {
		c.socket.SetReadDeadline(time.Now().Add(hearOutTime))
		io.Copy(io.Discard, io.LimitReader(c.socket, readBufferBytes))
	}
}

const hearOutTime = time.Second

// unexpectedMessage is TLS's alert for data that is not TLS.
const unexpectedMessage = "\x15\x03\x01\x00\x02\x02\x0a"

// handshakeError explains the most common mistake in plain words.
func handshakeError(err error) error {
	var record tls.RecordHeaderError
	if errors.As(err, &record) && string(record.RecordHeader[:4]) == "AMQP" {
		return errors.New("the client speaks AMQP without TLS on a TLS port")
	}
	return err
}

// certificateOfClient returns the client's certificate if it has been verified, or nil if
// there is none.
func (c *Conn) certificateOfClient() *x509.Certificate {
	if c.tls == nil || len(c.tls.VerifiedChains) == 0 {
		return nil
	}
	return c.tls.VerifiedChains[0][0]
}

// external is who the client is according to its certificate.
func (c *Conn) external() auth.External {
	if c.tls == nil || c.transport.Login == "" {
		return auth.External{}
	}
	cert := c.certificateOfClient()
	if cert == nil {
		return auth.External{Offered: true, Reason: "connection peer presented no TLS (x.509) certificate"}
	}
	name, err := certificate.Login{From: c.transport.Login, Kind: c.transport.LoginKind, Index: c.transport.LoginIndex}.Name(cert)
	if err != nil {
		return auth.External{Offered: true, Reason: err.Error()}
	}
	return auth.External{Offered: true, User: name}
}

// tlsStatus describes the TLS of a connection in RabbitMQ's words. It is nil without TLS.
func (c *Conn) tlsStatus() *status.TLS {
	if c.tls == nil {
		return nil
	}
	s := &status.TLS{Protocol: "tlsv" + strings.TrimPrefix(tls.VersionName(c.tls.Version), "TLS ")}
	s.KeyExchange, s.Cipher, s.Hash = suiteParts(tls.CipherSuiteName(c.tls.CipherSuite))
	if cert := c.certificateOfClient(); cert != nil {
		s.PeerSubject = certificate.DistinguishedName(cert.RawSubject)
		s.PeerIssuer = certificate.DistinguishedName(cert.RawIssuer)
		s.PeerValidity, s.PeerSerial = certificate.Validity(cert), fmt.Sprintf("%X", cert.SerialNumber)
	}
	return s
}

// suiteParts splits a name such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256. In TLS 1.3 the
// key exchange is chosen separately; RabbitMQ then says "any".
func suiteParts(name string) (keyExchange, cipher, hash string) {
	name = strings.ToLower(strings.TrimPrefix(name, "TLS_"))
	keyExchange, cipher, ok := strings.Cut(name, "_with_")
	if !ok {
		keyExchange, cipher = "any", name
	}
	if i := strings.LastIndex(cipher, "_sha"); i >= 0 {
		cipher, hash = cipher[:i], cipher[i+1:]
	}
	if strings.HasSuffix(cipher, "_gcm") || strings.HasSuffix(cipher, "_poly1305") {
		hash = "aead"
	}
	return keyExchange, cipher, hash
}
