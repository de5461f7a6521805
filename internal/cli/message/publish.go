package message

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/stdio"
)

// publishing is the publish command with its flags.
type publishing struct {
	connect.Target
	exchange, key, queue string
	body, file           string
	asJSON, null, quiet  bool
	mandatory, transient bool
	window               int
	headers              []string
	expiration           time.Duration
	props                jsonProperties
}

// PublishCommand is "warren publish".
func PublishCommand() *cobra.Command {
	p := &publishing{}
	cmd := &cobra.Command{
		Use:   "publish (--queue NAME | --exchange NAME [--routing-key KEY] | --json)",
		Short: "Publish the lines of stdin as messages, and wait for confirms",
		Long: `Publish reads messages from stdin, one per line, and publishes them with confirms. It
exits with status 0 only if the broker has confirmed every message and routed each to
at least one queue. For each message that failed, it prints the line number on stderr.
It still publishes the others.

Messages are persistent unless you give --transient. With --json, each line is a
JSON object as 'consume --json' writes it, for example
  {"routing_key": "orders", "headers": {"n": 1}, "body": "hello"}
You can leave out any of exchange, routing_key, properties, headers and body (or
body_base64). Flags take precedence over the line.`,
		Example: `  echo hello | warren publish -q orders               to the queue orders
  warren publish -e events -k user.created < lines    to the exchange events
  warren publish -q orders --body '{"id": 1}' --content-type application/json
  warren publish -q images --file photo.png           a whole file as one message

  warren consume dead --json --idle 1s | warren publish --json -q orders
                                                      send dead letters again`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return p.run(cmd) },
	}
	p.addFlags(cmd)
	return cmd
}

func (p *publishing) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVarP(&p.queue, "queue", "q", "", "publish to this queue (through the default exchange)")
	f.StringVarP(&p.exchange, "exchange", "e", "", "publish to this exchange")
	f.StringVarP(&p.key, "routing-key", "k", "", "routing `KEY`")
	f.StringVar(&p.body, "body", "", "publish this one message instead of stdin")
	f.StringVar(&p.file, "file", "", "publish this file as one message, - for the whole of stdin")
	f.BoolVar(&p.asJSON, "json", false, "each line is a JSON object with routing data, properties, headers and body")
	f.BoolVarP(&p.null, "null", "0", false, "messages end with a NUL byte instead of a newline")
	f.BoolVar(&p.mandatory, "mandatory", true, "fail if a message reaches no queue; with =false the broker drops it silently")
	f.IntVar(&p.window, "window", 256, "maximum number of unconfirmed messages")
	f.BoolVar(&p.quiet, "quiet", false, "do not print the number of confirmed messages")
	f.BoolVar(&p.transient, "transient", false, "messages do not survive a restart of the broker (delivery mode 1)")
	f.StringArrayVarP(&p.headers, "header", "H", nil, "header, "+command.ArgumentUsage+"; repeat for more")
	f.DurationVar(&p.expiration, "ttl", 0, "drop or dead-letter the message if it waits longer than this, such as 30s (expiration)")
	f.StringVar(&p.props.ContentType, "content-type", "", "content type, such as application/json")
	f.StringVar(&p.props.ContentEncoding, "content-encoding", "", "content encoding, such as gzip")
	f.Uint8Var(&p.props.Priority, "priority", 0, "priority, for queues that have them")
	f.StringVar(&p.props.CorrelationID, "correlation-id", "", "correlation id")
	f.StringVar(&p.props.ReplyTo, "reply-to", "", "queue to send replies to")
	f.StringVar(&p.props.MessageID, "message-id", "", "message id")
	f.StringVar(&p.props.Type, "type", "", "message type name")
	f.StringVar(&p.props.AppID, "app-id", "", "name of the sending program")
	f.StringVar(&p.props.UserID, "user-id", "", "user id; the broker only accepts the user that is logged in")
	p.Target.AddFlags(cmd)
}

// check refuses flags that make no sense together.
func (p *publishing) check(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	switch {
	case given("queue") && (given("exchange") || given("routing-key")):
		return command.Usagef(cmd, "give either --queue, or --exchange and --routing-key (--queue publishes to the default exchange, with the queue as the routing key)")
	case given("queue") && p.queue == "":
		return command.Usagef(cmd, "--queue needs a name")
	case !p.asJSON && !given("queue") && !given("exchange") && !given("routing-key"):
		return command.Usagef(cmd, "give a target: --queue NAME, or --exchange NAME with an optional --routing-key KEY")
	case given("body") && given("file"):
		return command.Usagef(cmd, "give either --body or --file, not both")
	case p.asJSON && given("file"):
		return command.Usagef(cmd, "--file publishes a whole file as one message, --json reads a message from each line; to read lines from a file, use < FILE")
	case p.window < 1:
		return command.Usagef(cmd, "--window must be at least 1")
	}
	return command.WholeMillis(cmd, "ttl", p.expiration)
}

func (p *publishing) run(cmd *cobra.Command) error {
	if err := p.check(cmd); err != nil {
		return err
	}
	fill, err := p.filler(cmd)
	if err != nil {
		return err
	}
	c, err := p.Open(cmd)
	if err != nil {
		return err
	}
	defer c.Close()
	w, err := newWindow(c.Channel, p.window)
	if err != nil {
		return c.Explain(err)
	}
	r := &publishReporter{stderr: cmd.ErrOrStderr(), window: w}
	announced := r.start(c.Conn.NotifyBlocked(make(chan amqp.Blocking, 16)))
	defer func() { c.Close(); <-announced }()
	defer context.AfterFunc(cmd.Context(), func() {
		time.AfterFunc(connect.EndGrace, func() { _ = c.Conn.CloseDeadline(time.Now()) }) // ends the wait below
	})()
	sent, inputErr := p.publishAll(cmd, c, w, fill)
	w.wait()
	r.printFailures()
	confirmed, open := w.counts()
	if !p.quiet {
		fmt.Fprintf(r.stderr, "%s confirmed\n", stdio.Count(confirmed, "message"))
	}
	return publishResult(c, sent, confirmed, open, inputErr)
}

