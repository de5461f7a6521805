// Command clients loads WarrenMQ and RabbitMQ with other people's clients, in turns, and prints one table in Markdown:
// rates, the processor time that each broker takes for a message, memory, and what the disk can do.
// bench/record.sh starts the brokers and runs it.
//
// The clients are the official Go client (see bench/cmd/crosscheck), RabbitMQ's PerfTest (Java), and pika (Python).
// What must hold: only one broker has work at a time, and a run that fails is shown as such. One goroutine measures.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/client/loadgen"
)

// broker is one of the processes that are measured.
type broker struct {
	url, tlsURL string
	pid         int
}

// bench is what all rows share.
type bench struct {
	brokers                    map[string]broker // by role
	perftest, crosscheck, pika string            // commands that start the clients
	disk                       string
	rounds, seconds            int
	connections                int
}

// The roles of the brokers. All but the last are WarrenMQ.
const (
	warren     = "warren"
	goroutines = "goroutines" // without event loops
	unused     = "unused"     // gets no messages, so that its memory is that of a new broker
	rabbitmq   = "rabbitmq"
)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "clients:", err)
		os.Exit(1)
	}
}

func run() error {
	b := &bench{brokers: map[string]broker{}}
	flag.Func("broker", "a broker as ROLE,URL,TLS_URL,PID (set by record.sh)", func(s string) error {
		f := strings.Split(s, ",")
		if len(f) != 4 {
			return errors.New("want ROLE,URL,TLS_URL,PID")
		}
		pid, err := strconv.Atoi(f[3])
		b.brokers[f[0]] = broker{f[1], f[2], pid}
		return err
	})
	flag.StringVar(&b.perftest, "perftest", "", "command that starts PerfTest (set by record.sh)")
	flag.StringVar(&b.crosscheck, "crosscheck", "", "command that starts bench/cmd/crosscheck (set by record.sh)")
	flag.StringVar(&b.pika, "pika", "", "command that starts pika_load.py (set by record.sh)")
	flag.StringVar(&b.disk, "disk", "", "folder on the disk of the brokers (set by record.sh)")
	setting := flag.String("setting", "", "command, commit and hardware, for the first line (set by record.sh)")
	check := flag.Bool("check", false, "only check the flags (set by record.sh)")
	flag.IntVar(&b.rounds, "rounds", 3, "runs of each load with each broker; the table shows medians")
	flag.IntVar(&b.seconds, "time", 4, "seconds that a run is measured; PerfTest warms up for twice as long before")
	flag.IntVar(&b.connections, "connections", 10000, "connections of the row idle-tls")
	only := flag.String("only", "", "only these rows, separated by commas: "+rowNames())
	delay := flag.Duration("delay", 0, "time that everything is on its way between client and broker, in each direction")
	flag.CommandLine.Init("clients", flag.ContinueOnError) // -help ends record.sh, too
	if err := flag.CommandLine.Parse(os.Args[1:]); err != nil {
		os.Exit(2)
	}
	if b.rounds < 1 || b.seconds < 1 || b.connections < 1 || flag.NArg() > 0 {
		return errors.New("-rounds, -time and -connections must be positive, and there are only flags")
	}
	rows, err := choose(b.rows(), *only)
	if err != nil || *check {
		return err
	}
	for _, role := range []string{warren, goroutines, unused, rabbitmq} {
		at, ok := b.brokers[role]
		if !ok {
			return fmt.Errorf("no -broker has the role %s: run bench/record.sh", role)
		}
		if *delay > 0 {
			if at.url, err = farAway(at.url, *delay); err == nil {
				at.tlsURL, err = farAway(at.tlsURL, *delay)
			}
			if err != nil {
				return err
			}
			b.brokers[role] = at
		}
	}
	other, err := loadgen.Server(context.Background(), b.brokers[rabbitmq].overTLS())
	if err != nil {
		return err
	}
	err = b.measure(rows)
	fmt.Printf("%s Loads are medians of %d runs of %d s. µs is the broker's processor time for each delivered message.\n\n%s",
		*setting, b.rounds, b.seconds, table(rows, other))
	return err
}

// measure fills the rows. Memory comes first, while the brokers are new. Each round has all loads, so that a machine
// whose speed drifts favours no row. After a failure it goes on, so that the other rows are not lost.
func (b *bench) measure(rows []*row) (failures error) {
	for round := range b.rounds + 1 {
		if round < 2 { // after the start, and after thousands of connections have closed
			b.awaitQuiet(15 * time.Second)
		}
		for _, r := range rows {
			if r.once != (round == 0) {
				continue
			}
			for i, role := range r.roles {
				if role == "" {
					continue
				}
				b.awaitQuiet(2 * time.Second)
				one, err := r.run(b.brokers[role])
				if err != nil {
					r.cells[i].failed = true
					failures = errors.Join(failures, fmt.Errorf("%s with %s: %w", r.name, role, err))
					fmt.Fprintf(os.Stderr, "%s, %s: %v\n", r.name, role, err)
					continue
				}
				r.cells[i].results = append(r.cells[i].results, one)
				fmt.Fprintf(os.Stderr, "%s, %s: %s, %.1f µs\n", r.name, role, r.text(one), one.micros)
			}
		}
	}
	return failures
}

// awaitQuiet waits until no broker is busy with what the last run has left, but no longer than limit.
func (b *bench) awaitQuiet(limit time.Duration) {
	const step = 200 * time.Millisecond
	used := func() (sum time.Duration) {
		for _, at := range b.brokers {
			d, _ := loadgen.ProcessCPU(at.pid) // if a broker has ended, its next run says so
			sum += d
		}
		return sum
	}
	for range limit / step {
		before := used()
		time.Sleep(step)
		if used()-before <= step/10 {
			return
		}
	}
}
