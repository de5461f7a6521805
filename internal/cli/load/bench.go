package load

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/client/loadgen"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/platform/wrongport"
)

// benching is the bench command with its flags.
type benching struct {
	connect.Target
	urls []string
	pids []int
	cfg  loadgen.Config

	queue, pattern       string
	from, to             int
	queueArgs, flags     []string
	expiration, delay    time.Duration
	duration, warmup     seconds
	interval             seconds
	quiet, asJSON, suite bool
	suiteFlags
}

// seconds is a duration. A number without a unit means seconds, as in PerfTest.
type seconds time.Duration

func (s *seconds) String() string { return time.Duration(*s).String() }
func (s *seconds) Type() string   { return "duration" }

func (s *seconds) Set(text string) error {
	if n, err := strconv.ParseFloat(text, 64); err == nil {
		text = strconv.FormatFloat(n, 'f', -1, 64) + "s"
	}
	d, err := time.ParseDuration(text)
	*s = seconds(d)
	return err
}

// Command is "warren bench".
func Command() *cobra.Command {
	b := &benching{interval: seconds(time.Second)}
	cmd := &cobra.Command{
		Use:   "bench [--suite]",
		Short: "Load a broker, and measure rates, latency, processor time and memory",
		Long: `Bench publishes to and consumes from any AMQP 0-9-1 broker. It prints results every
second on stderr, and a summary on stdout at the end. Without --time or a count, it runs
until Ctrl-C. It creates missing queues and exchanges, and deletes them at the end. It
uses existing ones as they are.

Each publisher and each consumer has its own connection. They write once per publish and
once per ack, as common clients do. With --batched, they write up to 64 KiB at once. This
costs the load generator so little that the result shows the speed of the broker.

Latency is measured from the time at which a message should have been sent. With --rate
this is the schedule, so the pauses of a broker are visible. Without a rate, publishers
send as fast as they can, and latency mostly shows how long the queue is.

The flags have the same names as in RabbitMQ's PerfTest, if it has them. With --suite,
bench runs a fixed list of loads against one or several brokers in turn, and writes the
results to --out: each run as JSON, a table and a chart.`,
		Example: `  warren bench                                     one publisher, one consumer, until Ctrl-C
  warren bench -s 1000 -f persistent -c 256 -A 100 -q 1000 -z 10
                                                   durable, 256 unconfirmed, 10 seconds
  warren bench -x 20 -c 1 -f persistent -C 1000    20 publishers, 1000 messages each
  warren bench --queue-pattern 'q-%d' --queue-pattern-to 100 -x 100 -y 100
  warren bench -e news -t fanout --queue-pattern 'q-%d' --queue-pattern-to 10 -y 10
  warren bench -r 5000 -c 100 -f persistent -z 10  latency at a fixed rate

  warren bench --suite --url amqp://localhost:5672 --url amqp://localhost:5673 --out results
  warren bench --suite --only latency --rounds 3 --time 5
  warren bench --suite --resume --out results      runs that an interrupted suite has not done
  warren bench --report results                    table and chart of recorded runs`,
		Args: command.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			outputs := []io.Writer{cmd.OutOrStdout()}
			if !b.quiet {
				outputs = append(outputs, cmd.ErrOrStderr()) // the command also has to end when nobody reads its progress any more
			}
			return stdio.WhileRead(cmd, outputs, func() error { return b.run(cmd) })
		},
	}
	b.addFlags(cmd)
	return cmd
}

