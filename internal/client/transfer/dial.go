package transfer

import (
	"context"
	"fmt"
	"net"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/platform/certificate"
)

// AnswerWithin is how long a broker may take to answer a login.
const AnswerWithin = 30 * time.Second

// Config returns the configuration for a connection with this URL, including the certificates that it
// names. The broker shows name as the connection's name. The end of ctx ends an attempt to connect.
func Config(ctx context.Context, url, name string) (amqp.Config, error) {
	c := amqp.Config{Properties: amqp.NewConnectionProperties(), Dial: func(network, address string) (net.Conn, error) {
		d := net.Dialer{Timeout: AnswerWithin}
		conn, err := d.DialContext(ctx, network, address)
		if err == nil {
			err = conn.SetDeadline(time.Now().Add(AnswerWithin)) // the client removes it after the login
		}
		return conn, err
	}}
	c.Properties.SetClientConnectionName(name)
	secure, err := certificate.InURL(url)
	if err != nil {
		return c, err
	}
	if secure != (certificate.Client{}) {
		if c.TLSClientConfig, err = secure.Config(); err != nil {
			return c, fmt.Errorf("the certificates for TLS cannot be used: %w", err)
		}
	}
	return c, nil
}
