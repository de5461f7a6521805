//go:build unix

package web

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/client/loadgen"
)

// TestLarge measures the page of a broker with 10,000 queues, 2,000 connections and 100,000 dead letters. It prints what
// it finds, and fails only if something does not work. The value is how long to watch the memory of the tab.
//
//	WARREN_TEST_LARGE=10m WARREN_TEST_CHROMIUM=$(command -v chromium) go -C test/web test -run TestLarge -v -timeout 20m .
func TestLarge(t *testing.T) {
	if os.Getenv("WARREN_TEST_LARGE") == "" {
		t.Skip("WARREN_TEST_LARGE is not set")
	}
	watch, err := time.ParseDuration(os.Getenv("WARREN_TEST_LARGE"))
	if err != nil {
		t.Fatal(err)
	}
	s := newServer(t)
	s.crowd(10_000, 2_000, 100_000)
	p := open(t, s, look{1440, "light", "en", "guest"})
	p.run(`blocked = [0]; new PerformanceObserver((l) => blocked.push(...l.getEntries().map((e) => e.duration))).observe({type: 'longtask'})`)
	for _, address := range []string{"#/", "#/queues", "#/connections", "#/dead-letters", "#/dead-letters/%2F/dead", "#/queues/%2F/dead/messages", "#/topology"} {
		var took []float64
		for range 5 {
			p.visit("#/jobs")
			p.run(`began = performance.now()`)
			p.visit(address)
			took = append(took, ask[float64](p, `performance.now() - began`))
		}
		slices.Sort(took)
		t.Logf("%-30s shown after %4.0f ms (median of 5; the slowest %.0f ms)", address, took[2], took[4])
	}
	p.visit("#/queues")
	p.run(`blocked = [0]`)
	for i := range len("queue-777") {
		p.run(fmt.Sprintf(`{ const e = document.querySelector('input[type=search]'); e.value = %q; e.dispatchEvent(new Event('input')) }`, "queue-777"[:i+1]))
	}
	p.until(`document.querySelectorAll('tbody tr').length === 11`)
	t.Logf("typing in the search blocks for at most %.0f ms (0: less than 50)", ask[float64](p, `Math.max(...blocked)`))
	p.visit("#/")
	for _, address := range []string{"#/", "#/queues", "#/connections", "#/queues/%2F/dead"} {
		open(t, s, look{1440, "light", "en", "guest"}).visit(address)
	}
	began, before := time.Now(), processorTime(t)
	for time.Since(began) < watch {
		t.Logf("the tab has %.1f MiB after %v", ask[float64](p, `performance.memory.usedJSHeapSize / 2 ** 20`), time.Since(began).Round(time.Second))
		ask[bool](p, `new Promise((done) => setTimeout(done, 30000, true))`)
	}
	t.Logf("with five pages open, the broker and its idle clients use %.1f %% of a processor", 100*(processorTime(t)-before).Seconds()/time.Since(began).Seconds())
	p.quiet("a large broker")
}

// processorTime is what this process has used, which the broker is in. The browser is another one.
func processorTime(t *testing.T) time.Duration {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// crowd makes queues, connections, and dead letters in the queue dead.
func (s *server) crowd(queues, connections, deadLetters int) {
	s.t.Helper()
	list := []string{`{"name":"dead","vhost":"/","durable":true,"auto_delete":false,"arguments":{}}`,
		`{"name":"full","vhost":"/","durable":true,"auto_delete":false,"arguments":{"x-max-length":0,"x-dead-letter-exchange":"","x-dead-letter-routing-key":"dead"}}`}
	for i := range queues - len(list) {
		list = append(list, fmt.Sprintf(`{"name":"queue-%d","vhost":"/","durable":true,"auto_delete":false,"arguments":{}}`, i))
	}
	s.ask("POST", "definitions", `{"queues":[`+strings.Join(list, ",")+`]}`)
	for i := range connections {
		nc, err := s.b.Dial("", "")
		if err != nil {
			s.t.Fatal(err)
		}
		c, err := loadgen.Connect(nc)
		if err != nil {
			s.t.Fatal(err)
		}
		s.t.Cleanup(func() { c.Close() })
		if i == 0 {
			for range deadLetters / 1000 {
				if err := c.Write(loadgen.Publishes("full", 1000, 100, false)); err != nil {
					s.t.Fatal(err)
				}
			}
		}
	}
	for end := time.Now().Add(waitAtMost); !strings.Contains(string(s.ask("GET", "queues/%2F/dead?columns=messages", "")), fmt.Sprint(deadLetters)); {
		if time.Now().After(end) {
			s.t.Fatal("the dead letters do not come")
		}
	}
}
