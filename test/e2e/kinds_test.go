package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/testkit/effort"
)

const (
	kindKills    = 2
	kindWindow   = 100 // publishes without a confirm
	kindBurst    = 20  // publishes between two pauses, so that consumers can keep up
	kindPause    = 10 * time.Millisecond
	kindTTL      = 60 * time.Millisecond
	kindRetry    = 20 * time.Millisecond // at least, before a failed message comes again
	kindPrefetch = 50
	// kindClock is how many milliseconds the clocks of test and broker may differ, because somebody sets that of the machine.
	kindClock = 10
)

// kind is a stream of messages that uses a feature of queues or exchanges.
type kind struct {
	stream
	properties func(seq uint64) amqp.Publishing
	// wait is how long a message takes at least until it comes out of its final queue.
	wait func(seq uint64) time.Duration
	// group is nil if messages may overtake each other. Else those with the same group may not.
	group func(seq uint64) string
	// again is set if the publisher repeats messages, and the broker has to store them once.
	again bool
}

func allKinds() []*kind {
	to := func(queue string) func(uint64) []string { return func(uint64) []string { return []string{queue} } }
	header := func(name string, value func(uint64) any) func(uint64) amqp.Publishing {
		return func(seq uint64) amqp.Publishing { return amqp.Publishing{Headers: amqp.Table{name: value(seq)}} }
	}
	one := func(uint64) string { return "" }
	of := func(n uint64) func(uint64) string {
		return func(seq uint64) string { return strconv.FormatUint(seq%n, 10) }
	}
	ttl := func(uint64) time.Duration { return kindTTL }
	delay := func(seq uint64) time.Duration {
		if seq%10 == 0 {
			return 1500 * time.Millisecond // beyond the next kill
		}
		return time.Duration(1+seq*7%300) * time.Millisecond
	}
	all := []*kind{
		{stream: stream{name: "delayed", exchange: "later", final: to("delayed")}, wait: delay,
			properties: header("x-delay", func(seq uint64) any { return delay(seq).Milliseconds() })},
		{stream: stream{name: "once", exchange: "once", final: to("once")}, again: true,
			properties: header("x-deduplication-header", func(seq uint64) any { return int64(seq) })},
		{stream: stream{name: "log", final: to("log")}, group: one},
		{stream: stream{name: "quorum", final: func(seq uint64) []string {
			if rejects(seq) {
				return []string{"failed"}
			}
			return []string{"quorum"}
		}, queues: func(uint64) []string { return []string{"quorum", "failed"} }}}, // kills count as failed deliveries, too
		{stream: stream{name: "fair", final: to("fair")}, group: of(4), properties: header("tenant", func(seq uint64) any { return of(4)(seq) })},
		{stream: stream{name: "keyed", final: to("keyed")}, group: of(16), properties: header("order", func(seq uint64) any { return of(16)(seq) })},
		{stream: stream{name: "priority", final: to("priority")}, group: of(6),
			properties: func(seq uint64) amqp.Publishing { return amqp.Publishing{Priority: uint8(seq % 6)} }},
		{stream: stream{name: "parks", final: to("parked")}, wait: ttl},
		{stream: stream{name: "anywhere", final: to("expired")}, wait: ttl,
			properties: func(uint64) amqp.Publishing {
				return amqp.Publishing{Expiration: strconv.FormatInt(kindTTL.Milliseconds(), 10)}
			}},
	}
	for _, k := range all {
		k.bodyBytes = func(seq uint64) int { return bodyHeaderBytes + int(seq*37%300) }
		if k.queues == nil {
			k.queues = k.final
		}
	}
	return all
}

