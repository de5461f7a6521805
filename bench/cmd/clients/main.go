// Command clients loads brokers with other people's clients, in turns, and prints a table of the
// rates and of the processor time that each broker takes for a message. bench/clients.sh starts the
// brokers and runs it.
//
// The clients are RabbitMQ's PerfTest (Java), the official Go client (see bench/cmd/crosscheck), and pika (Python).
package main

import (
	"bufio"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/client/loadgen"
)

// broker is one of the brokers that are compared.
type broker struct {
	name, url string
	pid       int
}

// row is one load. Its command gets the URL and the number of seconds.
type row struct {
	name, title string
	command     func(p programs, url string, seconds int) []string
	// rate finds the messages per second in what the command prints. With nil, the command prints "begin" and
	// "end COUNT" itself.
	rate *regexp.Regexp
}

// programs says how the clients are started.
type programs struct{ perftest, crosscheck, pika []string }

var (
	perftestRate = regexp.MustCompile(`receiving rate avg: (\d+) msg/s`)
	goRate       = regexp.MustCompile(`out (\d+)/s`)
)

func perftest(name, flags string) row {
	return row{name: name, title: "PerfTest `" + flags + "`", rate: perftestRate, command: func(p programs, url string, seconds int) []string {
		return slices.Concat(p.perftest, []string{"-h", url, "-z", strconv.Itoa(seconds)}, strings.Fields(flags))
	}}
}

func goClient(name, title, flags string) row {
	return row{name: name, title: "amqp091-go, " + title, rate: goRate, command: func(p programs, url string, seconds int) []string {
		return slices.Concat(p.crosscheck, []string{"-url", url, "-warmup", "0", "-time", fmt.Sprintf("%ds", seconds)}, strings.Fields(flags))
	}}
}

func pika(name, title string) row {
	return row{name: "pika-" + name, title: "pika, " + title, command: func(p programs, url string, seconds int) []string {
		return slices.Concat(p.pika, []string{url, name, strconv.Itoa(seconds)})
	}}
}

var rows = []row{
	perftest("perftest-transient", "-s 1024 -a"),
	perftest("perftest-window", "-s 1024 -f persistent -c 256 -A 100 -q 1000"),
	perftest("perftest-10", "-s 256 -f persistent -c 10 -A 10 -q 100 -x 10 -y 10"),
	goClient("go-transient", "16 B transient", "-size 16"),
	goClient("go-window", "1 KB persistent, window 256, ack by 100", "-size 1000 -persistent -window 256 -ack 100 -prefetch 1000"),
	pika("confirm", "1 KB persistent, confirmed one at a time"),
	pika("ack", "1 KB persistent, consumed with an ack each"),
}

// result is what one run has measured.
type result struct {
	rate float64 // messages per second
	cpu  float64 // the broker's processor time in µs per message
}

func main() {
	var (
		brokers []broker
		p       programs
	)
	flag.Func("broker", "a broker as NAME,URL,PID; repeat it for all to compare", func(s string) error {
		f := strings.Split(s, ",")
		if len(f) != 3 {
			return errors.New("want NAME,URL,PID")
		}
		pid, err := strconv.Atoi(f[2])
		brokers = append(brokers, broker{f[0], f[1], pid})
		return err
	})
	program := func(name, usage string, to *[]string) {
		flag.Func(name, usage, func(s string) error { *to = strings.Fields(s); return nil })
	}
	program("perftest", "command that starts PerfTest", &p.perftest)
	program("crosscheck", "command that starts bench/cmd/crosscheck", &p.crosscheck)
	program("pika", "command that starts pika_load.py", &p.pika)
	rounds := flag.Int("rounds", 3, "runs of each load with each broker; the table shows medians")
	seconds := flag.Int("time", 10, "length of a run in seconds")
	only := flag.String("only", "", "only rows whose names begin with one of these, separated by commas")
	delay := flag.Duration("delay", 0, "time that everything is on its way between client and broker, in each direction")
	flag.Parse()
	for i := range brokers {
		if *delay > 0 {
			var err error
			if brokers[i].url, err = farAway(brokers[i].url, *delay); err != nil {
				fmt.Fprintln(os.Stderr, "clients:", err)
				os.Exit(1)
			}
		}
	}
	if err := measure(brokers, p, *rounds, *seconds, *only); err != nil {
		fmt.Fprintln(os.Stderr, "clients:", err)
		os.Exit(1)
	}
}

func measure(brokers []broker, p programs, rounds, seconds int, only string) error {
	if len(brokers) == 0 || rounds < 1 || seconds < 1 {
		return errors.New("at least one -broker is needed, and -rounds and -time must be positive")
	}
	chosen := slices.DeleteFunc(slices.Clone(rows), func(r row) bool {
		return !slices.ContainsFunc(strings.Split(only, ","), func(s string) bool { return strings.HasPrefix(r.name, s) })
	})
	if len(chosen) == 0 {
		return fmt.Errorf("-only %s: no row has a name that begins so, such as %s", only, rows[0].name)
	}
	fmt.Print("| load |")
	for _, b := range brokers {
		fmt.Printf(" %s | µs |", b.name)
	}
	fmt.Printf("\n|---|%s\n", strings.Repeat("---|---|", len(brokers)))
	for _, r := range chosen {
		results := make([][]result, len(brokers))
		for range rounds {
			for i, b := range brokers {
				one, err := r.run(p, b, seconds)
				if err != nil {
					return fmt.Errorf("%s with %s: %w", r.name, b.name, err)
				}
				results[i] = append(results[i], one)
			}
		}
		fmt.Printf("| %s |", r.title)
		for _, of := range results {
			rate := median(of, func(r result) float64 { return r.rate })
			fmt.Printf(" %.1f k/s | %.1f |", rate/1000, median(of, func(r result) float64 { return r.cpu }))
		}
		fmt.Println()
	}
	return nil
}

func median(of []result, value func(result) float64) float64 {
	sorted := slices.SortedFunc(slices.Values(of), func(a, b result) int { return cmp.Compare(value(a), value(b)) })
	return value(sorted[len(sorted)/2])
}

// run loads one broker once.
func (r row) run(p programs, b broker, seconds int) (result, error) {
	command := r.command(p, b.url, seconds)
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return result{}, err
	}
	began, err := loadgen.ProcessCPU(b.pid)
	if err != nil {
		return result{}, err
	}
	if err := cmd.Start(); err != nil {
		return result{}, err
	}
	rate, took := 0.0, time.Duration(0)
	for lines := bufio.NewScanner(out); lines.Scan(); {
		line := lines.Text()
		now, err := loadgen.ProcessCPU(b.pid)
		if err != nil {
			return result{}, errors.Join(err, cmd.Process.Kill(), cmd.Wait())
		}
		if r.rate == nil {
			if line == "begin" {
				began = now
			} else if n, ok := strings.CutPrefix(line, "end "); ok {
				count, _ := strconv.ParseFloat(n, 64)
				rate, took = count/float64(seconds), now-began
			}
		} else if m := r.rate.FindStringSubmatch(line); m != nil {
			rate, _ = strconv.ParseFloat(m[1], 64)
			took = now - began
		}
	}
	if err := cmd.Wait(); err != nil {
		return result{}, err
	}
	if rate == 0 {
		return result{}, errors.New("the client has not said how many messages there were")
	}
	return result{rate: rate, cpu: float64(took.Microseconds()) / (rate * float64(seconds))}, nil
}
