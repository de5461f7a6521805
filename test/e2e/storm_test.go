package e2e

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/loadgen"
	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
)

// TestStorm has WARREN_E2E_STORM clients connect over TLS all at once, as after a restart, and
// prints how long that takes, and what it does to a client that is there already. It is
// run by hand, on a machine that does nothing else:
//
//	WARREN_E2E_STORM=10000 WARREN_E2E_STORM_FLAGS='--connection-rate 500' go test ./test/e2e -run TestStorm$ -v
//
// The clients are a process of their own that only runs on idle processors, because they compute as much as
// the broker does, and elsewhere would have processors of their own. For the same reason stormAtOnce of them
// shake hands at a time: if all did, each would be too slow to be let in.
func TestStorm(t *testing.T) {
	clients := os.Getenv("WARREN_E2E_STORM")
	if clients == "" {
		t.Skip("WARREN_E2E_STORM is not set")
	}
	dir := t.TempDir()
	ca := certtest.NewAuthority(t, "ca")
	certFile, keyFile := ca.Server(t).Write(t, dir, "server")
	caFile := filepath.Join(dir, "ca.pem")
	certtest.WriteFile(t, caFile, ca.PEM)
	s := serve(t, append(strings.Fields(os.Getenv("WARREN_E2E_STORM_FLAGS")), "--listen", "off", "--management", "off",
		"--tls-listen", "127.0.0.1:0", "--tls-management", "off", "--tls-cert", certFile, "--tls-key", keyFile)...)
	conn, err := amqp.DialTLS("amqps://guest:guest@"+s.addr+"/", ca.Trusting())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	quiet := trips(t, conn, 2000, nil)
	cmd := exec.Command("chrt", "--idle", "0", os.Args[0], "-test.run", "^TestStormClients$", "-test.v")
	cmd.Env = append(os.Environ(), "WARREN_E2E_STORM_AT="+s.addr, "WARREN_E2E_STORM_CA="+caFile)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	over := make(chan time.Time)
	go func() {
		defer close(over)
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if strings.Contains(lines.Text(), "clients are in") {
				fmt.Println(lines.Text())
				return
			}
		}
	}()
	storm := trips(t, conn, math.MaxInt, over)
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	t.Logf("a message there and back: p50 %s, p99 %s; during the storm of %s clients p50 %s, p99 %s (%.1f times)",
		percentile(quiet, 50), percentile(quiet, 99), clients, percentile(storm, 50), percentile(storm, 99),
		float64(percentile(storm, 99))/float64(percentile(quiet, 99)))
}

// trips sends at most so many messages through a queue, one after the other, until end, and
// returns how long each took.
func trips(t *testing.T, conn *amqp.Connection, most int, end <-chan time.Time) (took []time.Duration) {
	t.Helper()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	defer ch.Close()
	q, err := ch.QueueDeclare("", false, true, true, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	got, err := ch.Consume(q.Name, "", true, true, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for len(took) < most {
		select {
		case <-end:
			return took
		case <-tick.C:
		}
		began := time.Now()
		if err := ch.PublishWithContext(t.Context(), "", q.Name, false, false, amqp.Publishing{Body: []byte("x")}); err != nil {
			t.Fatal(err)
		}
		if _, ok := <-got; !ok {
			t.Fatal("the connection has ended")
		}
		took = append(took, time.Since(began))
	}
	return took
}

func percentile(all []time.Duration, p int) time.Duration {
	slices.Sort(all)
	return all[len(all)*p/100].Round(10 * time.Microsecond)
}

const stormAtOnce = 1000

// TestStormClients is the other process of TestStorm.
func TestStormClients(t *testing.T) {
	addr := os.Getenv("WARREN_E2E_STORM_AT")
	if addr == "" {
		t.Skip("see TestStorm")
	}
	count, err := strconv.Atoi(os.Getenv("WARREN_E2E_STORM"))
	if err != nil {
		t.Fatal(err)
	}
	pem, err := os.ReadFile(os.Getenv("WARREN_E2E_STORM_CA"))
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	config.RootCAs.AppendCertsFromPEM(pem)
	var failed atomic.Int64
	var all sync.WaitGroup
	conns, turns := make([]net.Conn, count), make(chan struct{}, stormAtOnce)
	began := time.Now()
	for i := range conns {
		all.Go(func() {
			for pause := 500 * time.Millisecond; ; pause = min(2*pause, 10*time.Second) {
				turns <- struct{}{}
				nc, err := tls.DialWithDialer(&net.Dialer{Timeout: 30 * time.Second}, "tcp", addr, config)
				if err == nil {
					if _, err = loadgen.Connect(nc); err == nil {
						<-turns
						conns[i] = nc
						return
					}
					nc.Close()
				}
				<-turns
				failed.Add(1)
				<-time.After(pause)
			}
		})
	}
	all.Wait()
	fmt.Printf("%d clients are in after %s; %d tries failed\n", count, time.Since(began).Round(100*time.Millisecond), failed.Load())
	for _, nc := range conns {
		nc.Close()
	}
}