// errStopped ends the publishing when the channel or the context has ended.
var errStopped = errors.New("stopped")

// publishAll publishes the input and returns how many messages it has sent. Its error is
// about the input, or is errStopped.
func (p *publishing) publishAll(cmd *cobra.Command, c *connect.Client, w *window, fill func(*outgoing)) (sent int, err error) {
	bad := 0
	err = p.eachMessage(cmd, w.done, func(o outgoing, invalid error) error {
		if invalid != nil {
			bad++
			fmt.Fprintf(cmd.ErrOrStderr(), "warren: line %d: not published: %s\n", o.line, invalid)
			return nil
		}
		fill(&o)
		if !w.add(cmd.Context(), o) {
			return errStopped
		}
		if err := c.Channel.Publish(o.exchange, o.key, p.mandatory, false, o.msg); err != nil {
			return errStopped // the reason is in the close notifications
		}
		sent++
		return nil
	})
	if err == nil && bad > 0 {
		err = command.ErrReported
	}
	return sent, err
}

// publishResult determines the command's result.
func publishResult(c *connect.Client, sent, confirmed, open int, inputErr error) error {
	if open > 0 || errors.Is(inputErr, errStopped) {
		why := c.WhyClosed()
		if why == nil {
			why = command.ErrInterrupted
		}
		if open == 0 {
			return why
		}
		return fmt.Errorf("%w; %s sent but not confirmed, and may or may not have arrived", why, stdio.Count(open, "message"))
	}
	if inputErr == nil && sent > confirmed {
		return command.ErrReported
	}
	return inputErr
}

// filler returns a function that applies the flags to each message.
func (p *publishing) filler(cmd *cobra.Command) (func(*outgoing), error) {
	headers, err := command.ParseArguments(cmd, "header", p.headers)
	if err != nil {
		return nil, err
	}
	given := cmd.Flags().Changed
	var flags amqp.Publishing
	if err := p.props.apply(&flags); err != nil {
		return nil, command.Usagef(cmd, "%s", err)
	}
	return func(o *outgoing) {
		switch {
		case given("queue"):
			o.exchange, o.key = "", p.queue
		case given("exchange"):
			o.exchange = p.exchange
		}
		if given("routing-key") {
			o.key = p.key
		}
		if len(headers) > 0 && o.msg.Headers == nil {
			o.msg.Headers = amqp.Table{}
		}
		maps.Copy(o.msg.Headers, headers)
		if p.transient {
			o.msg.DeliveryMode = amqp.Transient
		}
		if given("ttl") {
			o.msg.Expiration = command.Expiration(p.expiration)
		}
		if given("priority") {
			o.msg.Priority = flags.Priority
		}
		for _, s := range []struct {
			to   *string
			from string
		}{
			{&o.msg.ContentType, flags.ContentType}, {&o.msg.ContentEncoding, flags.ContentEncoding},
			{&o.msg.CorrelationId, flags.CorrelationId}, {&o.msg.ReplyTo, flags.ReplyTo},
			{&o.msg.MessageId, flags.MessageId}, {&o.msg.Type, flags.Type},
			{&o.msg.AppId, flags.AppId}, {&o.msg.UserId, flags.UserId},
		} {
			if s.from != "" {
				*s.to = s.from
			}
		}
	}, nil
}

// eachMessage calls do for every message in the input. For a line that is not a valid
// JSON message, it passes an error instead. It ends at the first error of do, or with
// errStopped when done is closed.
func (p *publishing) eachMessage(cmd *cobra.Command, done <-chan struct{}, do func(o outgoing, invalid error) error) error {
	plain := func(body []byte, line int) outgoing {
		return outgoing{line: line, msg: amqp.Publishing{Body: body, DeliveryMode: amqp.Persistent}}
	}
	parse := func(data []byte, line int) (outgoing, error) {
		if !p.asJSON {
			return plain(data, line), nil
		}
		o, err := messageFromJSON(data)
		o.line = line
		return o, err
	}
	switch {
	case cmd.Flags().Changed("body"):
		return do(parse([]byte(p.body), 1))
	case p.file != "":
		body, err := readWhole(cmd, p.file)
		if err != nil {
			return fmt.Errorf("cannot read the message: %w", err)
		}
		return do(plain(body, 1), nil)
	}
	if f, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		fmt.Fprintln(cmd.ErrOrStderr(), "Type one message per line, and end with Ctrl-D.")
	}
	lines := stdio.ReadLines(cmd.Context(), cmd.InOrStdin(), endByte(p.null))
	n := 0
	for {
		select {
		case l, ok := <-lines:
			if !ok {
				return nil
			}
			n++
			if l.Err != nil {
				return fmt.Errorf("cannot read line %d: %w", n, l.Err)
			}
			if p.asJSON {
				// Editors on Windows begin a file with a byte order mark, and files may have been joined.
				if l.Data = bytes.TrimPrefix(l.Data, []byte("\ufeff")); len(bytes.TrimSpace(l.Data)) == 0 {
					continue
				}
			}
			if err := do(parse(l.Data, n)); err != nil {
				return err
			}
		case <-cmd.Context().Done():
			return errStopped
		case <-done:
			return errStopped
		}
	}
}

func readWhole(cmd *cobra.Command, name string) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(cmd.InOrStdin())
	}
	return os.ReadFile(name)
}
