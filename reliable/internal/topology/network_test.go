package topology

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// follow takes a message through the network by its bindings, and returns how long
// it waited and the exchange that it came out of.
func follow(t *testing.T, topo Topology, exchange, key string) (waited time.Duration, out string) {
	t.Helper()
	words := strings.Split(key, ".")
	for range 2 * Levels {
		var next, queue string
		for _, b := range topo.Bindings {
			if b.Source != exchange || !topicMatches(strings.Split(b.RoutingKey, "."), words) {
				continue
			}
			if next != "" || queue != "" {
				t.Fatalf("%q goes two ways from %s", key, exchange)
			}
			if b.DestinationType == "queue" {
				queue = b.Destination
			} else {
				next = b.Destination
			}
		}
		for _, q := range topo.Queues {
			if q.Name == queue {
				waited += time.Duration(q.Arguments["x-message-ttl"].(int64)) * time.Millisecond
				next = q.Arguments["x-dead-letter-exchange"].(string)
			}
		}
		if next == "" {
			return waited, exchange
		}
		exchange = next
	}
	t.Fatalf("%q goes round and round", key)
	return 0, ""
}

func topicMatches(pattern, words []string) bool {
	for i, p := range pattern {
		if p == "#" {
			return true // it is last in all patterns
		}
		if i >= len(words) || p != "*" && p != words[i] {
			return false
		}
	}
	return len(pattern) == len(words)
}

func TestNetworkDelays(t *testing.T) {
	n := NetworkIn("", Quorum)
	topo := n.Topology()
	q := Queue{Name: "a.b"}
	topo.Bindings = append(topo.Bindings, q.Delays(n, Server{}).Bindings...)
	check := func(d time.Duration) {
		exchange, key := n.Route(d, q.Name)
		if d <= 0 {
			if exchange != "" || key != q.Name {
				t.Errorf("%v goes to %q with %q", d, exchange, key)
			}
			return
		}
		// The last step is into the queue, which is not one of the network's.
		waited, out := follow(t, topo, exchange, key)
		if waited < d || waited >= d+Unit || out != n.out() {
			t.Errorf("%v waits %v and leaves by %s", d, waited, out)
		}
	}
	for _, d := range []time.Duration{-1, 0, 1, Unit, Unit + 1, MaxDelay - 1, MaxDelay} {
		check(d)
	}
	for range 1000 {
		check(rand.N(MaxDelay))
	}
	if exchange, _ := n.Route(MaxDelay+time.Hour, "q"); exchange != n.level(Levels-1) {
		t.Errorf("a delay that is too long goes to %q", exchange)
	}
}

// A message for a.b must not come to a queue b.
func TestNetworkSuffixes(t *testing.T) {
	n := NetworkIn("", Quorum)
	_, key := n.Route(Unit, "a.b")
	bindings := Queue{Name: "b"}.Delays(n, Server{}).Bindings
	last := bindings[len(bindings)-1]
	if last.Source != n.out() || topicMatches(strings.Split(last.RoutingKey, "."), strings.Split(key, ".")) {
		t.Errorf("binding %q takes %q", last.RoutingKey, key)
	}
	long := strings.Repeat("q", maxQueueName)
	if _, key := n.Route(Unit, long); len(key) > MaxShortString {
		t.Errorf("the key of the longest name has %d bytes", len(key))
	}
}

func TestServers(t *testing.T) {
	for _, c := range []struct {
		product, version         string
		want                     Kind
		unlimited, requeueCounts bool
	}{
		{"RabbitMQ", "3.10.8", Quorum, false, true},
		{"RabbitMQ", "3.9.29", Classic, false, true},
		{"RabbitMQ", "4.0.1", Quorum, true, true},
		{"RabbitMQ", "4.3.0-rc.1", Quorum, true, false},
		{"RabbitMQ", "10.0", Quorum, true, false},
		{"WarrenMQ", "(devel)", Quorum, true, true},
		{"Other", "4.3", Classic, false, true},
		{"", "", Classic, false, true},
	} {
		properties := map[string]any{"product": c.product, "version": c.version}
		if c.product == "WarrenMQ" { // it calls itself RabbitMQ
			properties = map[string]any{"product": "RabbitMQ", "version": "3.8.0", "warren_version": c.version}
		}
		s := ServerOf(properties)
		if s.Kind() != c.want || s.unlimitedArgument() != c.unlimited || s.RequeueCounts() != c.requeueCounts {
			t.Errorf("%s %s: %+v", c.product, c.version, s)
		}
	}
}
