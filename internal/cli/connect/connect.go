package connect

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/platform/certificate"
	"github.com/warrenmq/warren/internal/platform/wrongport"
)

const (
	// URLEnv names the broker if --url is not given. DefaultURL applies if neither is.
	URLEnv     = "AMQP_URL"
	DefaultURL = "amqp://guest:guest@localhost:5672/"
	// PasswordEnv has the password for a URL that names only a user.
	PasswordEnv = "AMQP_PASSWORD"

	// EndGrace is how long an interrupted command waits for the broker's answers to what
	// it has already sent.
	EndGrace = 5 * time.Second
)

// Target says which broker a command connects to, and how.
type Target struct {
	URL         string        // "" for URLEnv or DefaultURL
	Timeout     time.Duration // to connect and log in
	TLSCA       string        // a file, like the next two
	TLSCert     string
	TLSKey      string
	TLSName     string // the name to expect in the certificate, "" for the host of the URL
	TLSInsecure bool
	CheckAPI    string // a management API that has to be this broker's
}

// AddFlags adds the flags of a connection.
func (t *Target) AddFlags(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&t.URL, "url", "u", "", "broker to connect to, amqp:// or amqps:// (default $AMQP_URL, else "+DefaultURL+")")
	cmd.Flags().StringVar(&t.CheckAPI, "check-api", "", "do nothing unless the broker is the one with this management API, such as http://localhost:15672")
	t.AddConnectionFlags(cmd)
}

// AddConnectionFlags adds all flags except --url.
func (t *Target) AddConnectionFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.DurationVar(&t.Timeout, "timeout", 10*time.Second, "time to connect and log in")
	f.StringVar(&t.TLSCA, "tls-ca", "", "file with the certificates (PEM) to trust instead of the system's")
	f.StringVar(&t.TLSCert, "tls-cert", "", "file with a client certificate (PEM)")
	f.StringVar(&t.TLSKey, "tls-key", "", "file with the key (PEM) of --tls-cert")
	f.StringVar(&t.TLSName, "tls-server-name", "", "name to expect in the server's certificate, if not the host of the URL")
	f.BoolVar(&t.TLSInsecure, "tls-insecure", false, "do not check the server's certificate (for tests)")
}

// Client is an open connection with one channel.
type Client struct {
	Conn       *amqp.Connection
	Channel    *amqp.Channel
	Address    string           // for messages, without the password
	connClosed chan *amqp.Error // contains the reason once the connection has ended
	chanClosed chan *amqp.Error
}

// Resolve determines the broker's address and the TLS configuration for it.
func (t *Target) Resolve(cmd *cobra.Command) (raw string, uri amqp.URI, tlsConfig *tls.Config, err error) {
	if raw, uri, err = t.Address(cmd); err == nil {
		tlsConfig, err = t.TLSConfig(cmd, uri.Scheme == "amqps" || strings.HasPrefix(t.CheckAPI, "https://"), "amqps:// URL, this one is "+uri.Scheme+"://")
	}
	if err == nil {
		err = t.checkAPI(cmd, uri)
	}
	return raw, uri, tlsConfig, err
}

// Address determines the broker's address.
func (t *Target) Address(cmd *cobra.Command) (raw string, uri amqp.URI, err error) {
	place := "--url"
	raw = t.URL
	if raw == "" && cmd.Flags().Changed("url") {
		return "", uri, command.Usagef(cmd, "--url is empty") // an unset variable in a script must not choose another broker
	}
	if raw == "" {
		raw, place = os.Getenv(URLEnv), "$"+URLEnv
	}
	raw = cmp.Or(raw, DefaultURL)
	raw = withPassword(raw)
	uri, err = amqp.ParseURI(raw)
	if err != nil {
		// The parser's own error repeats the URL, including the password.
		if strings.HasPrefix(raw, "http://") || strings.HasPrefix(raw, "https://") {
			return "", uri, command.Usagef(cmd, "%s is the URL of a web server, such as the management API; use amqp://user:password@host:5672/vhost (or amqps://)", place)
		}
		return "", uri, command.Usagef(cmd, "%s is not an AMQP URL; use amqp://user:password@host:5672/vhost (or amqps://), with special characters percent-encoded", place)
	}
	return raw, uri, nil
}

