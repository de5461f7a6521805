package certificate

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// maxFileBytes limits the size of each file. A bundle of all public authorities has a
// fifth of it.
const maxFileBytes = 1 << 20

// Files names the files. All of them are in PEM form.
type Files struct {
	Certificate string // the server's certificate, followed by intermediate ones
	Key         string // the key of the first certificate
	ClientCA    string // authorities whose client certificates are trusted; "" for none
	MinVersion  uint16 // tls.VersionTLS12 or tls.VersionTLS13
	Rules       *Rules // for Config; nil: none
}

// Keeper holds the contents of the files when they were last read successfully.
type Keeper struct {
	files Files

	mu   sync.Mutex // held while the files are read
	read [3][]byte  // the contents at that time
	now  atomic.Pointer[content]
}

// content is never modified.
type content struct {
	pair      tls.Certificate
	chain     []*x509.Certificate
	clientCAs *x509.CertPool
	trusted   []*x509.Certificate
}

// Error says which file is wrong, and why.
type Error struct{ err error }

func (e *Error) Error() string { return e.err.Error() }

func (e *Error) Unwrap() error { return e.err }

// Open reads the files. Its error is an *Error.
func Open(f Files) (*Keeper, error) {
	k := &Keeper{files: f}
	_, err := k.Reload()
	if err != nil {
		return nil, err
	}
	return k, nil
}

// Reload reads the files again, and reports whether anything has changed. If it returns
// an error, which is an *Error, the previous contents stay in use.
func (k *Keeper) Reload() (changed bool, err error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if changed, err = k.reload(); err != nil {
		err = &Error{err}
	}
	return changed, err
}

func (k *Keeper) reload() (changed bool, err error) {
	var read [3][]byte
	for i, name := range []string{k.files.Certificate, k.files.Key, k.files.ClientCA} {
		if name == "" {
			continue
		}
		if read[i], err = readFile(name); err != nil {
			return false, err
		}
	}
	if k.now.Load() != nil && slices.EqualFunc(read[:], k.read[:], bytes.Equal) {
		return false, nil
	}
	next, err := k.files.parse(read)
	if err != nil {
		return false, err
	}
	k.read = read
	k.now.Store(next)
	return true, nil
}

func readFile(name string) ([]byte, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if info.Size() > maxFileBytes {
		return nil, fmt.Errorf("%s has %d bytes, which is too much for certificates in PEM form", name, info.Size())
	}
	return os.ReadFile(name)
}

func (f *Files) parse(read [3][]byte) (*content, error) {
	pair, err := tls.X509KeyPair(read[0], read[1])
	if err != nil {
		return nil, f.explain(read, err)
	}
	c := &content{pair: pair}
	for _, der := range pair.Certificate {
		one, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", f.Certificate, err)
		}
		c.chain = append(c.chain, one)
	}
	if f.ClientCA == "" {
		return c, nil
	}
	if c.trusted, err = parseCertificates(read[2]); err != nil {
		return nil, fmt.Errorf("%s: %w", f.ClientCA, err)
	}
	c.clientCAs = x509.NewCertPool()
	for _, ca := range c.trusted {
		c.clientCAs.AddCert(ca)
	}
	c.pair.Certificate = append(c.pair.Certificate, intermediates(c.chain[len(c.chain)-1], c.trusted)...)
	return c, nil
}

// intermediates returns the authorities between a certificate and its root, as far as they are among
// the known ones. RabbitMQ sends them to clients, so people keep them in the file of authorities.
func intermediates(below *x509.Certificate, known []*x509.Certificate) (chain [][]byte) {
	for range known { // no chain is longer, even if authorities sign each other
		i := slices.IndexFunc(known, func(ca *x509.Certificate) bool {
			return bytes.Equal(ca.RawSubject, below.RawIssuer) && below.CheckSignatureFrom(ca) == nil
		})
		if i < 0 || bytes.Equal(known[i].RawSubject, known[i].RawIssuer) {
			break
		}
		below = known[i]
		chain = append(chain, below.Raw)
	}
	return chain
}

// explain says which of the two files is wrong, and names the most common mistakes.
func (f *Files) explain(read [3][]byte, err error) error {
	if _, certErr := parseCertificates(read[0]); certErr != nil {
		return fmt.Errorf("%s: %w", f.Certificate, certErr)
	}
	for rest := read[1]; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if block.Type == "ENCRYPTED PRIVATE KEY" || block.Headers["DEK-Info"] != "" {
			return fmt.Errorf("%s: the key is encrypted; write it without a password (openssl pkey -in KEY -out NEW) into a file that only the broker can read", f.Key)
		}
	}
	if _, keyErr := parseCertificates(read[1]); keyErr == nil {
		return fmt.Errorf("%s: this is a certificate, not a key", f.Key)
	}
	return fmt.Errorf("%s and %s do not go together: %w", f.Certificate, f.Key, err)
}

// parseCertificates reads a file that must contain at least one certificate.
func parseCertificates(text []byte) (all []*x509.Certificate, err error) {
	for {
		var block *pem.Block
		if block, text = pem.Decode(text); block == nil {
			break
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		one, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		all = append(all, one)
	}
	if len(all) == 0 {
		return nil, errors.New("there is no certificate in PEM form in it")
	}
	return all, nil
}

// Config returns a configuration for servers. Every handshake uses the contents that were
// read last. If clients is not tls.NoClientCert, there must be a file of authorities.
func (k *Keeper) Config(clients tls.ClientAuthType) *tls.Config {
	make := func(c *content) *tls.Config {
		config := &tls.Config{
			MinVersion: k.files.MinVersion, Certificates: []tls.Certificate{c.pair},
			ClientAuth: clients, ClientCAs: c.clientCAs,
			// A broker writes a lot at a time. Small first records would only help
			// browsers.
			DynamicRecordSizingDisabled: true,
		}
		if k.files.Rules != nil {
			k.files.Rules.Apply(config)
		}
		return config
	}
	type made struct {
		of     *content
		config *tls.Config
	}
	var last atomic.Pointer[made]
	outer := make(k.now.Load()) // its session ticket keys serve all other configurations too
	outer.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		now := k.now.Load()
		m := last.Load()
		if m == nil || m.of != now {
			m = &made{of: now, config: make(now)}
			last.Store(m)
		}
		return m.config, nil
	}
	return outer
}

// Client returns a configuration for clients of servers whose certificates are from the same authorities. It has the
// contents that were read last, so ask for another one before each connection.
func (k *Keeper) Client() *tls.Config {
	c := k.now.Load()
	return &tls.Config{MinVersion: k.files.MinVersion, Certificates: []tls.Certificate{c.pair}, RootCAs: c.clientCAs}
}

// Expires returns when the first certificate in the server's file expires. This can be
// the server's own or an intermediate one.
func (k *Keeper) Expires() time.Time { return earliest(k.now.Load().chain) }

// Validity returns the period of validity of each certificate in the two files.
func (k *Keeper) Validity() (server, clientCA []Period) {
	c := k.now.Load()
	return periods(c.chain), periods(c.trusted)
}

// Period is the time during which a certificate is valid.
type Period struct{ NotBefore, NotAfter time.Time }

func periods(chain []*x509.Certificate) (all []Period) {
	for _, c := range chain {
		all = append(all, Period{c.NotBefore, c.NotAfter})
	}
	return all
}

func earliest(chain []*x509.Certificate) (t time.Time) {
	for _, c := range chain {
		if t.IsZero() || c.NotAfter.Before(t) {
			t = c.NotAfter
		}
	}
	return t
}

// Files returns the names of the files.
func (k *Keeper) Files() Files { return k.files }
