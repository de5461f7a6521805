package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/client/benchsuite"
	"github.com/warrenmq/warren/internal/client/loadgen"
)

// row is a line of the table.
type row struct {
	name, title string
	roles       [2]string // of the brokers in the two columns; "" leaves one empty
	run         func(broker) (result, error)
	text        func(result) string
	once        bool // measured before the rounds
	extra       bool // only if -only names it
	cells       [2]cell
}

// rows returns all rows, in the order of the table.
func (b *bench) rows() []*row {
	const (
		window   = "amqp091-go, 1 KB persistent, window 256, ack by 100"
		perftest = "-s 1024 -f persistent -c 256 -A 100 -q 1000"
		many     = "-s 256 -f persistent -c 10 -A 10 -q 100 -x 10 -y 10"
	)
	both, alone := [2]string{warren, rabbitmq}, [2]string{goroutines}
	goWindow := b.goClient("-size 1024 -persistent -window 256 -ack 100 -prefetch 1000")
	return []*row{
		{name: "go-window", title: window, roles: both, run: goWindow.plain, text: rate},
		{name: "go-window-tls", title: window + ", **TLS**", roles: both, run: goWindow.tls, text: rate},
		{name: "perftest-window", title: "PerfTest `" + perftest + "`", roles: both, run: b.perfTest(perftest).plain, text: rate},
		{name: "perftest-window-tls", title: "PerfTest `" + perftest + "`, **TLS**", roles: both, run: b.perfTest(perftest).tls, text: rate},
		{name: "go-transient", title: "amqp091-go, 1 KB transient, a publisher that never waits", roles: both, run: b.goClient("-size 1024").plain, text: inAndOut},
		{name: "go-confirm", title: "amqp091-go, 1 KB persistent, confirmed one at a time", roles: both,
			run: b.goClient("-size 1024 -persistent -window 1 -ack 100 -prefetch 1000").plain, text: rate},
		{name: "goroutines", title: window + ", without event loops", roles: alone, run: goWindow.plain, text: rate},
		{name: "goroutines-tls", title: window + ", without event loops, **TLS**", roles: alone, run: goWindow.tls, text: rate},
		{name: "perftest-transient", title: "PerfTest `-s 1024 -a`", roles: both, run: b.perfTest("-s 1024 -a").plain, text: inAndOut, extra: true},
		{name: "perftest-10", title: "PerfTest `" + many + "`", roles: both, run: b.perfTest(many).plain, text: rate, extra: true},
		{name: "pika-confirm", title: "pika, 1 KB persistent, confirmed one at a time", roles: both, run: b.pikaClient("confirm").plain, text: rate, extra: true},
		{name: "pika-ack", title: "pika, 1 KB persistent, consumed with an ack each", roles: both, run: b.pikaClient("ack").plain, text: rate, extra: true},
		{name: "disk", title: "the disk's own limit: writes of 4 KiB, each with an fdatasync", roles: [2]string{warren}, run: b.diskSyncs, text: rate},
		{name: "idle", title: "resident memory of an idle broker", roles: [2]string{unused, rabbitmq}, run: b.idleBroker, text: megabytes, once: true},
		{name: "idle-tls", title: fmt.Sprintf("resident memory with %d idle **TLS** connections, each with a channel", b.connections),
			roles: [2]string{unused, rabbitmq}, run: b.idleConnections, text: megabytes, once: true},
	}
}

func rowNames() string {
	var usual, extra []string
	for _, r := range new(bench).rows() {
		if r.extra {
			extra = append(extra, r.name)
		} else {
			usual = append(usual, r.name)
		}
	}
	return strings.Join(usual, ", ") + "; and, only if they are named, " + strings.Join(extra, ", ")
}

// choose returns the rows that only names, or the usual ones if it is empty.
func choose(rows []*row, only string) ([]*row, error) {
	if only == "" {
		return slices.DeleteFunc(rows, func(r *row) bool { return r.extra }), nil
	}
	names := strings.Split(only, ",")
	for _, name := range names {
		if !slices.ContainsFunc(rows, func(r *row) bool { return r.name == name }) {
			return nil, fmt.Errorf("there is no row %q; the rows are %s", name, rowNames())
		}
	}
	return slices.DeleteFunc(rows, func(r *row) bool { return !slices.Contains(names, r.name) }), nil
}

func (b *bench) goClient(flags string) client {
	return client{seconds: b.seconds, command: func(url string) string {
		return fmt.Sprintf("%s -url %s -warmup 1s -time %ds %s", b.crosscheck, url, b.seconds, flags)
	}}
}

// perfTest warms up for long, because Java compiles it meanwhile.
func (b *bench) perfTest(flags string) client {
	return client{seconds: b.seconds, warmupSeconds: 2 * b.seconds, command: func(url string) string {
		return fmt.Sprintf("%s -h %s -z %d %s", b.perftest, url, 3*b.seconds+1, flags)
	}}
}

func (b *bench) pikaClient(load string) client {
	return client{seconds: b.seconds, command: func(url string) string {
		return strings.Join([]string{b.pika, url, load, strconv.Itoa(b.seconds)}, " ")
	}}
}

func (b *bench) diskSyncs(broker) (result, error) {
	d, err := benchsuite.OpenDisk(b.disk)
	if err != nil {
		return result{}, err
	}
	n, took, err := d.Syncs(time.Duration(b.seconds) * time.Second)
	return result{out: float64(n) / took.Seconds()}, errors.Join(err, d.Close())
}

func (b *bench) idleBroker(at broker) (result, error) {
	time.Sleep(time.Duration(b.seconds) * time.Second)
	n, err := loadgen.ResidentBytes(at.pid)
	return result{bytes: float64(n)}, err
}

func (b *bench) idleConnections(at broker) (result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	report, err := loadgen.RunIdle(ctx, at.overTLS(), b.connections, time.Duration(b.seconds)*time.Second)
	if err != nil {
		return result{}, err
	}
	return result{bytes: float64(report.Broker.RSSSettled)}, nil
}

// overTLS trusts the certificate in SSL_CERT_FILE, as the Go client does.
func (at broker) overTLS() *loadgen.Broker {
	dial := func(ctx context.Context) (net.Conn, error) {
		u, err := url.Parse(at.tlsURL)
		if err != nil {
			return nil, err
		}
		return new(tls.Dialer).DialContext(ctx, "tcp", u.Host)
	}
	return &loadgen.Broker{Dial: dial, Login: loadgen.Login{User: "guest", Password: "guest", VHost: "/"}, PID: at.pid, LoginTimeout: time.Minute}
}
