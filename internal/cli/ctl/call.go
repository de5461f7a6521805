package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/local"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

// call is one execution of a verb.
type call struct {
	cmd    *cobra.Command
	api    *mgmtclient.Client
	to     *connect.Target
	user   string // from the AMQP URL
	vhost  string
	args   []string
	output *output
	socket *local.Transport
	// connect sets api, for a local verb that needs the broker after all.
	connect func() error
	// asRabbit: the program was called by the name of one of RabbitMQ's tools.
	asRabbit bool
}

func (c *call) ctx() context.Context { return c.cmd.Context() }

// arg returns an argument, or "" if it was not given.
func (c *call) arg(i int) string {
	if i < len(c.args) {
		return c.args[i]
	}
	return ""
}

// text returns the value of one of the verb's flags.
func (c *call) text(name string) string { return c.cmd.Flags().Lookup(name).Value.String() }

// is tells whether one of the verb's switches is on.
func (c *call) is(name string) bool { return c.text(name) == "true" }

// say prints a message about what was done.
func (c *call) say(format string, args ...any) error {
	if c.output.quiet || c.output.silent {
		return nil
	}
	_, err := fmt.Fprintf(c.cmd.OutOrStdout(), format+"\n", args...)
	return err
}

// done says what was done, unless that has failed.
func (c *call) done(failed error, format string, args ...any) error {
	if failed != nil {
		return failed
	}
	return c.say(format, args...)
}

// printList prints the list at a path of the API.
func (c *call) printList(l *list, path string) error {
	all, err := c.api.Objects(c.ctx(), path)
	if err != nil {
		return err
	}
	return c.printAll(l, all)
}

func (c *call) usage(format string, args ...any) error {
	return command.Usagef(c.cmd, format, args...)
}

// path joins the segments of a path below /api.
func path(segments ...string) string { return mgmtclient.Path(segments...) }

func (c *call) put(path string, body any) error {
	return c.api.Send(c.ctx(), mgmtclient.Request{Method: http.MethodPut, Path: path, Body: body}, nil)
}

func (c *call) delete(path string, query url.Values) error {
	return c.api.Send(c.ctx(), mgmtclient.Request{Method: http.MethodDelete, Path: path, Query: query}, nil)
}

// object is a JSON object to send.
type object = map[string]any

// status returns the HTTP status of an error answer. It returns 0 for any other error and
// for nil.
func status(err error) int {
	var answer *mgmtclient.StatusError
	if errors.As(err, &answer) {
		return answer.Code
	}
	return 0
}

// missing explains a 404, for which the API only says "Not Found".
func missing(err error, format string, args ...any) error {
	if status(err) == http.StatusNotFound {
		return fmt.Errorf(format, args...)
	}
	return err
}

// jsonArgument returns an argument that must be JSON.
func (c *call) jsonArgument(i int) (json.RawMessage, error) {
	if text := c.arg(i); json.Valid([]byte(text)) {
		return json.RawMessage(text), nil
	}
	names, _ := (&Verb{Args: c.cmd.Use}).Arguments()
	return nil, c.usage("%s is not JSON: %q", names[i+1], c.arg(i))
}

// jsonObject returns an argument that must be a JSON object.
func (c *call) jsonObject(i int) (object, error) {
	text, err := c.jsonArgument(i)
	if err != nil {
		return nil, err
	}
	var o mgmtclient.Object
	if err := json.Unmarshal(text, &o); err != nil || o == nil {
		return nil, c.usage(`%q is not a JSON object such as {"max-length":1000}`, c.arg(i))
	}
	return o, nil
}