// Open connects to the broker, logs in and opens a channel.
func (t *Target) Open(cmd *cobra.Command) (*Client, error) {
	raw, uri, tlsConfig, err := t.Resolve(cmd)
	if err != nil {
		return nil, err
	}
	address := DisplayAddress(uri)
	conn, err := amqp.DialConfig(raw, t.config(cmd, tlsConfig))
	if err != nil {
		return nil, t.cannotConnect(cmd.Context(), uri, tlsConfig, err)
	}
	c := &Client{Conn: conn, Address: address, connClosed: conn.NotifyClose(make(chan *amqp.Error, 1))}
	if err := c.ReopenChannel(); err != nil {
		conn.Close()
		return nil, err
	}
	return c, nil
}

func (t *Target) config(cmd *cobra.Command, tlsConfig *tls.Config) amqp.Config {
	cfg := amqp.Config{Properties: amqp.NewConnectionProperties(), TLSClientConfig: tlsConfig}
	cfg.Properties.SetClientConnectionName(cmd.CommandPath())
	cfg.Dial = func(network, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(cmd.Context(), t.Timeout)
		defer cancel()
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return conn, conn.SetDeadline(time.Now().Add(t.Timeout)) // the client library removes the deadline after the login
	}
	return cfg
}

// ReopenChannel replaces the channel, because every refused operation closes it.
func (c *Client) ReopenChannel() error {
	ch, err := c.Conn.Channel()
	if err != nil {
		return c.Explain(err)
	}
	c.Channel = ch
	c.chanClosed = ch.NotifyClose(make(chan *amqp.Error, 1))
	return nil
}

// Close closes the connection. It does not wait long for a broker that does not answer.
func (c *Client) Close() {
	_ = c.Conn.CloseDeadline(time.Now().Add(5 * time.Second)) // nothing can be lost any more
}

// DisplayAddress returns a broker's address without password and query.
func DisplayAddress(uri amqp.URI) string {
	u := url.URL{
		Scheme: uri.Scheme, User: url.User(uri.Username), Path: "/",
		Host: net.JoinHostPort(uri.Host, fmt.Sprint(uri.Port)),
	}
	if uri.Vhost == "/" {
		return u.String()
	}
	return u.String() + url.PathEscape(uri.Vhost)
}

// cannotConnect returns the error of a failed connection. It adds a hint if something
// else listens on the port.
func (t *Target) cannotConnect(ctx context.Context, uri amqp.URI, config *tls.Config, err error) error {
	short := fmt.Errorf("cannot connect to %s: %w", DisplayAddress(uri), t.DialError(err))
	var server *amqp.Error
	var errno syscall.Errno
	var dns *net.DNSError
	var unknown *tls.CertificateVerificationError
	switch {
	case errors.Is(err, amqp.ErrCredentials) && uri.Username != "guest" && uri.Password == "guest": // the library's default
		return fmt.Errorf("%w; put the password in the URL or in $%s", short, PasswordEnv)
	case ctx.Err() != nil, errors.As(err, &dns), errors.As(err, &unknown), errors.Is(err, amqp.ErrCredentials):
		return short
	case errors.As(err, &server) && server.Server, errors.As(err, &errno) && !errors.Is(err, syscall.ECONNRESET):
		return short
	}
	dial := func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port)))
	}
	if hint := wrongport.Hint(ctx, uri.Scheme == "amqps", err, dial); hint != "" {
		return &wrongport.Error{Err: short, Hint: hint}
	}
	if uri.Scheme == "amqps" && certificate.Explain(err) == "" {
		if why := certificate.Refusal(ctx, dial, config, uri.Host); why != "" {
			return fmt.Errorf("cannot connect to %s: %s (--tls-cert and --tls-key)", DisplayAddress(uri), why)
		}
	}
	return short
}

// DialError shortens an error to the part that helps the user.
func (t *Target) DialError(err error) error {
	var errno syscall.Errno
	var dns *net.DNSError
	var timeout net.Error
	var server *amqp.Error
	var wrong *wrongport.Error
	if errors.As(err, &wrong) {
		err = wrong.Err // the hint comes at the end
	}
	if why := certificate.Explain(err); why != "" {
		return errors.New(why + tlsAdvice(err))
	}
	switch {
	case errors.Is(err, amqp.ErrCredentials):
		return errors.New("the login was refused (wrong user or password, or this user may not log in from here)")
	case errors.As(err, &server) && !server.Server: // the error comes from the client library, not from the server
		return errors.New("the connection ended during the handshake: " + server.Reason)
	case errors.As(err, &server):
		return errors.New(ReplyText(server))
	case errors.As(err, &dns):
		return errors.New(dns.Err)
	case errors.As(err, &errno):
		return errors.New(errno.Error())
	case errors.Is(err, context.DeadlineExceeded), errors.As(err, &timeout) && timeout.Timeout():
		return fmt.Errorf("no answer within %s", t.Timeout)
	}
	return err
}