func (b *benching) addFlags(cmd *cobra.Command) {
	f, c := cmd.Flags(), &b.cfg
	f.StringArrayVar(&b.urls, "url", nil, "broker to load, amqp:// or amqps:// (default $AMQP_URL, else "+connect.DefaultURL+"); with --suite repeat for more")
	f.IntSliceVar(&b.pids, "pid", nil, "process id of the broker on this machine, to measure its processor time and memory; repeat it for each --url")
	f.IntVarP(&c.Producers, "producers", "x", 1, "publishers")
	f.IntVarP(&c.Consumers, "consumers", "y", 1, "consumers")
	f.StringVarP(&b.queue, "queue", "u", "", "queue (default: a new one)")
	f.StringVar(&b.pattern, "queue-pattern", "", "several queues, such as 'q-%d'")
	f.IntVar(&b.from, "queue-pattern-from", 1, "first number for --queue-pattern")
	f.IntVar(&b.to, "queue-pattern-to", 1, "last number for --queue-pattern")
	f.StringArrayVar(&b.queueArgs, "queue-args", nil, "arguments of the queues, "+command.ArgumentUsage+"; separate them by commas, or repeat")
	f.BoolVar(&c.AutoDelete, "auto-delete", false, "queues are deleted when their last consumer ends")
	f.BoolVarP(&c.Predeclared, "predeclared", "p", false, "declare and bind nothing")
	f.StringVarP(&c.Exchange, "exchange", "e", "", "exchange to publish to (default the default exchange)")
	f.StringVarP(&c.ExchangeType, "type", "t", "direct", "type of --exchange")
	f.StringVarP(&c.RoutingKey, "routing-key", "k", "", "routing key for --exchange (default the name of the queue)")
	f.IntVarP(&c.BodyBytes, "size", "s", 12, "bytes per message; at least 12 to measure the latency of deliveries")
	f.StringSliceVarP(&b.flags, "flag", "f", nil, "persistent or mandatory; repeat for both")
	f.IntVar(&c.Priorities, "priorities", 0, "give messages priorities from 0 to N-1 in turn; with 2 or more, the queues are priority queues")
	f.IntVar(&c.Values, "header-values", 0, "give messages the header "+loadgen.ValueHeader+" with the values 0 to N-1 in turn, for queues and exchanges that look at it")
	f.DurationVar(&b.expiration, "expiration", 0, "time to live of each message, such as 30s")
	f.DurationVar(&b.delay, "delay", 0, "how long each message waits in --exchange, which then is an x-delayed-message exchange; those of --prefill wait for a day")
	f.BoolVar(&c.Batched, "batched", false, "write up to 64 KiB at once, instead of each publish or ack")
	f.IntVarP(&c.Confirm, "confirm", "c", 0, "use confirms, with at most this many unconfirmed publishes")
	f.IntVarP(&c.TxSize, "ptxsize", "m", 0, "use transactions with this many publishes each")
	f.Float64VarP(&c.Rate, "rate", "r", 0, "publishes per second of each publisher, 0 for as many as possible")
	f.BoolVarP(&c.AutoAck, "autoack", "a", false, "consume without acknowledgements")
	f.IntVarP(&c.AckEvery, "multi-ack-every", "A", 1, "acknowledge this many deliveries at once")
	f.IntVarP(&c.Prefetch, "qos", "q", 0, "maximum number of unacknowledged deliveries per consumer, 0 for no limit")
	f.Float64VarP(&c.ConsumerRate, "consumer-rate", "R", 0, "deliveries per second of each consumer, 0 for as many as possible")
	f.BoolVar(&c.Polling, "polling", false, "consumers use basic.get")
	f.IntVar(&c.Deaf, "deaf-consumers", 0, "additional consumers that subscribe but never read from their sockets")
	f.IntVar(&c.Prefill, "prefill", 0, "messages to put into the queues before the measurement")
	f.VarP(&b.duration, "time", "z", "stop after this `DURATION` (a bare number is seconds; --duration is the same)")
	f.Var(&b.warmup, "warmup", "do not measure during this `DURATION` at the beginning")
	f.Int64VarP(&c.PublishCount, "pmessages", "C", 0, "stop after this many publishes per publisher")
	f.Int64VarP(&c.ConsumeCount, "cmessages", "D", 0, "stop after this many deliveries per consumer")
	f.VarP(&b.interval, "interval", "i", "`DURATION` between progress lines")
	f.BoolVar(&b.quiet, "quiet", false, "print no progress lines")
	f.BoolVar(&b.asJSON, "json", false, "print the result as JSON")
	b.suiteFlags.add(cmd, &b.suite)
	f.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "duration" {
			name = "time" // PerfTest's name for it
		}
		return pflag.NormalizedName(name)
	})
	b.Target.AddConnectionFlags(cmd)
}

