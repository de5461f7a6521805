package ctl

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"

	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
)

func definitionVerbs() []Verb {
	return []Verb{
		{Name: "export_definitions", flags: []flag{{name: "format", initial: "json", usage: "only json is here"}}, Args: "[FILE]", Short: "Write users, virtual hosts, permissions, policies, queues, exchanges and bindings as JSON; - is standard output",
			Differs: "there is no --format erlang; with -p only that virtual host is exported", run: exportDefinitions},
		{Name: "import_definitions", Args: "[FILE]", Short: "Import a definitions file; - is standard input", Differs: "there is no --format erlang; with -p the file contains a single virtual host", run: importDefinitions, flags: []flag{
			{name: "format", initial: "json", usage: "only json is here"},
			{name: "skip-if-unchanged", isSwitch: true, usage: "without effect: what is the same is never changed"},
		}},
	}
}

// definitionsOf returns the virtual host if one was given. Otherwise the definitions are
// those of all virtual hosts.
func (c *call) definitionsOf() string {
	if c.cmd.Flags().Changed("vhost") {
		return c.vhost
	}
	return ""
}

func exportDefinitions(c *call) error {
	if format := c.text("format"); format != "json" {
		return c.usage("--format %s is not here, only json", format)
	}
	all, err := c.api.Definitions(c.ctx(), c.definitionsOf(), nil)
	if err != nil {
		return c.noVHost(err)
	}
	if file := c.arg(0); file != "" && file != "-" {
		// The file contains password hashes, so only its owner may read it.
		if err := os.WriteFile(file, append(all, '\n'), 0o600); err != nil {
			return fmt.Errorf("cannot write the definitions: %w", err)
		}
		return c.say("definitions written to %s", file)
	}
	return stdio.WriteJSON(c.cmd.OutOrStdout(), all)
}

func importDefinitions(c *call) error {
	var text []byte
	var err error
	if file := c.arg(0); file != "" && file != "-" {
		text, err = os.ReadFile(file)
	} else {
		text, err = io.ReadAll(c.cmd.InOrStdin())
	}
	if err != nil {
		return fmt.Errorf("cannot read the definitions: %w", err)
	}
	if !json.Valid(text) {
		return c.usage("the definitions are not JSON: use a file written by export_definitions or by RabbitMQ")
	}
	at := path("definitions")
	if vhost := c.definitionsOf(); vhost != "" {
		at = path("definitions", vhost)
	}
	err = c.api.Send(c.ctx(), mgmtclient.Request{Method: http.MethodPost, Path: at, Body: json.RawMessage(text)}, nil)
	return c.done(c.noVHost(err), "definitions imported")
}
