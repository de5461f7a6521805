package bench

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/client/loadgen"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/platform/certificate/certtest"
	"github.com/warrenmq/warren/internal/protocol/amqp091"
	"github.com/warrenmq/warren/internal/server"
)

func init() {
	peers["loops"] = func() error { return runLoops(server.Transport{}) }
	peers["loops with TLS"] = func() error {
		pair, err := tls.LoadX509KeyPair(os.Getenv(certVariable), os.Getenv(keyVariable))
		if err != nil {
			return err
		}
		return runLoops(server.Transport{TLS: &tls.Config{Certificates: []tls.Certificate{pair}}})
	}
}

// These name the files of the peer with TLS in its environment.
const certVariable, keyVariable = "WARREN_TEST_CERT", "WARREN_TEST_KEY"

// loopCounts are what a broker with event loops has done.
type loopCounts struct {
	server.LoopCalls
	Switches int64 // of threads that waited for something
	Lived    time.Duration
}

// runLoops serves with event loops and without a disk. In the end it prints its counts.
func runLoops(t server.Transport) error {
	began := time.Now()
	e, err := engine.New(engine.Config{Configured: func(engine.LastConfigured) []catalog.Entry {
		return []catalog.Entry{catalog.VHost{}.Entry("/"), auth.Guest()}
	}})
	if err != nil {
		return err
	}
	s := server.New(server.Config{Engine: e, Users: auth.New(e.Catalog), Loops: 2, MaxMessageBytes: 1 << 20, HandshakeTimeout: 5 * time.Minute})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	fmt.Println(l.Addr())
	go s.Serve(l, t, &amqp091.Protocol{Engine: e, FrameMax: 131072, ChannelMax: 2047})
	if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
		return err
	}
	var used unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &used); err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(loopCounts{s.LoopCalls(), used.Nvcsw, time.Since(began)})
}

// monitorPause is the shortest pause of the thread with which Go's runtime watches the others. It waits
// that often at most, which has nothing to do with messages.
const monitorPause = 20 * time.Microsecond

// TestEventLoopCalls counts what event loops do for each message on its way in and out. A client that waits
// for each confirm costs a read, two writes (the confirm and the delivery) and a wait for the next event. The
// bounds for a busy one are many times what it needs.
func TestEventLoopCalls(t *testing.T) { testEventLoopCalls(t, "loops", target) }

// TLS adds no calls.
func TestEventLoopCallsWithTLS(t *testing.T) {
	authority := certtest.NewAuthority(t, "test")
	cert, key := authority.Server(t).Write(t, t.TempDir(), "server")
	t.Setenv(certVariable, cert)
	t.Setenv(keyVariable, key)
	testEventLoopCalls(t, "loops with TLS", func(addr string) *loadgen.Broker { return tlsTarget(addr, authority) })
}

func testEventLoopCalls(t *testing.T, peer string, target func(addr string) *loadgen.Broker) {
	type most struct{ reads, writes, waits, wakes, switches float64 }
	for name, c := range map[string]struct {
		messages int
		cfg      loadgen.Config
		most     most
	}{
		"one at a time": {5_000, loadgen.Config{Confirm: 1}, most{reads: 1.2, writes: 2.2, waits: 2, wakes: 0.1, switches: 2}},
		// If the client is slower than the broker, each message comes alone.
		"a write per message": {50_000, loadgen.Config{}, most{reads: 1.2, writes: 1.2, waits: 2, wakes: 0.1, switches: 2}},
		"busy":                {200_000, loadgen.Config{Batched: true, Confirm: 5000, Persistent: true}, most{0.05, 0.05, 0.05, 0.05, 0.05}},
	} {
		t.Run(name, func(t *testing.T) {
			addr, end := startPeer(t, peer)
			cfg := c.cfg
			cfg.Queues, cfg.BodyBytes, cfg.Producers, cfg.Consumers, cfg.AutoAck = []string{"q"}, 16, 1, 1, true
			cfg.PublishCount, cfg.ConsumeCount = int64(c.messages), int64(c.messages)
			ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
			defer cancel()
			rep, err := loadgen.Run(ctx, target(addr), &cfg)
			if err != nil || rep.Received != int64(c.messages) {
				t.Fatalf("%+v, %v", rep, err)
			}
			var made loopCounts
			must(t, json.Unmarshal([]byte(end()), &made))
			n := float64(c.messages)
			for _, k := range []struct {
				what       string
				made, most float64
			}{
				{"reads", float64(made.Reads) / n, c.most.reads},
				{"writes", float64(made.Writes) / n, c.most.writes},
				{"waits for events", float64(made.Waits) / n, c.most.waits},
				{"wakes", float64(made.Wakes) / n, c.most.wakes},
				{"switches", float64(made.Switches) / n, c.most.switches + float64(made.Lived/monitorPause)/n},
			} {
				if t.Logf("%.5f %s per message", k.made, k.what); k.made > k.most {
					t.Errorf("want at most %.5f %s per message", k.most, k.what)
				}
			}
		})
	}
}
