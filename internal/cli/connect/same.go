package connect

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/client/samebroker"
	"github.com/warrenmq/warren/internal/platform/suggest"
)

// SameBroker returns an error unless api is certain to belong to the broker of t. The error is
// samebroker.ErrDifferent if it is certain not to.
func (t *Target) SameBroker(cmd *cobra.Command, api *mgmtclient.Client) error {
	raw, uri, err := t.Address(cmd)
	if err != nil {
		return err
	}
	var secure *tls.Config
	if uri.Scheme == "amqps" { // otherwise the flags for TLS are meant for the API
		if secure, err = t.TLSConfig(cmd, true, ""); err != nil {
			return err
		}
	}
	err = samebroker.Check(cmd.Context(), api, raw, t.config(cmd, secure))
	switch {
	case err == nil:
		return nil
	case errors.Is(err, samebroker.ErrDifferent):
		return fmt.Errorf("%s and %s: %w, so nothing was changed; give the addresses of one broker", DisplayAddress(uri), api.Address(), err)
	}
	return fmt.Errorf("cannot tell whether %s and %s are the same broker, so nothing was changed: %w", DisplayAddress(uri), api.Address(), t.DialError(err))
}

// Named reports whether the user has said which broker is meant, by --url or URLEnv.
func (t *Target) Named() bool { return t.URL != "" || os.Getenv(URLEnv) != "" }

// guard makes sure, before the first change through api, that the user's AMQP address is not another broker's. Commands
// that need only the API also work where AMQP does not: the port is closed, or the user has no virtual host yet. But if
// the API's port is only a guess, and the AMQP port is not the usual one, the guess needs proof.
func (a *API) guard(cmd *cobra.Command, to *Target, uri amqp.URI, api *mgmtclient.Client) {
	if !to.Named() || a.host != "" || a.url != "" && to.URL == "" { // a flag overrides the environment
		return
	}
	guessed := a.url == "" && os.Getenv(APIEnv) == "" && uri.Port != amqpPort && uri.Port != amqpTLSPort
	api.BeforeChange(func() error {
		err := to.SameBroker(cmd, api)
		switch {
		case err != nil && guessed:
			return fmt.Errorf("%w; --api names the management API", err)
		case errors.Is(err, samebroker.ErrDifferent):
			return err
		}
		return nil
	})
}

// checkAPI carries out --check-api.
func (t *Target) checkAPI(cmd *cobra.Command, uri amqp.URI) error {
	if t.CheckAPI == "" && !cmd.Flags().Changed("check-api") {
		return nil
	}
	api, err := t.openAPI(cmd, uri, t.CheckAPI, "--check-api")
	if err != nil {
		return err
	}
	defer api.Close()
	return t.SameBroker(cmd, api)
}

// Suggestions returns the broker of t, for the commands that a command suggests.
func (t *Target) Suggestions(uri amqp.URI) suggest.Broker {
	u := url.URL{Scheme: uri.Scheme, User: url.User(uri.Username), Host: net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port))}
	b := suggest.Broker{URL: u.String()}
	for _, f := range [][2]string{{"--tls-ca", t.TLSCA}, {"--tls-cert", t.TLSCert}, {"--tls-key", t.TLSKey}, {"--tls-server-name", t.TLSName}} {
		if f[1] != "" {
			b.Flags = append(b.Flags, f[0]+"="+f[1])
		}
	}
	if t.TLSInsecure {
		b.Flags = append(b.Flags, "--tls-insecure")
	}
	return b
}

// withPassword completes a URL that has a user and no password, as suggested commands have it. The password is that in
// PasswordEnv, or else that in URLEnv if this names the same user at the same address.
func withPassword(raw string) string {
	u, err := url.Parse(raw)
	if err != nil || u.User == nil {
		return raw
	}
	if _, has := u.User.Password(); has {
		return raw
	}
	password := os.Getenv(PasswordEnv)
	mine, err := amqp.ParseURI(raw)
	if usual := os.Getenv(URLEnv); err == nil && usual != "" && usual != raw {
		if other, err := amqp.ParseURI(usual); err == nil && password == "" &&
			other.Scheme == mine.Scheme && other.Host == mine.Host && other.Port == mine.Port && other.Username == mine.Username {
			password = other.Password
		}
	}
	if password == "" {
		return raw
	}
	u.User = url.UserPassword(u.User.Username(), password)
	return u.String()
}
