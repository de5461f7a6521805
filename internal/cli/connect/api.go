package connect

import (
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

const (
	// APIEnv names the management API for commands that always need one, and for the
	// completion of names.
	APIEnv = "WARREN_API"
	// The usual ports of the management API.
	managementPort, managementTLSPort = 15672, 15671
	// The usual ports of AMQP.
	amqpPort, amqpTLSPort = 5672, 5671
)

// API is the flag for the management API of a broker, in addition to its AMQP address.
type API struct {
	url  string
	host string // see OnHost
}

// UsualAPI returns the management API for a broker's AMQP address. It is the one in
// APIEnv, or otherwise the usual port on the same host.
func UsualAPI(uri amqp.URI) string {
	if named := os.Getenv(APIEnv); named != "" {
		return named
	}
	if uri.Scheme == "amqps" {
		return "https://" + net.JoinHostPort(uri.Host, strconv.Itoa(managementTLSPort))
	}
	return "http://" + net.JoinHostPort(uri.Host, strconv.Itoa(managementPort))
}

// AddFlags adds --api. usage says what the command needs it for.
func (a *API) AddFlags(cmd *cobra.Command, usage string) {
	cmd.Flags().StringVar(&a.url, "api", "", "management API of the broker, such as http://localhost:15672: "+usage+"; it uses the user and password of --url, unless it contains others")
}

// OnHost makes AlwaysClient use this host instead of the one in APIEnv or the AMQP URL.
func (a *API) OnHost(host string) { a.host = host }

// Client returns nil without --api. The virtual host is taken from the AMQP URL. Client
// connects to that URL only before a change, see guard.
func (a *API) Client(cmd *cobra.Command, to *Target) (*mgmtclient.Client, amqp.URI, error) {
	_, uri, err := to.Address(cmd)
	if err != nil {
		return nil, uri, err
	}
	if a.url == "" {
		if cmd.Flags().Changed("api") {
			return nil, uri, command.Usagef(cmd, "--api is empty") // an unset variable in a script must not choose another address
		}
		return nil, uri, nil
	}
	c, err := a.open(cmd, to, uri, a.url, "--api")
	return c, uri, err
}

// AlwaysClient is Client for a command that needs the API. Without --api it uses
// UsualAPI.
func (a *API) AlwaysClient(cmd *cobra.Command, to *Target) (*mgmtclient.Client, amqp.URI, error) {
	c, uri, err := a.Client(cmd, to)
	if err != nil || c != nil {
		return c, uri, err
	}
	address := UsualAPI(uri)
	if u, wrong := url.Parse(address); wrong == nil && a.host != "" { // a wrong address is reported below
		u.Host = strings.TrimSuffix(net.JoinHostPort(a.host, u.Port()), ":")
		address = u.String()
	}
	c, err = a.open(cmd, to, uri, address, "$"+APIEnv)
	return c, uri, err
}

// open makes a client for an API. place says where the address comes from.
func (a *API) open(cmd *cobra.Command, to *Target, uri amqp.URI, address, place string) (*mgmtclient.Client, error) {
	if err := to.checkAPI(cmd, uri); err != nil {
		return nil, err
	}
	c, err := to.openAPI(cmd, uri, address, place)
	if err == nil {
		a.guard(cmd, to, uri, c)
	}
	return c, err
}

func (t *Target) openAPI(cmd *cobra.Command, uri amqp.URI, address, place string) (*mgmtclient.Client, error) {
	tlsConfig, err := t.TLSConfig(cmd, strings.HasPrefix(address, "https://") || uri.Scheme == "amqps", "https:// URL with --api")
	if err != nil {
		return nil, err
	}
	c, err := mgmtclient.New(mgmtclient.Config{URL: address, User: uri.Username, Password: uri.Password, Timeout: t.Timeout, TLS: tlsConfig})
	if err != nil {
		return nil, command.Usagef(cmd, "%s is %s", place, err)
	}
	return c, nil
}
