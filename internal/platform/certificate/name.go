package certificate

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// LoginFrom says which part of a client's certificate is the name of the user. The values
// are those of RabbitMQ's setting ssl_cert_login_from.
type LoginFrom string

const (
	FromSubject    LoginFrom = "distinguished_name" // the whole subject, such as CN=anna,O=shop
	FromCommonName LoginFrom = "common_name"
	FromDNSName    LoginFrom = "subject_alternative_name" // the first DNS name
)

// ErrNoName is returned if a certificate lacks the part that should be the name.
var ErrNoName = errors.New("no name found")

// Check returns an error if f is not one of the values.
func (f LoginFrom) Check() error {
	if !slices.Contains([]LoginFrom{FromSubject, FromCommonName, FromDNSName}, f) {
		return fmt.Errorf("%q is none of %s, %s and %s", string(f), FromSubject, FromCommonName, FromDNSName)
	}
	return nil
}

// Name returns the name of the user for a verified certificate.
func (f LoginFrom) Name(c *x509.Certificate) (string, error) {
	name := ""
	switch f {
	case FromSubject:
		name = DistinguishedName(c.RawSubject)
	case FromCommonName:
		name = strings.Join(commonNames(c.RawSubject), ",") // several names are joined, as in RabbitMQ
	case FromDNSName:
		if len(c.DNSNames) > 0 {
			name = c.DNSNames[0]
		}
	}
	if name == "" {
		return "", ErrNoName
	}
	return name, nil
}

// Login says which user a certificate names.
type Login struct {
	From LoginFrom
	// Kind and Index choose among the alternative names, for FromDNSName: "dns" (or ""), "email"
	// or "uri", and which of that kind, from 0.
	Kind  string
	Index int
}

// alternativeTags returns the tag of each kind of alternative name (RFC 5280, 4.2.1.6).
func alternativeTags() map[string]int { return map[string]int{"": 2, "dns": 2, "email": 1, "uri": 6} }

// Check returns an error if a field has none of its values.
func (l Login) Check() error {
	if _, ok := alternativeTags()[l.Kind]; !ok || l.Index < 0 {
		return fmt.Errorf("there is no alternative name of the type %q (dns, email or uri) with the index %d (0 or more)", l.Kind, l.Index)
	}
	return l.From.Check()
}

// Name returns the name of the user for a verified certificate.
func (l Login) Name(c *x509.Certificate) (string, error) {
	if l.From != FromDNSName {
		return l.From.Name(c)
	}
	if names := alternativeNames(c, alternativeTags()[l.Kind]); l.Index < len(names) && names[l.Index] != "" {
		return names[l.Index], nil
	}
	return "", ErrNoName
}

// alternativeNames returns the names as they are written. Package x509 would normalize URIs, so
// that two certificates with different names could be the same user.
func alternativeNames(c *x509.Certificate, tag int) (names []string) {
	for _, e := range c.Extensions {
		var all []asn1.RawValue
		if e.Id.String() != "2.5.29.17" {
			continue
		}
		if _, err := asn1.Unmarshal(e.Value, &all); err != nil {
			return nil
		}
		for _, v := range all {
			if v.Class == asn1.ClassContextSpecific && v.Tag == tag && !v.IsCompound {
				names = append(names, string(v.Bytes))
			}
		}
	}
	return names
}

func commonNames(raw []byte) (names []string) {
	for _, set := range sequence(raw) {
		for _, a := range set {
			if a.Type.String() == "2.5.4.3" {
				names = append(names, fmt.Sprint(a.Value))
			}
		}
	}
	return names
}

func sequence(raw []byte) (names pkix.RDNSequence) {
	if rest, err := asn1.Unmarshal(raw, &names); err != nil || len(rest) > 0 {
		return nil // cannot happen, because x509 has already parsed it
	}
	return names
}

// attributeName returns RabbitMQ's name for an attribute. Unknown ones are identified by
// their number.
func attributeName(id string) string {
	switch id {
	case "2.5.4.3":
		return "CN"
	case "2.5.4.4":
		return "SN"
	case "2.5.4.5":
		return "SERIALNUMBER"
	case "2.5.4.6":
		return "C"
	case "2.5.4.7":
		return "L"
	case "2.5.4.8":
		return "ST"
	case "2.5.4.10":
		return "O"
	case "2.5.4.11":
		return "OU"
	case "2.5.4.12":
		return "TITLE"
	case "2.5.4.42":
		return "GIVENNAME"
	case "2.5.4.43":
		return "INITIALS"
	case "2.5.4.44":
		return "GENERATIONQUALIFIER"
	case "2.5.4.65":
		return "PSEUDONYM"
	case "0.9.2342.19200300.100.1.25":
		return "DC"
	case "0.9.2342.19200300.100.1.1":
		return "UID"
	case "1.2.840.113549.1.9.1":
		return "EMAILADDRESS"
	}
	return id
}

// DistinguishedName formats a name (RawSubject or RawIssuer of a certificate) according
// to RFC 4514, with the last part first.
func DistinguishedName(raw []byte) string {
	sets := sequence(raw)
	parts := make([]string, 0, len(sets))
	for _, set := range slices.Backward(sets) {
		var values []string
		for _, a := range set {
			values = append(values, attributeName(a.Type.String())+"="+escape(fmt.Sprint(a.Value)))
		}
		parts = append(parts, strings.Join(values, "+"))
	}
	return strings.Join(parts, ",")
}

// escape escapes more than RFC 4514 requires: like RabbitMQ, it escapes every byte that
// is not printable ASCII.
func escape(value string) string {
	var b strings.Builder
	for i := range len(value) {
		c := value[i]
		switch {
		case i == 0 && (c == ' ' || c == '#'), i == len(value)-1 && c == ' ', strings.IndexByte(`"+,;<>\`, c) >= 0:
			b.WriteByte('\\')
			b.WriteByte(c)
		case c < 32 || c >= 126:
			fmt.Fprintf(&b, `\%02X`, c)
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}

// Validity returns the period of validity in RabbitMQ's format.
func Validity(c *x509.Certificate) string {
	return c.NotBefore.UTC().Format(time.RFC3339) + " - " + c.NotAfter.UTC().Format(time.RFC3339)
}