// kindQueues are the arguments of all queues.
var kindQueues = map[string]amqp.Table{
	"delayed": nil, "once": nil, "failed": nil, "parked": nil, "expired": nil,
	"log": {"x-queue-type": "stream"},
	"quorum": {"x-queue-type": "quorum", "x-delivery-limit": 3, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed",
		"x-delayed-retry-type": "all", "x-delayed-retry-min": kindRetry.Milliseconds(), "x-delayed-retry-max": 2 * kindRetry.Milliseconds()},
	"fair":     {"x-fair-by": "tenant"},
	"keyed":    {"x-key": "order"},
	"priority": {"x-max-priority": 5},
	"parks":    {"x-message-ttl": kindTTL.Milliseconds(), "x-parking-queue": "parked"},
	"anywhere": {"x-message-ttl-anywhere": true, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "expired"},
}

// kinds is the load of TestKillKinds, and what it knows besides the checker.
type kinds struct {
	c    *checker
	list []*kind

	mu    sync.Mutex
	due   map[delivery]int64 // when a message may come, in milliseconds since 1970
	last  map[string]uint64  // by queue and group: the newest message of this life, plus one
	retry map[delivery]int64 // as due, after a failed delivery of this life
	conns []*amqp.Connection // of this life
}

type delivery struct {
	queue string
	id    messageID
}

func newKinds() *kinds {
	k := &kinds{list: allKinds(), due: map[delivery]int64{}}
	var streams []*stream
	for _, kind := range k.list {
		streams = append(streams, &kind.stream)
	}
	var queues []string
	for queue := range kindQueues {
		queues = append(queues, queue)
	}
	k.c = newChecker(streams, queues)
	return k
}

// TestKillKinds is TestKill with delays, deduplication, streams, quorum, fair, keyed and priority queues, parking and expiry.
// Besides, nothing may come too early, twice because it was published twice, or before an older message of its group.
//
//	WARREN_E2E_KILLS=100 go test -run TestKillKinds -v -timeout 20m ./test/e2e
func TestKillKinds(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	kills := fromEnv(t, "WARREN_E2E_KILLS", uint64(effort.Of(t, 1, kindKills)))
	seed := killSeed(t)
	random := rand.New(rand.NewPCG(seed, 1))
	dir := evidence(t)
	k := newKinds()
	for n := uint64(0); n < kills && !t.Failed(); n++ {
		s := serveData(t, dir)
		if n == 0 {
			declareKinds(t, s)
		}
		l := k.start(t, s)
		for _, kind := range k.list {
			k.publish(l, kind)
		}
		before := k.c.received.Load()
		<-time.After(time.Duration(random.IntN(400)) * time.Millisecond)
		eventually(t, "the clients work", func() bool { return t.Failed() || k.c.received.Load() > before+200 })
		l.ending.Store(true)
		s.cmd.Process.Kill()
		<-s.ended
		l.over()
		t.Logf("kill %d: %d publishes without a confirm", n+1, k.c.unconfirmed())
	}
	k.drain(t, dir)
	sent, sure := k.c.judge()
	report(t, k.c, sent, sure)
}

func declareKinds(t *testing.T, s *server) {
	t.Helper()
	q := queuesOf(t, s)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, args := range kindQueues {
		_, err := q.ch.QueueDeclare(name, true, false, false, false, args)
		must(err)
	}
	must(q.ch.ExchangeDeclare("later", "x-delayed-message", true, false, false, false, amqp.Table{"x-delayed-type": "fanout"}))
	must(q.ch.ExchangeDeclare("once", "x-message-deduplication", true, false, false, false, amqp.Table{"x-cache-size": 10_000_000}))
	must(q.ch.QueueBind("delayed", "", "later", false, nil))
	must(q.ch.QueueBind("once", "", "once", false, nil))
	// The others expire behind this one.
	must(q.ch.Confirm(false))
	first, err := q.ch.PublishWithDeferredConfirm("", "anywhere", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte("stays")})
	must(err)
	if !first.Wait() {
		t.Fatal("not confirmed")
	}
}

