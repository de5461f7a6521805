package certificate

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"
)

// Client has a client's settings for TLS. The zero value trusts the authorities that the
// system trusts, and presents no certificate.
type Client struct {
	CAFile            string // authorities to trust instead of the system's
	CertFile, KeyFile string
	ServerName        string // the name to expect in the certificate, instead of the host
	Insecure          bool   // accept any certificate
}

// InURL reads the parameters that RabbitMQ's clients support in the query of an AMQP URL:
// cacertfile, certfile, keyfile, verify and server_name_indication.
func InURL(raw string) (c Client, err error) {
	_, query, _ := strings.Cut(raw, "?") // the rest may contain anything, such as a password
	values, err := url.ParseQuery(query)
	if err != nil {
		return c, errors.New("the query of the AMQP URL cannot be read")
	}
	c = Client{CAFile: values.Get("cacertfile"), CertFile: values.Get("certfile"), KeyFile: values.Get("keyfile"), ServerName: values.Get("server_name_indication")}
	switch v := values.Get("verify"); v {
	case "", "verify_peer":
	case "verify_none":
		c.Insecure = true
	default:
		return c, fmt.Errorf("verify=%s in the AMQP URL is neither verify_peer nor verify_none", url.QueryEscape(v))
	}
	if (c.CertFile == "") != (c.KeyFile == "") {
		return c, errors.New("certfile and keyfile in the AMQP URL only work together")
	}
	return c, nil
}

// Config reads the files and returns the configuration.
func (c Client) Config() (*tls.Config, error) {
	config := &tls.Config{ServerName: c.ServerName, InsecureSkipVerify: c.Insecure}
	if c.CAFile != "" {
		text, err := readFile(c.CAFile)
		if err != nil {
			return nil, err
		}
		all, err := parseCertificates(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.CAFile, err)
		}
		config.RootCAs = x509.NewCertPool()
		for _, ca := range all {
			config.RootCAs.AddCert(ca)
		}
	}
	if c.CertFile != "" {
		files := Files{Certificate: c.CertFile, Key: c.KeyFile}
		k, err := Open(files)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{k.now.Load().pair}
	}
	return config, nil
}

// Explain says in plain words why a server or a client was refused in the handshake. It
// returns "" if err has another reason.
func Explain(err error) string {
	var name x509.HostnameError
	var invalid x509.CertificateInvalidError
	var authority x509.UnknownAuthorityError
	text := err.Error()
	switch {
	case errors.As(err, &name):
		return fmt.Sprintf("the server's certificate is not for %s, but for %s", name.Host, strings.Join(names(name.Certificate), ", "))
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return "the server's certificate has expired or is not valid yet: " + Validity(invalid.Cert)
	case errors.As(err, &authority) && authority.Cert != nil && string(authority.Cert.RawIssuer) == string(authority.Cert.RawSubject):
		return "the server's certificate is self-signed and not trusted"
	case errors.As(err, &authority):
		return "the server's certificate is signed by an authority that is not trusted"
	case strings.Contains(text, "tls: certificate required"):
		return "the server requires a client certificate"
	case strings.Contains(text, "remote error: tls: ") && strings.Contains(text, "certificate"), strings.Contains(text, "remote error: tls: unknown certificate authority"):
		return "the server refused the client's certificate" + text[strings.LastIndex(text, ": "):]
	}
	return ""
}

// names returns the names for which a certificate is valid.
func names(c *x509.Certificate) (all []string) {
	all = append(all, c.DNSNames...)
	for _, ip := range c.IPAddresses {
		all = append(all, ip.String())
	}
	if len(all) == 0 {
		all = append(all, "no host name at all (the common name does not count)")
	}
	return all[:min(len(all), 5)]
}

// refusalTime limits how long Refusal takes.
const refusalTime = 2 * time.Second

// Refusal finds out why a server has closed a connection right after the handshake. In
// TLS 1.3 this is how it refuses a client's certificate. Refusal repeats the handshake
// and sends nothing afterwards, so that it can read the server's reason. It returns "" if
// there is none.
func Refusal(ctx context.Context, dial func(context.Context) (net.Conn, error), config *tls.Config, host string) string {
	ctx, cancel := context.WithTimeout(ctx, refusalTime)
	defer cancel()
	nc, err := dial(ctx)
	if err != nil {
		return ""
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	if config = config.Clone(); config == nil {
		config = &tls.Config{}
	}
	config.ServerName = cmp.Or(config.ServerName, host)
	conn := tls.Client(nc, config)
	if err = conn.Handshake(); err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	if err == nil {
		return ""
	}
	return Explain(err)
}
