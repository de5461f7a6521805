// Command profile renews cmd/warren/warren.pgo, a profile by which the compiler can decide what to
// inline. It runs a broker with a data directory, lets `warren bench` load it with common kinds of
// traffic, and writes where the broker spent its processor time.
//
//	go run ./bench/cmd/profile
//	go build -pgo=cmd/warren/warren.pgo ./cmd/warren
//
// The file is not called default.pgo, because then every build of the program would use it, and
// compile all packages a second time.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/warrenmq/warren/bench/internal/turns"
	"github.com/warrenmq/warren/broker"
)

// loads are flags of `warren bench`, one set for each kind of traffic.
var loads = []string{
	"-s 16 -a",
	"-s 1000 -a",
	"-s 16 -f persistent -c 1000 -A 100 -q 1000",
	"-s 1000 -f persistent -c 256 -A 100 -q 1000",
	"-s 1000 -f persistent -c 1 -x 20 -A 100 -q 1000",
	"-s 1000 -f persistent -c 10 -x 100 -y 100 --queue-pattern q-%d --queue-pattern-to 100 -A 10 -q 100",
}

func main() {
	out := flag.String("o", "cmd/warren/warren.pgo", "`FILE` to write")
	seconds := flag.Int("seconds", 10, "length of each load")
	flag.Parse()
	err := turns.InFolder("", "profile-", func(folder string) error {
		return record(folder, *out, time.Duration(*seconds)*time.Second)
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, "profile:", err)
		os.Exit(1)
	}
}

func record(folder, out string, each time.Duration) (err error) {
	// The load runs in a process of its own, so that it is not in the profile.
	warren, err := turns.BuildWarren(folder)
	if err != nil {
		return err
	}
	b, err := broker.Open(broker.Config{Dir: filepath.Join(folder, "data"), EventLoops: 1}) // as "warren serve" runs
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.Shutdown(context.Background())) }()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	go b.Serve(l)
	f, err := os.Create(out)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := pprof.StartCPUProfile(f); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	for _, load := range loads {
		fmt.Println("warren bench", load)
		args := []string{"bench", "--quiet", "--url", "amqp://" + l.Addr().String(), "-z", fmt.Sprint(each.Seconds())}
		if text, err := exec.Command(warren, append(args, strings.Fields(load)...)...).CombinedOutput(); err != nil {
			return fmt.Errorf("warren bench %s: %w\n%s", load, err, text)
		}
	}
	return nil
}