// start begins a life with all consumers.
func (k *kinds) start(t *testing.T, s *server) *life {
	t.Helper()
	k.c.nextLife()
	k.last, k.retry, k.conns = map[string]uint64{}, map[delivery]int64{}, nil
	l := &life{t: t, c: k.c, s: s}
	for _, queue := range []string{"delayed", "failed", "parked", "expired", "quorum", "fair", "keyed", "keyed", "priority"} {
		k.consume(l, queue, nil)
	}
	k.consume(l, "log", amqp.Table{"x-stream-consumer": "reader", "x-stream-offset": "first"})
	k.commit(l, "once")
	return l
}

func (k *kinds) channel(l *life) *amqp.Channel {
	l.t.Helper()
	conn, err := amqp.DialConfig(l.s.url("guest:guest", ""), amqp.Config{Dial: l.connect})
	l.must(err)
	k.conns = append(k.conns, conn)
	ch, err := conn.Channel()
	l.must(err)
	return ch
}

// publish publishes messages of one kind until the life ends.
func (k *kinds) publish(l *life, kind *kind) {
	ch, s := k.channel(l), &kind.stream
	l.must(ch.Confirm(false))
	type sent struct {
		seq     uint64
		confirm *amqp.DeferredConfirmation
	}
	var open []sent
	settle := func(n int) {
		for _, o := range open[:n] {
			if o.confirm.Wait() && s.settle(o.seq, o.seq+1, confirmed) > 0 && o.seq >= s.born {
				s.settled.Add(1)
			}
		}
		open = open[n:]
	}
	send := func(seq uint64) error {
		var p amqp.Publishing
		if kind.properties != nil {
			p = kind.properties(seq)
		}
		p.DeliveryMode, p.Body = amqp.Persistent, k.c.appendBody(nil, makeID(s.index, seq))
		key := s.name
		if s.exchange != "" {
			key = ""
		}
		confirm, err := ch.PublishWithDeferredConfirm(s.exchange, key, false, false, p)
		if err == nil {
			open = append(open, sent{seq, confirm})
			settle(max(0, len(open)-kindWindow))
		}
		return err
	}
	l.run("publish "+s.name, func() error {
		defer func() { settle(len(open)) }()
		for seq := uint64(0); kind.again && seq < s.born; seq++ {
			if s.stateOf(seq) == unanswered {
				if err := send(seq); err != nil {
					return err
				}
			}
		}
		for {
			seq := s.sent.Load()
			if kind.wait != nil {
				k.mu.Lock()
				k.due[delivery{s.final(seq)[0], makeID(s.index, seq)}] = time.Now().UnixMilli() + kind.wait(seq).Milliseconds()
				k.mu.Unlock()
			}
			s.sent.Add(1)
			err := send(seq)
			if err == nil && kind.again && seq%4 == 0 {
				err = send(seq)
			}
			if err != nil {
				return err
			}
			s.written.Store(seq + 1)
			if seq%kindBurst == 0 {
				<-time.After(kindPause)
			}
		}
	})
}

// receive judges a delivery.
func (k *kinds) receive(queue string, d amqp.Delivery) (id messageID, ok bool) {
	now := time.Now().UnixMilli()
	id, ok = k.c.receive(k.c.books[queue], d.Body, d.Redelivered)
	if !ok {
		return id, false
	}
	kind, at := k.list[id.stream()], delivery{queue, id}
	k.mu.Lock()
	defer k.mu.Unlock()
	if due := max(k.due[at], k.retry[at]); now < due-kindClock {
		k.c.problem("early", "%s/%d from %s, %d ms", kind.name, id.seq(), queue, due-now)
	}
	if kind.group == nil {
		return id, true
	}
	group := queue + " " + kind.group(id.seq())
	if id.seq()+1 < k.last[group] {
		k.c.problem("overtaken", "%s/%d came after %d", kind.name, id.seq(), k.last[group]-1)
	}
	k.last[group] = id.seq() + 1
	return id, true
}

