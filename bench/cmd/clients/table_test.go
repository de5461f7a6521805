package main

import (
	"strings"
	"testing"
	"time"
)

// Messages and processor time are those of the same lines, without the warm-up and the end.
func TestRead(t *testing.T) {
	for name, c := range map[string]struct {
		client client
		output string
		want   result
	}{
		"Go":   {client{seconds: 2}, "begin\nin 300/s  out 250/s\n", result{in: 300, out: 250, micros: 2}},
		"pika": {client{seconds: 2}, "a warning\nbegin\nend 500\n", result{in: 250, out: 250, micros: 2}},
		"PerfTest": {client{seconds: 2, warmupSeconds: 1}, `id: test, starting consumer #0
id: test, time 1.000 s, sent: 9 msg/s, confirmed: 9 msg/s, nacked: 0 msg/s, received: 9 msg/s, min/median/75th/95th/99th/max consumer latency: 1/1/1/1/1/1 µs
id: test, time 2.000 s, sent: 200 msg/s, confirmed: 200 msg/s, nacked: 0 msg/s, received: 100 msg/s
id: test, time 3.000 s, sent: 400 msg/s, confirmed: 400 msg/s, nacked: 0 msg/s, received: 400 msg/s
id: test, time 4.000 s, sent: 9 msg/s, confirmed: 9 msg/s, nacked: 0 msg/s, received: 9 msg/s
id: test, receiving rate avg: 129 msg/s
`, result{in: 300, out: 250, micros: 4}},
	} {
		var used time.Duration
		got, err := c.client.read(strings.NewReader(c.output), func() (time.Duration, error) { used += time.Millisecond; return used, nil })
		if err != nil || got != c.want {
			t.Errorf("%s: got %+v, %v; want %+v", name, got, err, c.want)
		}
	}
	if _, err := (client{seconds: 1}).read(strings.NewReader("begin\n"), func() (time.Duration, error) { return 0, nil }); err == nil {
		t.Error("a run without messages has a result")
	}
}

// A cell shows medians, and no figure if one of its runs has failed.
func TestTable(t *testing.T) {
	rows, err := choose(new(bench).rows(), "idle,go-transient")
	if err != nil {
		t.Fatal(err)
	}
	runs := []result{{in: 9000, out: 1000, micros: 2}, {in: 5000, out: 3000, micros: 9}, {in: 1000, out: 4000, micros: 1}}
	rows[0].cells = [2]cell{{results: runs}, {results: runs, failed: true}}
	rows[1].cells[0].results = []result{{bytes: 19e6}}
	want := `| | WarrenMQ | µs | other | µs |
|---|--:|--:|--:|--:|
| amqp091-go, 1 KB transient, a publisher that never waits | 5.0 k/s in, 3.0 k/s out | 2.0 | failed |  |
| resident memory of an idle broker | 19 MB |  |  |  |
`
	if got := table(rows, "other"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if _, err := choose(new(bench).rows(), "idle,go"); err == nil {
		t.Error("an unknown row is accepted")
	}
}
