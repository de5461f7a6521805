package e2e

import (
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestClusterFaults puts three nodes under a mixed load and lets everything fail that can: processes, the network, disks. It
// goes through all faults in an order that the seed chooses, empties the queues, compares, and begins again until the time in
// WARREN_E2E_FAULTS is over. Without this variable it does nothing. WARREN_E2E_SEED is the seed.
//
//	WARREN_E2E_FAULTS=1h go test -run TestClusterFaults -v -timeout 3h ./test/e2e
func TestClusterFaults(t *testing.T) {
	text := os.Getenv("WARREN_E2E_FAULTS")
	if text == "" {
		t.Skip("WARREN_E2E_FAULTS is not set")
	}
	length, err := time.ParseDuration(text)
	if err != nil {
		t.Fatal(err)
	}
	end := time.Now().Add(length)
	seed := fromEnv(t, "WARREN_E2E_SEED", uint64(time.Now().UnixNano()))
	t.Logf("seed %d", seed)
	c, n := startSpread(t, quick, func() string { return ownDisk(t, 2000) }, "a", "b", "c")
	f := &faults{t: t, trio: c, network: n, random: rand.New(rand.NewPCG(seed, 0)), all: newChecker(mixedStreams(), mixedQueues)}
	f.all.outlived = true
	c.whole(f.names()...)
	eventually(t, "the queues are there", func() bool { return tryDeclareMixed(f.server(0), false) == nil })
	for round := 1; ; round++ {
		for _, at := range f.random.Perm(len(allFaults)) {
			began, life := time.Now(), f.all.life
			f.one(allFaults[at])
			t.Logf("%s: %v, %d times new clients", allFaults[at].name, time.Since(began).Round(10*time.Millisecond), f.all.life-life)
			if t.Failed() {
				return
			}
		}
		f.empty()
		sent, sure := f.all.judge()
		t.Logf("round %d: sent %d, confirmed %d", round, sent, sure)
		if len(f.all.problems) > 0 || time.Now().After(end) {
			report(t, f.all, sent, sure)
			return
		}
	}
}

// faults is the state of TestClusterFaults.
type faults struct {
	t       *testing.T
	random  *rand.Rand
	trio    *trio
	network *network
	all     *checker
	life    *life  // the present clients, or nil
	avoid   string // a node that may not know that another one leads
	full    string // a node that may end because its disk is full
}

// fault is something that fails. Meanwhile the clients go on, if the cluster can. begin returns what ends it.
type fault struct {
	name  string
	begin func(f *faults, leader string, others []string) (end func())
	// serves says that the cluster has to confirm messages before the end.
	serves bool
}

var allFaults = []fault{
	{"the leader is killed", func(f *faults, leader string, _ []string) func() { return f.kill(leader) }, true},
	{"a follower is killed", func(f *faults, _ string, others []string) func() { return f.kill(others[0]) }, true},
	{"all nodes are killed", func(f *faults, leader string, others []string) func() { return f.kill(leader, others[0], others[1]) }, false},
	{"the leader stops", func(f *faults, leader string, _ []string) func() { return f.trio.freeze(leader) }, true},
	{"a follower stops", func(f *faults, _ string, others []string) func() { return f.trio.freeze(others[0]) }, true},
	{"the leader is alone", func(f *faults, leader string, others []string) func() { return f.cut(leader, others, others) }, true},
	{"nobody reaches the leader", func(f *faults, leader string, others []string) func() { return f.cut(leader, nil, others) }, true},
	{"the leader reaches nobody", func(f *faults, leader string, others []string) func() { return f.cut(leader, others, nil) }, true},
	{"the leader lacks one node", func(f *faults, leader string, others []string) func() { return f.cut(leader, others[:1], others[:1]) }, true},
	{"the network is slow", func(f *faults, _ string, _ []string) func() {
		return f.network.slow(f.t, time.Duration(10+f.random.IntN(40))*time.Millisecond, 0)
	}, true},
	{"the network is slow and loses packets", func(f *faults, _ string, _ []string) func() {
		return f.network.slow(f.t, 10*time.Millisecond, 100)
	}, true},
	{"the leader's disk hangs", func(f *faults, leader string, _ []string) func() { return freeze(f.t, f.trio.dirs[leader]) }, true},
	{"a follower's disk hangs", func(f *faults, _ string, others []string) func() { return freeze(f.t, f.trio.dirs[others[0]]) }, true},
	{"the leader's disk is full", func(f *faults, leader string, _ []string) func() { return f.fill(leader) }, false},
	{"a follower's disk is full", func(f *faults, _ string, others []string) func() { return f.fill(others[0]) }, false},
	{"all nodes restart, one at a time", (*faults).restart, true},
	{"a node has lost its disk", (*faults).replace, true},
}

// one lets one thing fail while clients work.
func (f *faults) one(what fault) {
	f.t.Helper()
	f.work()
	leader := f.trio.leader()
	others := slices.DeleteFunc(f.names(), func(name string) bool { return name == leader })
	f.random.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	<-time.After(time.Duration(f.random.IntN(300)) * time.Millisecond)
	f.avoid = leader
	end := what.begin(f, leader, others)
	if what.serves {
		f.work()
	}
	<-time.After(time.Duration(f.random.IntN(1000)) * time.Millisecond)
	end()
	leisurely(f.t, "all nodes are there again", func() bool {
		if f.full != "" && f.trio.hasEnded(f.full) {
			f.trio.start(f.full)
		}
		return f.trio.isWhole(f.names()...)
	})
	f.avoid, f.full = "", ""
}

func (c *trio) hasEnded(name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-c.up[name].ended:
		return true
	default:
		return false
	}
}

func (f *faults) names() []string { return slices.Sorted(maps.Keys(f.network.nodes)) }