// settling notes what a consumer is about to do with a delivery.
func (k *kinds) settling(queue string, id messageID, change func(*sighting)) {
	k.c.books[queue].settle(id, change)
	if queue == "quorum" {
		k.mu.Lock()
		defer k.mu.Unlock()
		k.retry[delivery{queue, id}] = time.Now().UnixMilli() + kindRetry.Milliseconds()
	}
}

// consume acknowledges what a queue hands out. Some messages of the quorum queue fail each time, and some of the keyed queue once.
func (k *kinds) consume(l *life, queue string, args amqp.Table) {
	ch := k.channel(l)
	l.must(ch.Qos(kindPrefetch, 0, false))
	deliveries, err := ch.Consume(queue, "", false, false, false, false, args)
	l.must(err)
	l.run("consume "+queue, func() error {
		for d := range deliveries {
			id, ok := k.receive(queue, d)
			if !ok {
				continue
			}
			var err error
			if queue == "quorum" && rejects(id.seq()) || queue == "keyed" && requeues(id.seq()) && !d.Redelivered {
				k.settling(queue, id, requeued)
				err = d.Reject(true)
			} else {
				k.settling(queue, id, acked)
				err = d.Ack(false)
			}
			if err != nil {
				return err
			}
		}
		return amqp.ErrClosed
	})
}

// commit takes messages in transactions, so that none may come back.
func (k *kinds) commit(l *life, queue string) {
	ch := k.channel(l)
	l.must(ch.Tx())
	l.run("commit "+queue, func() error {
		for {
			var ids []messageID
			var last uint64
			for last == 0 || len(ids) < moveBatch {
				d, ok, err := ch.Get(queue, false)
				if err != nil {
					return err
				}
				if !ok {
					break
				}
				last = d.DeliveryTag
				if id, ok := k.receive(queue, d); ok {
					ids = append(ids, id)
				}
			}
			if last == 0 {
				<-time.After(kindPause)
				continue
			}
			err := ch.Ack(last, true)
			if err == nil {
				err = ch.TxCommit()
			}
			if err != nil {
				return err
			}
			for _, id := range ids {
				k.c.books[queue].settle(id, txFinished)
			}
		}
	})
}

// drain empties all queues, and looks whether they stay empty over an orderly restart.
func (k *kinds) drain(t *testing.T, dir string) {
	t.Helper()
	s := serveData(t, dir, "--management", "127.0.0.1:0")
	l := k.start(t, s)
	k.c.awaitConfirmed()
	eventually(t, "queues empty", func() bool { return kindsLeft(t, s) == "" })
	l.ending.Store(true)
	for _, conn := range k.conns {
		conn.Close() // the broker has taken all acks when it answers
	}
	l.over()
	if left := kindsLeft(t, s); left != "" {
		t.Errorf("after the consumers have gone there are again: %s", left)
	}
	if code := s.terminate(); code != 0 {
		t.Errorf("status %d on SIGTERM", code)
	}
	s = serveData(t, dir, "--management", "127.0.0.1:0")
	if left := kindsLeft(t, s); left != "" {
		t.Errorf("after an orderly restart there are again: %s", left)
	}
	s.terminate()
}

// kindsLeft says which queues have another number of messages than they should in the end. It counts those that wait for a retry
// or in the delayed exchange, too.
func kindsLeft(t *testing.T, s *server) (left string) {
	t.Helper()
	_, body, err := s.ask("/api/queues?columns=name,messages")
	var list []struct {
		Name     string
		Messages int
	}
	if err == nil {
		err = json.Unmarshal([]byte(body), &list)
	}
	if err != nil || len(list) < len(kindQueues) {
		t.Fatalf("%v: %s", err, body)
	}
	for _, q := range list {
		if want := map[string]int{"anywhere": 1}[q.Name]; q.Name != "log" && q.Messages != want {
			left += fmt.Sprintf("%s: %d, want %d; ", q.Name, q.Messages, want)
		}
	}
	return left
}
