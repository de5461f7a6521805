package ledger

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// begin starts the broker, and makes a topology.
func (w *world) begin() {
	w.start()
	w.did(step{}, "start")
	for range 2 + w.IntN(2) {
		w.declareExchange()
	}
	for range 3 + w.IntN(3) {
		w.declareQueue()
	}
	for _, name := range sorted(w.now.queues) {
		if w.busy == "" || len(w.now.queues[name].Arguments) > len(w.now.queues[w.busy].Arguments) {
			w.busy = name
		}
	}
	for range 3 + w.IntN(5) {
		w.bind()
	}
}

// act does one thing, or nothing if there is nothing to do it to.
func (w *world) act() {
	actions := []struct {
		weight int
		do     func()
	}{
		{30, w.publish}, {10, w.get}, {3, w.consume}, {16, w.settle}, {2, w.closeReader}, {10, w.wait},
		{8, w.setPolicy}, {3, w.clearPolicy}, {4, w.declareQueue}, {2, w.declareExchange}, {4, w.bind}, {1, w.unbind},
		{1, w.remove}, {6, w.move}, {1, w.limitQueues}, {2, w.switchAlarm}, {2, w.restart}, {2, w.crash},
	}
	sum := 0
	for i := range actions {
		actions[i].weight *= w.favour[i]
		sum += actions[i].weight
	}
	at := w.IntN(sum)
	for _, a := range actions {
		if at -= a.weight; at < 0 {
			a.do()
			break
		}
	}
	w.dropStaleReaders()
}

// someQueue returns one of the queues that clients can use and that fit, or nil.
func (w *world) someQueue(fits func(*queue) bool) *queue {
	names := slices.DeleteFunc(sorted(w.now.queues), func(name string) bool {
		return strings.HasPrefix(name, delayPrefix) || !fits(w.now.queues[name])
	})
	if len(names) == 0 {
		return nil
	}
	if slices.Contains(names, w.busy) && w.oneIn(2) {
		return w.now.queues[w.busy]
	}
	return w.now.queues[pick(w.dice, names...)]
}

func anyQueue(*queue) bool   { return true }
func hasReady(q *queue) bool { return q.Type != "stream" && q.Ready > 0 }

func outcome(err error) string {
	if err != nil {
		return "refused: " + err.Error()
	}
	return ""
}

// declareAs declares something, as the user "limited" if the name is one of that user's. Then the broker has
// to refuse arguments that name what belongs to others.
func (w *world) declareAs(name string, args table, declare func(*amqp.Channel) error) (user string, err error) {
	own := regexp.MustCompile(limitedNames).MatchString
	if !own(name) || w.oneIn(3) {
		return "admin", declare(w.declaring())
	}
	conn := w.dial("limited")
	defer conn.Close()
	ch, err := conn.Channel()
	w.must(err)
	if err = declare(ch); err == nil {
		for _, arg := range sorted(args) {
			if w.generators[arg].names && !own(text(args, arg)) {
				w.fault("permission", "a user who may write only to %s has declared %s with %s=%q", limitedNames, name, arg, args[arg])
			}
		}
	}
	return "limited", err
}

func (w *world) declareQueue() {
	names := slices.DeleteFunc(queueNames(), func(name string) bool { return w.now.queues[name] != nil })
	if len(names) == 0 {
		return
	}
	name, kind := pick(w.dice, names...), w.weighted(queueKinds())
	args, durable := w.queueArguments(kind), kind != "classic" || !w.oneIn(6)
	autoDelete := kind == "classic" && w.oneIn(10)
	user, err := w.declareAs(name, args, func(ch *amqp.Channel) error {
		_, err := ch.QueueDeclare(name, durable, autoDelete, false, false, arguments(args))
		return err
	})
	w.did(step{}, "%s declares the queue %s durable=%t auto-delete=%t %v %s", user, name, durable, autoDelete, args, outcome(err))
}

func (w *world) declareExchange() {
	names := slices.DeleteFunc(exchangeNames(), func(name string) bool { return w.exchanges[name] != nil })
	if len(names) == 0 {
		return
	}
	name, kind := pick(w.dice, names...), pick(w.dice, exchange.Types()...).Type
	x := &exchangeModel{kind: kind, durable: !w.oneIn(8), args: w.exchangeArguments(kind)}
	user, err := w.declareAs(name, x.args, func(ch *amqp.Channel) error {
		return ch.ExchangeDeclare(name, string(kind), x.durable, false, false, false, arguments(x.args))
	})
	if err == nil {
		w.exchanges[name] = x
	}
	w.did(step{}, "%s declares the exchange %s %s durable=%t %v %s", user, name, kind, x.durable, x.args, outcome(err))
}

