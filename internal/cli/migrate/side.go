package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/client/mover"
	"github.com/warrenmq/warren/internal/client/transfer"
)

// side is the source or the target.
type side struct {
	flag, url, api string

	uri    amqp.URI
	config amqp.Config
	client *mgmtclient.Client
	who    mgmtclient.Whoami // the user of the API
	warren bool
	// extended: it has the capability warren.move.
	extended bool
	// changed is the last time at which its definitions may have changed.
	changed time.Time

	mu     sync.Mutex
	asking map[string]*amqp.Connection // see shared
}

// closeWithin is how long a broker may take to end a connection. One that blocks publishers does not answer.
const closeWithin = 5 * time.Second

// connect reads the URLs, and asks the management API which broker it is.
func (s *side) connect(cmd *cobra.Command) error {
	var err error
	if s.uri, err = amqp.ParseURI(s.url); err != nil {
		return command.Usagef(cmd, "%s is not an AMQP URL; use amqp://user:password@host:5672 (or amqps://), with special characters percent-encoded", s.flag)
	}
	if s.config, err = transfer.Config(cmd.Context(), s.url, "warren migrate"); err != nil {
		return command.Usagef(cmd, "%s: %s", s.flag, err)
	}
	if s.api == "" {
		s.api = "http://" + net.JoinHostPort(s.uri.Host, strconv.Itoa(15672))
		if s.uri.Scheme == "amqps" {
			s.api = "https://" + net.JoinHostPort(s.uri.Host, strconv.Itoa(15671))
		}
	}
	s.client, err = mgmtclient.New(mgmtclient.Config{URL: s.api, User: s.uri.Username, Password: s.uri.Password, Timeout: transfer.AnswerWithin, TLS: s.config.TLSClientConfig, Flag: s.flag + "-api"})
	if err != nil {
		return command.Usagef(cmd, "%s-api is %s", s.flag, err)
	}
	about, err := s.client.Overview(cmd.Context())
	if err != nil {
		return err
	}
	s.warren = about.Warren != ""
	s.who, err = s.client.Whoami(cmd.Context())
	return err
}

func (s *side) administers() bool { return slices.Contains(s.who.Tags, "administrator") }

func (s *side) close() {
	for _, conn := range s.asking {
		hangUp(conn)
	}
	s.client.Close()
}

func hangUp(conn *amqp.Connection) {
	_ = conn.CloseDeadline(time.Now().Add(closeWithin)) // it may be lost already
}

// dial connects to a virtual host.
func (s *side) dial(vhost string) (*amqp.Connection, error) {
	config := s.config
	config.Vhost = vhost
	conn, err := mover.Dial(s.url, config)
	if err != nil {
		there := s.uri
		there.Vhost = vhost
		return nil, fmt.Errorf("cannot connect to %s: %w", connect.DisplayAddress(there), err)
	}
	return conn, nil
}

// shared returns a connection to a virtual host for questions. It lasts until close. Any goroutine may call it.
func (s *side) shared(vhost string) (*amqp.Connection, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if conn := s.asking[vhost]; conn != nil && !conn.IsClosed() {
		return conn, nil
	}
	conn, err := s.dial(vhost)
	if err != nil {
		return nil, err
	}
	if s.asking == nil {
		s.asking = map[string]*amqp.Connection{}
	}
	s.asking[vhost] = conn
	return conn, nil
}

// copyDefinitions imports all definitions of the source into the target. It does not
// change the user with which the command logs in to the target.
func copyDefinitions(cmd *cobra.Command, o *options) error {
	ctx, query := cmd.Context(), url.Values{}
	if o.from.warren && !o.to.warren {
		query.Set("for", "rabbitmq")
	}
	raw, err := o.from.client.Definitions(ctx, o.vhost, query)
	if err != nil {
		return err
	}
	file := map[string]json.RawMessage{}
	if err := json.Unmarshal(raw, &file); err != nil {
		return fmt.Errorf("%s: the definitions cannot be read: %w", o.from.client.Address(), err)
	}
	if err := dropUser(file, o.to.uri.Username); err != nil {
		return err
	}
	if err := o.to.checkPolicies(ctx, o.vhost, file); err != nil {
		return err
	}
	var parameters []struct{ Component, VHost, Name string }
	_ = json.Unmarshal(file["parameters"], &parameters) // the target says what is wrong with them
	for _, p := range parameters {
		if p.Component == "shovel" {
			shovel := place{vhost: cmp.Or(p.VHost, o.vhost), name: p.Name}
			fmt.Fprintf(cmd.OutOrStdout(), "note: the definitions have the shovel %s, which may begin to take messages on the target at once\n", printable(shovel.String()))
		}
	}
	counts := []string{}
	for _, kind := range []string{"vhosts", "users", "permissions", "policies", "queues", "exchanges", "bindings"} {
		var list []json.RawMessage
		if json.Unmarshal(file[kind], &list) == nil && len(list) > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", len(list), kind))
		}
	}
	verb := "copied"
	if o.dryRun {
		verb = "to copy"
	} else if err := o.to.importAll(ctx, o.vhost, file); err != nil {
		return fmt.Errorf("the definitions cannot be copied, and nothing was moved: %w", err)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "definitions %s: %s\n", verb, strings.Join(counts, ", "))
	return err
}

func (s *side) importAll(ctx context.Context, vhost string, file map[string]json.RawMessage) error {
	path := "/definitions"
	if vhost != "" {
		path = mgmtclient.Path("definitions", vhost)
		if err := s.client.Send(ctx, mgmtclient.Request{Method: http.MethodPut, Path: mgmtclient.Path("vhosts", vhost)}, nil); err != nil {
			return err
		}
	}
	return s.client.Send(ctx, mgmtclient.Request{Method: http.MethodPost, Path: path, Body: file}, nil)
}

// dropUser removes one user from a definitions file.
func dropUser(file map[string]json.RawMessage, name string) error {
	if file["users"] == nil {
		return nil
	}
	var users, kept []json.RawMessage
	if err := json.Unmarshal(file["users"], &users); err != nil {
		return err
	}
	for _, u := range users {
		var user struct{ Name string }
		if err := json.Unmarshal(u, &user); err != nil {
			return err
		}
		if user.Name != name {
			kept = append(kept, u)
		}
	}
	if len(kept) == 0 {
		delete(file, "users")
		return nil
	}
	text, err := json.Marshal(kept)
	file["users"] = text
	return err
}
