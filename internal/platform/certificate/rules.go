package certificate

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
)

// Rules narrow what a server accepts. The zero value narrows nothing.
type Rules struct {
	MaxVersion uint16   // 0: the newest
	Suites     []uint16 // of TLS 1.2; nil: Go's choice
	// MaxChain is how many certificates a client's chain may have below its root, the client's
	// own included. 0 means no limit.
	MaxChain     int
	NoResumption bool
}

// Apply makes a server's configuration follow the rules.
func (r Rules) Apply(c *tls.Config) {
	c.MaxVersion, c.CipherSuites, c.SessionTicketsDisabled = r.MaxVersion, r.Suites, r.NoResumption
	if r.MaxChain == 0 {
		return
	}
	c.VerifyConnection = func(s tls.ConnectionState) error { // unlike VerifyPeerCertificate, it also sees resumed sessions
		if n := chainLength(s.VerifiedChains); n > r.MaxChain {
			return fmt.Errorf("the client's certificate has %d intermediate authorities, and at most %d are allowed", n-1, r.MaxChain-1)
		}
		return nil
	}
}

// chainLength returns the length of the shortest chain without its root, 0 if there is none. A
// chain also ends at an intermediate authority that is in the file of trusted ones, so chains
// that reach a root take precedence.
func chainLength(chains [][]*x509.Certificate) int {
	var rooted, others []int
	for _, chain := range chains {
		if last := chain[len(chain)-1]; bytes.Equal(last.RawIssuer, last.RawSubject) {
			rooted = append(rooted, len(chain)-1)
		} else {
			others = append(others, len(chain))
		}
	}
	switch {
	case len(rooted) > 0:
		return slices.Min(rooted)
	case len(others) > 0:
		return slices.Min(others)
	}
	return 0
}

// Suite finds a safe cipher suite by its standard name or by OpenSSL's, or returns nil.
func Suite(name string) *tls.CipherSuite {
	openSSL := strings.NewReplacer("TLS_", "", "AES_", "AES", "_CBC", "", "POLY1305_SHA256", "POLY1305", "_", "-")
	for _, s := range tls.CipherSuites() {
		if name == s.Name || InTLS12(s) && name == openSSL.Replace(strings.Replace(s.Name, "_WITH", "", 1)) {
			return s
		}
	}
	return nil
}

// InTLS12 reports whether a suite is one of TLS 1.2. Only these can be chosen.
func InTLS12(s *tls.CipherSuite) bool { return slices.Contains(s.SupportedVersions, tls.VersionTLS12) }