func (b binding) args() amqp.Table {
	if b.k == "" {
		return nil
	}
	return amqp.Table{"k": b.k}
}

func (b binding) String() string {
	return fmt.Sprintf("%s -> %s with the key %q %v", b.source, b.to, b.key, b.args())
}

func (w *world) bind() {
	sources, q := sorted(w.exchanges)[1:], w.someQueue(anyQueue)
	if len(sources) == 0 || q == nil {
		return
	}
	b := binding{source: pick(w.dice, sources...), to: q.Name, toExchange: w.oneIn(6), key: pick(w.dice, queueNames()[:3]...)}
	kind := exchangeKinds()[w.exchanges[b.source].routing()]
	if kind.keys != nil {
		b.key = pick(w.dice, kind.keys...)
	}
	if kind.routes == byHeaders {
		b.k = pick(w.dice, "", "a", "b")
	}
	if b.toExchange {
		b.to = pick(w.dice, sources...)
	}
	if slices.Contains(w.bindings, b) {
		return
	}
	var err error
	if b.toExchange {
		err = w.declaring().ExchangeBind(b.to, b.key, b.source, false, b.args())
	} else {
		err = w.declaring().QueueBind(b.to, b.key, b.source, false, b.args())
	}
	s := step{}
	if err == nil {
		w.bindings, s.bound = append(w.bindings, b), &b
	}
	w.did(s, "bind %s %s", b, outcome(err))
}

func (w *world) unbind() {
	if len(w.bindings) == 0 {
		return
	}
	i := w.IntN(len(w.bindings))
	b := w.bindings[i]
	if b.toExchange {
		w.must(w.declaring().ExchangeUnbind(b.to, b.key, b.source, false, b.args()))
	} else {
		w.must(w.declaring().QueueUnbind(b.to, b.key, b.source, b.args()))
	}
	w.bindings = slices.Delete(w.bindings, i, i+1)
	w.did(step{}, "unbind %s", b)
}

// remove purges or deletes a queue, or deletes an exchange.
func (w *world) remove() {
	q, x := w.someQueue(anyQueue), pick(w.dice, sorted(w.exchanges)...)
	switch {
	case x != "" && w.oneIn(3):
		w.must(w.declaring().ExchangeDelete(x, false, false))
		w.did(step{deleted: x}, "delete the exchange %s", x)
	case q == nil:
	case q.Type != "stream" && w.oneIn(2):
		_, err := w.declaring().QueuePurge(q.Name, false)
		w.must(err)
		w.did(step{emptied: q.Name}, "purge %s", q.Name)
	default:
		_, err := w.declaring().QueueDelete(q.Name, false, false, false)
		w.must(err)
		w.did(step{emptied: q.Name}, "delete the queue %s", q.Name)
	}
}

// publish sends some messages at once. During an alarm they wait, and have to fit into the connection's buffer.
func (w *world) publish() {
	if len(w.pending) > 0 || w.alarm && (w.publisher == nil || w.publisher.ch.IsClosed()) {
		return
	}
	to, key, mandatory := pick(w.dice, sorted(w.exchanges)...), pick(w.dice, queueNames()[:3]...), w.oneIn(4)
	if q := w.someQueue(anyQueue); q != nil && (to == "" || w.oneIn(3)) {
		to, key = "", q.Name
	}
	bytes := pick(w.dice, smallBody, smallBody, 2*smallBody, 10*smallBody)
	if !w.alarm && w.oneIn(w.largeOneIn) {
		bytes = pick(w.dice, largeBody, largeBody, blobBody)
	}
	var messages []*message
	var list []string
	for range pick(w.dice, 1, 1, 2, 3, 6) {
		m := w.newMessage(key, bytes)
		messages, list = append(messages, m), append(list, m.describe())
	}
	if !w.alarm && w.oneIn(8) {
		err := w.commit(messages, to)
		w.did(step{}, "commit a transaction to %q with the key %s: %s %s", to, key, strings.Join(list, " "), outcome(err))
		return
	}
	for _, m := range messages {
		w.send(m, to, mandatory)
	}
	w.did(step{}, "publish to %q with the key %s mandatory=%t: %s", to, key, mandatory, strings.Join(list, " "))
}