// tlsAdvice names the flag that would help.
func tlsAdvice(err error) string {
	var name x509.HostnameError
	var authority x509.UnknownAuthorityError
	switch {
	case errors.As(err, &name):
		return " (set the expected name with --tls-server-name)"
	case errors.As(err, &authority):
		return " (to trust it, give its CA file with --tls-ca)"
	case strings.Contains(err.Error(), "remote error: tls: "):
		return " (--tls-cert and --tls-key)"
	}
	return ""
}

// TLSConfig returns nil if neither the flags nor the AMQP URL say anything about
// certificates. The flags require a URL with TLS. without describes that URL in the
// error.
func (t *Target) TLSConfig(cmd *cobra.Command, isTLS bool, without string) (*tls.Config, error) {
	given := t.TLSCA != "" || t.TLSCert != "" || t.TLSKey != "" || t.TLSName != "" || t.TLSInsecure
	switch {
	case !isTLS && given:
		return nil, command.Usagef(cmd, "the --tls flags need an %s", without)
	case !isTLS:
		return nil, nil
	case (t.TLSCert == "") != (t.TLSKey == ""):
		return nil, command.Usagef(cmd, "--tls-cert and --tls-key only work together")
	}
	raw, _, err := t.Address(cmd)
	if err != nil {
		return nil, err
	}
	c, err := certificate.InURL(raw)
	if err != nil {
		return nil, command.Usagef(cmd, "%s", err)
	}
	for _, f := range []struct{ flag, field *string }{{&t.TLSCA, &c.CAFile}, {&t.TLSCert, &c.CertFile}, {&t.TLSKey, &c.KeyFile}, {&t.TLSName, &c.ServerName}} {
		if *f.flag != "" {
			*f.field = *f.flag
		}
	}
	if c.Insecure = c.Insecure || t.TLSInsecure; c == (certificate.Client{}) {
		return nil, nil
	}
	config, err := c.Config()
	if err != nil {
		return nil, fmt.Errorf("the certificates for TLS cannot be used: %w", err)
	}
	return config, nil
}

// ReplyText returns the text and the code of a broker's error.
func ReplyText(e *amqp.Error) string { return fmt.Sprintf("%s (%d)", e.Reason, e.Code) }

// Explain replaces an error of the client library with the broker's own words. If the
// library only knows that something is closed, the reason is in the close notifications.
func (c *Client) Explain(err error) error {
	var server *amqp.Error
	if !errors.As(err, &server) {
		return fmt.Errorf("%s: %w", c.Address, err)
	}
	if !server.Server {
		if why := c.WhyClosed(); why != nil {
			return why
		}
		return fmt.Errorf("lost the connection to %s: %s", c.Address, strings.TrimSuffix(server.Reason, "\n"))
	}
	return errors.New(ReplyText(server))
}

// WhyClosed returns why the channel or the connection ended, or nil if both are open.
func (c *Client) WhyClosed() error {
	for _, closed := range []chan *amqp.Error{c.chanClosed, c.connClosed} {
		select {
		case why := <-closed:
			if why != nil && why.Server {
				return errors.New(ReplyText(why))
			}
			if why != nil {
				return fmt.Errorf("lost the connection to %s: %s", c.Address, why.Reason)
			}
		default:
		}
	}
	return nil
}

// WithClient runs a short exchange with the broker. When the command's context ends, it
// closes the connection.
func (t *Target) WithClient(cmd *cobra.Command, do func(*Client) error) error {
	c, err := t.Open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	stop := context.AfterFunc(cmd.Context(), func() {
		_ = c.Conn.CloseDeadline(time.Now()) // the call that fails returns the reason
	})
	defer stop()
	if err := do(c); err != nil {
		if cmd.Context().Err() != nil {
			return command.ErrInterrupted
		}
		return err
	}
	return nil
}
