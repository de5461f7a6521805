package demo

import (
	"context"
	"errors"
	"io"
	"net"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// Embedded starts a broker inside this process. It keeps its data in memory, or in dir if
// that is not empty. Its user is guest with the password guest.
type Embedded func(ctx context.Context, dir string) (EmbeddedBroker, error)

// EmbeddedBroker is a broker inside this process.
type EmbeddedBroker struct {
	Dial func(network, addr string) (net.Conn, error)
	Stop func()
	// Kill and Hold are the same as in Options. They are nil for a broker in memory.
	Kill func(ctx context.Context) error
	Hold func()
}

// Command is `warren demo`. Without --url and AMQP_URL it starts the embedded broker. If
// one of them is set, it uses that broker and never falls back to the embedded one.
// Whenever the exit code must not be 0, the command returns an error, which the caller
// should print in one line.
//
// The environment is read through getenv, and signals arrive as the end of the command's
// context. Everything that should end the lesson must end that context, so that the
// lesson can clean up. These are SIGINT and SIGTERM, and preferably also SIGHUP and
// SIGPIPE. Otherwise closing the terminal or the pipe would leave queues behind for
// minutes.
func Command(getenv func(string) string, embedded Embedded) *cobra.Command {
	var url string
	var asJSON bool
	var dir string
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Show reliable messaging live, step by step, on the embedded broker or on a RabbitMQ",
		Long: `Demo shows reliable messaging in seven short steps with real messages: routing,
publisher confirms, acks and prefetch, a consumer that dies, dead letters, retries with
growing delays, and duplicates. Its programs use package reliable.

It runs its own broker inside this process. With --url or AMQP_URL, it runs the same
steps on another broker. There it only uses queues and exchanges whose names begin with
a random prefix (warren-demo-...), and deletes them at the end, even if you interrupt it.

With --data, the broker inside this process keeps its data in a directory. An eighth step
then kills the broker while messages are being published, restarts it, and checks that no
confirmed message was lost.

Demo counts every number that it prints. It exits with status 0 if the numbers add up.
Otherwise it exits with status 1 and says which ones do not.`,
		Example: `  warren demo
  warren demo --json | jq 'select(.event == "summary").totals'
  warren demo --data ./demo-data
  warren demo --url amqp://guest:guest@localhost:5672/
  AMQP_URL=amqps://user:secret@rabbit.example.org/shop warren demo`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cmd.SilenceUsage = true // from here on, an error has nothing to do with usage
			switch {
			case !cmd.Flags().Changed("url"):
				url = getenv("AMQP_URL")
			case url == "":
				return errors.New("--url is empty") // an unset variable must not choose another broker
			case dir != "":
				return errors.New("give either --data or --url: --data is for the broker inside this process")
			}
			if cmd.Flags().Changed("data") {
				if dir == "" {
					return errors.New("--data is empty")
				}
				url = "" // the flag asks for the embedded broker, whatever the environment says
			}
			out := cmd.OutOrStdout()
			o := Options{URL: url, Out: out, JSON: asJSON, Color: wantsColor(out, getenv)}
			if url == "" {
				b, err := embedded(cmd.Context(), dir)
				if err != nil {
					return err
				}
				defer b.Stop()
				o.Dial, o.Kill, o.Hold = b.Dial, b.Kill, b.Hold
				o.Broker = "the WarrenMQ broker inside this process (set AMQP_URL to use a RabbitMQ)"
				if dir != "" {
					o.Broker = "the WarrenMQ broker inside this process, data in " + dir
				}
			}
			_, err := Run(cmd.Context(), o)
			return err
		},
	}
	cmd.Flags().StringVarP(&url, "url", "u", "", "AMQP `URL` of the broker to use (default: $AMQP_URL, else a broker inside this process)")
	cmd.Flags().StringVar(&dir, "data", "", "let the broker inside this process keep its data in `DIR`, and kill it halfway")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print one JSON object per event and line, the last one a summary")
	return cmd
}

// wantsColor uses colour on a terminal, and follows no-color.org: a NO_COLOR that is not
// empty turns colour off.
func wantsColor(out io.Writer, getenv func(string) string) bool {
	f, ok := out.(*os.File)
	return ok && term.IsTerminal(int(f.Fd())) && getenv("NO_COLOR") == "" && getenv("TERM") != "dumb"
}