func (w *world) newMessage(key string, bytes int) *message {
	m := &message{n: len(w.messages), bytes: bytes, persistent: !w.oneIn(5), ttl: -1, headers: map[string]string{}, firstKeys: []string{key}}
	w.messages = append(w.messages, m)
	for _, header := range [][]string{{"k", "a", "a", "a", "b", ""}, {"t", "a", "", "", ""}, {dedupHeader, "v", "w", "", "", ""}} {
		if value := pick(w.dice, header[1:]...); value != "" {
			m.headers[header[0]] = value
		}
	}
	if w.oneIn(5) {
		m.priority = pick[uint8](w.dice, 1, 5, 9)
	}
	if w.oneIn(6) {
		m.ttl = pick[int64](w.dice, 0, 500, 500, 3000)
	}
	if w.oneIn(4) {
		m.delay = pick[int64](w.dice, 300, 2500, 15_000)
	}
	if w.oneIn(15) {
		m.firstKeys = append(m.firstKeys, pick(w.dice, queueNames()...))
	}
	return m
}

func (w *world) get() {
	if q := w.someQueue(hasReady); q != nil {
		w.getFrom(q.Name)
	}
}

func (w *world) getFrom(queue string) {
	i := slices.IndexFunc(w.readers, func(r *reader) bool { return r.queue == queue && !r.consumes })
	if i < 0 {
		i = len(w.readers)
		w.newReader(queue)
	}
	r, s := w.readers[i], step{}
	d, ok, err := r.ch.Get(queue, false)
	if ok {
		r.receive(d)
		s.used = queue
	}
	w.did(s, "get from %s %s", queue, outcome(err))
}

func (w *world) consume() {
	if q := w.someQueue(func(q *queue) bool { return q.Type != "stream" && q.Consumers < 2 }); q != nil {
		prefetch := pick(w.dice, 1, 1, 2, 4)
		w.must(w.newReader(q.Name).consume(prefetch, nil))
		w.did(step{}, "consume from %s with a prefetch of %d", q.Name, prefetch)
	}
}

// settle ends one delivery.
func (w *world) settle() {
	busy := slices.DeleteFunc(slices.Clone(w.readers), func(r *reader) bool { return len(r.unacked) == 0 })
	if len(busy) == 0 {
		w.get()
		return
	}
	r := pick(w.dice, busy...)
	i := w.IntN(len(r.unacked))
	d, s := r.unacked[i], step{}
	r.unacked = slices.Delete(r.unacked, i, i+1)
	how := pick(w.dice, "ack", "ack", "reject", "reject", "reject", "reject and requeue", "reject and requeue", "nack and requeue")
	switch how {
	case "ack":
		s.acked = []delivery{d}
		w.must(r.ch.Ack(d.tag, false))
	case "reject":
		s.rejected = []delivery{d}
		w.must(r.ch.Reject(d.tag, false))
	case "reject and requeue":
		w.must(r.ch.Reject(d.tag, true))
	default:
		w.must(r.ch.Nack(d.tag, false, true))
	}
	w.did(s, "%s %s of %s", how, d.message, d.queue)
}

func (w *world) closeReader() {
	if len(w.readers) > 0 {
		w.close(pick(w.dice, w.readers...))
	}
}

func (w *world) close(r *reader) {
	r.ch.Close() // the broker may have closed it already
	w.readers = slices.DeleteFunc(w.readers, func(o *reader) bool { return o == r })
	w.did(step{closed: []*reader{r}}, "close a channel of %s", r.queue)
}

// dropStaleReaders closes the channels whose deliveries may no longer be theirs, because the queue has gone or their time is up.
func (w *world) dropStaleReaders() {
	for {
		i := slices.IndexFunc(w.readers, func(r *reader) bool {
			q := w.now.queues[r.queue]
			return q == nil || q.past != r.of || r.ch.IsClosed() || q.had["x-consumer-timeout"] && len(r.unacked) > 0 && r.unacked[0].at.Before(w.now.at)
		})
		if i < 0 {
			return
		}
		w.close(w.readers[i])
	}
}

func (w *world) wait() {
	w.waitFor(pick(w.dice, 350*time.Millisecond, 700*time.Millisecond, 1300*time.Millisecond, 3100*time.Millisecond, 9*time.Second))
}

func (w *world) waitFor(d time.Duration) {
	pass(d)
	w.did(step{}, "wait for %v", d)
}

