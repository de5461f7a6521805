package ctl

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/local"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// preferSocket makes api use the broker's local socket, if the command line means a broker on this machine and names no user.
func (o *options) preferSocket(cmd *cobra.Command, api *mgmtclient.Client) *local.Transport {
	t := &local.Transport{}
	named := cmp.Or(cmd.Flags().Lookup("api").Value.String(), os.Getenv(connect.APIEnv))
	at, err := url.Parse(api.Address())
	if err != nil || o.to.Named() || strings.Contains(named, "@") || at.Scheme != "http" || at.Hostname() != "localhost" && at.Hostname() != "127.0.0.1" {
		return t
	}
	if t.Port, err = strconv.Atoi(cmp.Or(at.Port(), "80")); err != nil {
		return t
	}
	// Without an address, warren ctl means the usual port, where a RabbitMQ may be. RabbitMQ's tools mean the broker beside them.
	t.Places, t.OrOnly = local.Usual(), named == "" && (o.asRabbit() || local.InImage())
	if !o.asRabbit() {
		t.User = api.User()
	}
	api.Through(func(network http.RoundTripper) http.RoundTripper {
		t.Network = network
		return t
	})
	return t
}

// asRabbit reports whether the program was called by the name of one of RabbitMQ's tools.
func (o *options) asRabbit() bool { return o.script != "" }

// actingUser returns the user as whom the broker has carried out a request, or "" if that is nobody with permissions of their own.
func (c *call) actingUser() (string, error) {
	if !c.socket.Used() {
		return c.user, nil
	}
	who, err := c.api.Object(c.ctx(), path("whoami"))
	if err != nil || who["is_internal_user"] != true {
		return "", err
	}
	return who.Text("name"), nil
}

func appVerbs() []Verb {
	const differs = "it only works beside WarrenMQ, through its local socket"
	order := func(path, done string) func(*call) error {
		return func(c *call) error {
			err := c.api.Send(c.ctx(), mgmtclient.Request{Method: http.MethodPost, Path: path}, nil)
			var answer *mgmtclient.StatusError
			switch {
			case !c.socket.Used():
				return errors.New("no local socket was used: run this on the broker's machine, as its user or as root, without --url and $" + connect.URLEnv)
			case errors.As(err, &answer):
				return errors.New(answer.Reason)
			case err != nil:
				return err
			}
			return c.say("%s", done)
		}
	}
	return []Verb{
		{Name: "stop_app", Short: "Stop the broker and close its ports, but keep its process", Differs: differs + ", and not with `--memory`",
			run: order(local.StopPath, "the broker is stopped; start_app starts it")},
		{Name: "start_app", Short: "Start the broker again after stop_app", Differs: differs, run: order(local.StartPath, "the broker is running")},
	}
}