func (b *benching) run(cmd *cobra.Command) error {
	given := cmd.Flags().Changed
	before := runtime.GOMAXPROCS(0)
	runtime.GOMAXPROCS(before + loadgen.MaxLoops) // needed for Broker.OwnThreads
	defer runtime.GOMAXPROCS(before)
	switch {
	case b.suite && given("report"):
		return command.Usagef(cmd, "--suite measures, and --report shows earlier results; give one of them")
	case given("report"):
		return b.showReport(cmd)
	case b.suite:
		return b.runSuite(cmd)
	}
	for _, name := range suiteOnly {
		if given(name) {
			return command.Usagef(cmd, "--%s is for --suite", name)
		}
	}
	if len(b.urls) > 1 || len(b.pids) > 1 {
		return command.Usagef(cmd, "give one --url; only --suite measures several brokers")
	}
	if err := b.complete(cmd); err != nil {
		return err
	}
	brokers, err := b.brokers(cmd, b.urls)
	if err != nil {
		return err
	}
	if !b.quiet {
		b.cfg.Progress = func(s loadgen.Sample) { fmt.Fprintln(cmd.ErrOrStderr(), progressLine(&s)) }
	}
	rep, err := loadgen.Run(cmd.Context(), &brokers[0].Broker, &b.cfg)
	if rep != nil {
		if perr := b.print(cmd, rep); err == nil {
			err = perr
		}
	}
	var silence net.Error
	switch {
	case err == nil || rep != nil:
	case cmd.Context().Err() != nil:
		return command.ErrInterrupted
	case errors.As(err, &silence) && silence.Timeout():
		if hint := wrongport.Hint(cmd.Context(), false, err, brokers[0].Dial); hint != "" {
			err = fmt.Errorf("cannot connect to %s: no answer within %s: %s", brokers[0].address, b.Timeout, hint)
		}
	}
	return err
}

// complete builds the load from the flags, and refuses combinations that make no sense.
func (b *benching) complete(cmd *cobra.Command) error {
	given, c := cmd.Flags().Changed, &b.cfg
	c.Duration, c.Warmup, c.Interval = time.Duration(b.duration), time.Duration(b.warmup), time.Duration(b.interval)
	for _, flag := range b.flags {
		switch flag {
		case "persistent":
			c.Persistent = true
		case "mandatory":
			c.Mandatory = true
		default:
			return command.Usagef(cmd, "--flag is persistent or mandatory, not %q", flag)
		}
	}
	switch {
	case given("queue") && given("queue-pattern"):
		return command.Usagef(cmd, "give either --queue for one queue, or --queue-pattern for several")
	case given("queue") && b.queue == "":
		return command.Usagef(cmd, "--queue needs a name")
	case given("queue-pattern") && strings.Count(b.pattern, "%d") != 1:
		return command.Usagef(cmd, "--queue-pattern needs one %%d, for the number")
	case !given("queue-pattern") && (given("queue-pattern-from") || given("queue-pattern-to")):
		return command.Usagef(cmd, "--queue-pattern-from and -to need a --queue-pattern")
	case b.to < b.from || b.from < 0 || b.to-b.from >= maxBenchQueues:
		return command.Usagef(cmd, "--queue-pattern-from %d to %d: give 1 to %d queues", b.from, b.to, maxBenchQueues)
	case c.Interval < 100*time.Millisecond:
		return command.Usagef(cmd, "--interval must be at least 100ms")
	case (given("type") || given("routing-key")) && c.Exchange == "":
		return command.Usagef(cmd, "--type and --routing-key need an --exchange")
	}
	if err := command.WholeMillis(cmd, "expiration", b.expiration); err != nil {
		return err
	}
	if err := command.WholeMillis(cmd, "delay", b.delay); err != nil {
		return err
	}
	c.DelayMillis = b.delay.Milliseconds()
	if given("expiration") {
		c.Expiration = command.Expiration(b.expiration)
	}
	switch {
	case b.pattern != "":
		for n := b.from; n <= b.to; n++ {
			c.Queues = append(c.Queues, strings.Replace(b.pattern, "%d", strconv.Itoa(n), 1))
		}
	case b.queue != "":
		c.Queues = []string{b.queue}
	default:
		c.Queues = []string{"warren-bench-" + rand.Text()[:8]}
	}
	var err error
	if c.QueueArgs, err = benchArguments(cmd, b.queueArgs); err != nil {
		return err
	}
	if _, has := c.QueueArgs.Get("x-max-priority"); c.Priorities > 1 && !has {
		c.QueueArgs = c.QueueArgs.Set("x-max-priority", int64(c.Priorities-1))
	}
	if err := c.Check(); err != nil {
		return command.Usagef(cmd, "%s", err)
	}
	return nil
}