// server returns one of the nodes that clients can use.
func (f *faults) server(n int) *server {
	f.trio.mu.Lock()
	defer f.trio.mu.Unlock()
	var usable []string
	for _, name := range slices.Sorted(maps.Keys(f.trio.up)) {
		if name != f.avoid {
			usable = append(usable, name)
		}
	}
	return f.trio.up[usable[n%len(usable)]]
}

// work lets clients work until enough has been confirmed and received. If they lose their connections, or if nothing happens, new
// ones try another node.
func (f *faults) work() {
	f.t.Helper()
	f.clients("messages are confirmed and delivered", func(l *life) {
		for _, s := range f.all.streams {
			switch s.name {
			case "tx":
				l.transactions(s)
			case "large":
				l.publish(s, 8, 2)
			default:
				l.publish(s, 500, 50)
			}
		}
		for _, q := range []string{"q.0", "q.1", "q.2", "q.3", "fan.a", "fan.b", "dead"} {
			l.consume(q, 50)
		}
		l.consume("large", 2)
		l.consume("tx.out", 10)
		l.work()
		l.move()
	}, func() func() bool {
		plain, received := f.all.streams[0], f.all.received.Load()
		settled := plain.settled.Load()
		return func() bool { return plain.settled.Load() >= settled+1000 && f.all.received.Load() >= received+1000 }
	})
}

// clients waits until done returns true while clients work, and starts new ones if they do not get there. done is made anew for them.
func (f *faults) clients(what string, start func(*life), done func() func() bool) {
	f.t.Helper()
	for attempt, until := 1, time.Now().Add(patience); ; attempt++ {
		if l := f.life; l != nil {
			enough, turn := done(), time.Now().Add(time.Duration(attempt)*5*time.Second)
			for !l.broken.Load() && time.Now().Before(turn) && !f.t.Failed() {
				if enough() {
					return
				}
				<-time.After(5 * time.Millisecond)
			}
			l.over()
			f.life = nil
		}
		if f.t.Failed() || time.Now().After(until) {
			f.t.Fatalf("still not so after %d attempts: %s", attempt, what)
		}
		f.all.nextLife()
		l := &life{t: f.t, c: f.all, s: f.server(attempt), cluster: true}
		late := time.AfterFunc(time.Duration(attempt)*5*time.Second, func() { l.broken.Store(true); l.cut() }) // a node may not answer
		started := make(chan struct{})
		go func() { // must ends it if it fails
			defer close(started)
			start(l)
		}()
		<-started
		late.Stop()
		f.life = l
	}
}

// empty takes everything out of the queues.
func (f *faults) empty() {
	f.t.Helper()
	f.life.over()
	f.life = nil
	f.clients("the queues are empty", func(l *life) {
		for _, q := range mixedQueues {
			if q != "ttl" && q != "work" && q != "tx.in" {
				l.consume(q, 0)
			}
		}
		l.work()
		l.move()
	}, func() func() bool {
		next := time.Now().Add(ttlMillis * time.Millisecond)
		return func() bool {
			if time.Now().Before(next) {
				return false
			}
			next = time.Now().Add(ttlMillis * time.Millisecond)
			return f.ready() == 0 && f.life.held.Load() == 0 && !f.all.missing()
		}
	})
	f.life.over()
	f.life = nil
}

// ready returns how many messages the queues have, or -1 if nobody says it.
func (f *faults) ready() int {
	conn, err := amqp.Dial(f.life.s.url("guest:guest", ""))
	if err != nil {
		return -1
	}
	defer conn.Close()
	ch, err := conn.Channel()
	n := 0
	for _, q := range mixedQueues {
		var state amqp.Queue
		if err == nil {
			state, err = ch.QueueDeclarePassive(q, true, false, false, false, nil)
		}
		n += state.Messages
	}
	if err != nil {
		return -1
	}
	return n
}

func (f *faults) kill(names ...string) (restart func()) {
	for _, name := range names {
		f.trio.kill(name)
	}
	return func() {
		for _, name := range names {
			f.trio.start(name)
		}
	}
}

// cut cuts the connections from and to a node.
func (f *faults) cut(name string, from, to []string) (heal func()) {
	for _, other := range from {
		f.network.cut(name, other)
	}
	for _, other := range to {
		f.network.cut(other, name)
	}
	return f.network.heal
}

// fill fills the disk of a node. Either the leader notices and blocks publishers, or the node has to stop.
func (f *faults) fill(name string) (end func()) {
	f.full = name
	file := leaveFree(f.t, f.trio.dirs[name], int64(f.random.IntN(2))<<20)
	return func() {
		if err := os.Remove(file); err != nil {
			f.t.Error(err)
		}
	}
}

func (f *faults) restart(leader string, others []string) (end func()) {
	for _, name := range append(others, leader) {
		f.trio.mu.Lock()
		s := f.trio.up[name]
		delete(f.trio.up, name)
		f.trio.mu.Unlock()
		if code := s.terminate(); code != 0 {
			f.t.Errorf("node %s ends with status %d on SIGTERM", name, code)
		}
		f.trio.start(name)
		f.trio.whole(f.names()...)
	}
	f.avoid = ""
	return func() {}
}

// replace removes the data of a node.
func (f *faults) replace(leader string, others []string) (end func()) {
	name := append(others, leader)[f.random.IntN(3)]
	f.trio.kill(name)
	entries, err := os.ReadDir(f.trio.dirs[name])
	for _, e := range entries {
		if err == nil {
			err = os.RemoveAll(f.trio.dirs[name] + "/" + e.Name())
		}
	}
	if err != nil {
		f.t.Fatal(err)
	}
	f.trio.start(name)
	return func() {}
}