func (w *world) setPolicy() {
	kind, pattern := w.weighted(queueKinds()), pick(w.dice, ".*", ".*", "^q", "^q[01]", "^q[23]")
	if q := w.someQueue(func(q *queue) bool { return q.Messages > 0 }); q != nil && w.oneIn(2) {
		kind, pattern = q.Type, pick(w.dice, ".*", "^"+q.Name+"$")
	}
	name, path, applyTo := pick(w.dice, "p0", "p1", "p2"), "policies/", pick(w.dice, "queues", "queues", "all")
	switch w.IntN(6) {
	case 0:
		name, path, applyTo = "operator", "operator-policies/", "queues"
	case 1:
		kind, pattern, applyTo = "exchange", pick(w.dice, "", "^x", "^x0"), "exchanges"
	}
	definition := w.definition(kind, name == "operator")
	policy := table{"pattern": pattern, "apply-to": applyTo, "priority": w.IntN(3), "definition": definition}
	refusal := w.request("PUT", path+vhost+"/"+name, policy, nil)
	if refusal == "" {
		w.policies[name] = policyModel{pattern, definition}
	}
	w.did(step{policy: true}, "set the policy %s %v %s", name, policy, refusal)
}

func (w *world) clearPolicy() {
	if len(w.policies) == 0 {
		return
	}
	name, path := pick(w.dice, sorted(w.policies)...), "policies/"
	if name == "operator" {
		path = "operator-policies/"
	}
	w.api("DELETE", path+vhost+"/"+name, nil, nil)
	delete(w.policies, name)
	w.did(step{policy: true}, "clear the policy %s", name)
}

func (w *world) move() {
	j := &job{action: pick(w.dice, "move", "redrive", "redrive")}
	q := w.someQueue(func(q *queue) bool {
		return hasReady(q) && (j.action == "move" || slices.ContainsFunc(q.entries, func(e *entry) bool { return e.diedIn != "" }))
	})
	if q == nil || w.job != nil {
		return
	}
	if j.source, j.hasTarget = q.Name, j.action == "move" || w.oneIn(3); j.hasTarget {
		j.exchange, j.key = pick(w.dice, sorted(w.exchanges)...), pick(w.dice, queueNames()...)
	}
	w.startJob(j)
}

func (w *world) limitQueues() {
	if w.maxQueues > 0 {
		w.maxQueues = 0
		w.api("DELETE", "vhost-limits/"+vhost+"/max-queues", nil, nil)
	} else {
		w.maxQueues = max(len(w.now.queues), 1)
		w.api("PUT", "vhost-limits/"+vhost+"/max-queues", table{"value": w.maxQueues}, nil)
	}
	w.did(step{}, "set max-queues to %s", cmp.Or(strings.TrimPrefix(fmt.Sprint(w.maxQueues), "0"), "no limit"))
}

func (w *world) switchAlarm() {
	limits := table{"memory_limit": 1 << 30, "disk_free_limit": 50_000_000}
	if w.alarm = !w.alarm; w.alarm {
		limits = pick(w.dice, table{"memory_limit": 0}, table{"disk_free_limit": int64(1) << 52})
	}
	w.api("PUT", "warren/runtime", limits, nil)
	w.did(step{}, "alarm=%t %v", w.alarm, limits)
	for i := 0; i < 4 && w.alarm; i++ { // an alarm is short, or the history would have few publishes
		w.act()
	}
	if w.alarm {
		w.switchAlarm()
	}
}

func (w *world) restart() {
	s, what := step{restart: true, closed: w.readers}, "restart"
	w.stop()
	if w.oldFormat && w.oneIn(2) {
		_, _, err := seglog.Upgrade(w.disk, dataDir)
		w.must(err)
		w.oldFormat, what = false, "stop, upgrade the format, and start"
	}
	w.disk = w.disk.CrashClone(vfs.KeepNone, nil) // what has been shut down needs no luck
	w.start()
	w.did(s, "%s", what)
}

func (w *world) crash() {
	for time.Since(w.queueExpired) < syncedAfter {
		w.waitFor(syncedAfter) // or the queue could come back, with bindings that the test has forgotten
	}
	s, mode := step{restart: true, crash: true, closed: w.readers}, pick(w.dice, vfs.CrashModes()...)
	image := w.disk.CrashClone(mode, rand.New(rand.NewPCG(w.Uint64(), 0)))
	w.broker.Faults().Crash()
	w.disk, w.broker = image, nil
	w.start()
	w.did(s, "crash; of what is not synced the disk keeps: %s", mode)
}