// maxBenchQueues limits the number of queues in --queue-pattern.
const maxBenchQueues = 100_000

// benchArguments reads queue arguments of simple types, in order.
func benchArguments(cmd *cobra.Command, texts []string) (amqp.Table, error) {
	var t amqp.Table
	var single []string
	for _, text := range texts {
		if strings.Contains(text, ":=") { // JSON may itself contain commas
			single = append(single, text)
			continue
		}
		single = append(single, strings.Split(text, ",")...)
	}
	for _, text := range single {
		key, value, err := command.ParseArgument(text)
		if err != nil {
			return nil, command.Usagef(cmd, "--queue-args: %s", err)
		}
		if _, twice := t.Get(key); twice {
			return nil, command.Usagef(cmd, "--queue-args: %s is given twice", key)
		}
		switch value.(type) {
		case string, bool, int64, float64, int32:
			t = t.Set(key, value)
		default:
			return nil, command.Usagef(cmd, "--queue-args: %s: only text, numbers and booleans", key)
		}
	}
	return t, nil
}

// namedBroker is a broker with an address for messages.
type namedBroker struct {
	loadgen.Broker
	address string
}

// brokers returns the brokers at these URLs, with the processes of --pid.
func (b *benching) brokers(cmd *cobra.Command, urls []string) ([]namedBroker, error) {
	if len(urls) == 0 {
		urls = []string{""}
	}
	if len(b.pids) > 0 && len(b.pids) != len(urls) {
		return nil, command.Usagef(cmd, "%s, but %s: give one --pid for each --url, or 0 for a broker elsewhere", stdio.Count(len(urls), "broker"), stdio.Count(len(b.pids), "--pid"))
	}
	var list []namedBroker
	for i, raw := range urls {
		t := b.Target
		t.URL = raw
		if len(b.tlsURLs) > 0 && !strings.HasPrefix(raw, "amqps:") { // the flags for TLS are for the others
			t = connect.Target{URL: raw, Timeout: t.Timeout}
		}
		_, uri, tlsConfig, err := t.Resolve(cmd)
		if err != nil {
			return nil, err
		}
		if uri.Scheme == "amqps" && tlsConfig == nil {
			tlsConfig = &tls.Config{}
		}
		if tlsConfig != nil && tlsConfig.ServerName == "" {
			tlsConfig.ServerName = uri.Host
		}
		n := namedBroker{address: connect.DisplayAddress(uri)}
		n.OwnThreads = true
		n.LoginTimeout = t.Timeout
		n.Login = loadgen.Login{User: uri.Username, Password: uri.Password, VHost: uri.Vhost, Name: cmd.CommandPath()}
		addr := net.JoinHostPort(uri.Host, strconv.Itoa(uri.Port))
		n.Dial = func(ctx context.Context) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, t.Timeout)
			defer cancel()
			var nc net.Conn
			var err error
			if tlsConfig != nil {
				nc, err = (&tls.Dialer{Config: tlsConfig}).DialContext(ctx, "tcp", addr)
			} else {
				nc, err = new(net.Dialer).DialContext(ctx, "tcp", addr)
			}
			if err != nil {
				return nil, fmt.Errorf("cannot connect to %s: %w", n.address, t.DialError(err))
			}
			return nc, nil
		}
		if len(b.pids) > 0 && b.pids[i] != 0 {
			n.PID = b.pids[i]
			if _, err := loadgen.ProcessCPU(n.PID); err != nil {
				return nil, fmt.Errorf("--pid: %w", err)
			}
		}
		list = append(list, n)
	}
	return list, nil
}

// print writes the result.
func (b *benching) print(cmd *cobra.Command, rep *loadgen.Report) error {
	out := cmd.OutOrStdout()
	if b.asJSON {
		e := json.NewEncoder(out)
		return e.Encode(struct {
			Load *loadgen.Config `json:"load"`
			*loadgen.Report
		}{&b.cfg, rep})
	}
	_, err := fmt.Fprint(out, benchSummary(&b.cfg, rep))
	return err
}
