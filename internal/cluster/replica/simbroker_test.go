package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/cluster/mirror"
	"github.com/warrenmq/warren/internal/cluster/tree"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/store"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// broker is the engine of a node that leads, with a client. It runs as a coroutine: whenever it waits for
// the cluster, it lets the world go on. So all that happens has one order, which follows from the seed.
type broker struct {
	n            *node
	term, writer uint64
	files        *mirror.FS
	next         func() (struct{}, bool)
	pause        func()
	over         bool // the node does not lead any more
	err          error

	e       *engine.Engine
	s       *engine.Session
	confirm publisher // a channel with publisher confirms
	tx      publisher // a transactional one
	sources map[string]*queues.Source
	got     []delivery // not acknowledged
	pending []*group   // of acks that are perhaps not durable
}

// publisher is one channel, as the engine sees it.
type publisher struct {
	*engine.Publisher
	b    *broker
	sent []*group // by publish number, from 1
	done int      // how many of them are confirmed
}

type delivery struct {
	out queues.Out
	copied
}

const brokerDir = "/node"

// engineConfig is for an engine without goroutines.
func engineConfig(files vfs.FS) engine.Config {
	return engine.Config{
		Configured: func(engine.LastConfigured) []catalog.Entry {
			return []catalog.Entry{catalog.VHost{}.Entry("/"), catalog.User{Hashing: catalog.SHA256, AllVHosts: true}.Entry("guest")}
		},
		Clock: stillClock{},
		Disk:  &engine.DiskConfig{FS: files, Dir: brokerDir, FileBytes: 128 << 10, HandJanitor: true, Inline: true},
	}
}

// stillClock is a clock that stands still. No message of the simulation expires.
type stillClock struct{}

func (stillClock) Now() time.Time                              { return time.Unix(1_000_000, 0) }
func (stillClock) AfterFunc(time.Duration, func()) func() bool { return func() bool { return true } }

// serve lets the broker of a leading node go on, and proposes what it has written.
func (n *node) serve() error {
	term, leads := n.r.Leads()
	if n.broker != nil && (!leads || n.broker.term != term) {
		if err := n.endBroker(); err != nil {
			return err
		}
	}
	if !leads {
		return nil
	}
	if n.broker == nil {
		n.broker = newBroker(n, term)
	}
	b := n.broker
	if _, more := b.next(); !more {
		n.broker = nil
		if n.struck() > 0 { // the broker was the first to notice
			return n.failed(syscall.EIO)
		}
		return b.err
	}
	for ops := b.files.Take(); ops != nil; ops = b.files.Take() {
		if err := n.r.Propose(term, b.writer, ops); errors.Is(err, ErrNotLeader) {
			return errors.Join(n.endBroker(), n.work(nil))
		} else if err != nil {
			return n.work(err)
		}
	}
	return n.work(nil)
}

func newBroker(n *node, term uint64) *broker {
	b := &broker{n: n, term: term, writer: n.w.rng.Uint64() | 1, sources: map[string]*queues.Source{}}
	b.next, _ = iter.Pull(func(yield func(struct{}) bool) {
		b.pause = func() { yield(struct{}{}) }
		if err := b.run(); err != nil && !b.over {
			b.err = fmt.Errorf("the broker of node %s in term %d: %w", n.name, term, err)
		}
	})
	b.files = mirror.New(mirror.Config{Files: n.r.Files(), Root: brokerDir, Local: vfs.NewMem(), LocalDir: "/scratch", HeadBytes: HeadBytes,
		Wake: func() {}, Wait: func() { b.pause() }})
	return b
}

// endBroker ends the broker of a node that leads no more. Its client may still learn that something was
// done.
func (n *node) endBroker() error {
	b := n.broker
	if n.broker = nil; b == nil {
		return nil
	}
	b.over = true
	b.files.Fail(ErrNotLeader)
	for more := true; more; {
		_, more = b.next()
	}
	return b.err
}

// run is the life of the broker.
func (b *broker) run() (err error) {
	if err := b.files.Begin(); err != nil {
		return err
	}
	if b.e, err = engine.New(engineConfig(b.files)); err != nil {
		return err
	}
	defer b.e.Abandon()
	found, err := look(b.e)
	if err == nil {
		err = b.n.w.ledger.restart(found, b.n.r.Applied(), b.term)
	}
	if err == nil {
		err = b.open()
	}
	b.n.w.counts.brokers++
	for err == nil && !b.over {
		if err = b.act(); err == nil {
			err = b.e.Err()
		}
		b.pause()
	}
	return err
}

var queueNames = []string{"classic", "other", "quorum"}

// open connects the client.
func (b *broker) open() error {
	s, aerr := b.e.NewSession("/", rights.User{Name: "guest"})
	if aerr != nil {
		return aerr
	}
	b.s = s
	s.Enter(client{})
	if err := s.DeclareExchange(topology.DeclareExchange{Name: "all", Type: "fanout", Durable: true}); err != nil {
		return err
	}
	for _, name := range queueNames {
		r := topology.DeclareQueue{Name: name, Durable: true}
		if name == "quorum" {
			r.Args = amqp.Table{{Key: "x-queue-type", Value: "quorum"}}
		}
		if _, err := s.DeclareQueue(r); err != nil {
			return err
		}
		if err := s.Bind(topology.Binding{Source: "all", Kind: exchange.Queue, Dest: name}); err != nil {
			return err
		}
	}
	b.confirm.b, b.tx.b = b, b
	b.confirm.Publisher, b.tx.Publisher = s.NewPublisher(&b.confirm, 1), s.NewPublisher(&b.tx, 2)
	if err := b.confirm.SelectConfirm(); err != nil {
		return err
	}
	if err := b.tx.SelectTx(); err != nil {
		return err
	}
	return nil
}

// act lets the client do one thing.
func (b *broker) act() error {
	rng := b.n.w.rng
	switch x := rng.IntN(20); {
	case x < 7:
		for range 1 + rng.IntN(4) {
			if err := b.confirm.publish(b.group()); err != nil {
				return err
			}
		}
		b.s.Flush()
	case x < 11:
		return b.get()
	case x < 13:
		for range rng.IntN(4) {
			if g := b.group(); b.take(g, b.s.Ack) {
				b.pending = append(b.pending, g)
			}
		}
		b.s.Flush()
	case x < 15:
		return b.commit()
	case x == 15:
		return engine.Probe{Engine: b.e}.Janitor().Checkpoint(func() bool { return b.over })
	case x == 16:
		engine.Probe{Engine: b.e}.Janitor().Round()
	default:
		if err := b.e.Sync(); err != nil {
			return err
		}
		for _, g := range b.pending {
			if err := b.done(g); err != nil {
				return err
			}
		}
		b.pending = nil
	}
	return nil
}

func (b *broker) group() *group { return b.n.w.ledger.begin(b.n.r.Applied(), b.term) }

func (b *broker) done(g *group) error { return b.n.w.ledger.done(g, b.n.r.Applied()) }

// publish publishes a message to one queue or all.
func (p *publisher) publish(g *group) error {
	w := p.b.n.w
	key, to := queueNames[w.rng.IntN(len(queueNames))], ""
	targets := []string{key}
	if w.rng.IntN(4) == 0 {
		targets, to = queueNames, "all"
	}
	id := w.ledger.add(g, targets)
	props := amqp.Properties{Flags: amqp.FlagDeliveryMode, DeliveryMode: 2}
	rec := message.Build(nil, to, key, props.AppendTo(nil), body(id), 131072)
	view, err := amqp.ScanProps(rec.Props())
	if err != nil {
		return err
	}
	p.sent = append(p.sent, g)
	w.counts.published++
	if err := p.Publish(rec, &view, false); err != nil {
		return err
	}
	return nil
}

// body returns the body of a message, whose length and bytes follow from its id.
func body(id uint64) []byte {
	b := make([]byte, 8+id*id%700)
	for i := range b {
		b[i] = byte(id) + byte(i)
	}
	binary.BigEndian.PutUint64(b, id)
	return b
}

// get polls a queue.
func (b *broker) get() error {
	name := queueNames[b.n.w.rng.IntN(len(queueNames))]
	q, err := b.s.FindQueue(name)
	if err != nil {
		return err
	}
	if b.sources[name] == nil {
		b.sources[name] = &queues.Source{Queue: q}
	}
	w := &b.s.Worker
	w.Begin()
	defer w.Finish()
	for range 1 + b.n.w.rng.IntN(4) {
		if ok, err := q.Get(w, false, b); err != nil {
			return err
		} else if !ok {
			break
		}
	}
	return nil
}

// Got implements queues.Polled.
func (b *broker) Got(w *queues.Worker, q *queues.Queue, d *queue.Delivery, rec message.Record, _ int) {
	id := binary.BigEndian.Uint64(rec.AppendBody(nil))
	w.SentPolled(q, d)
	b.got = append(b.got, delivery{queues.Out{From: b.sources[q.Name()], Seq: d.Seq}, copied{q.Name(), id}})
}

// take acknowledges one of the deliveries, if there are any.
func (b *broker) take(g *group, ack func([]queues.Out)) bool {
	if len(b.got) == 0 {
		return false
	}
	i := b.n.w.rng.IntN(len(b.got))
	d := b.got[i]
	b.got = slices.Delete(b.got, i, i+1)
	b.n.w.ledger.take(g, d.copied)
	b.n.w.counts.acked++
	ack([]queues.Out{d.out})
	return true
}

// commit publishes and acknowledges some messages in a transaction.
func (b *broker) commit() error {
	g := b.group()
	for range 1 + b.n.w.rng.IntN(3) {
		if err := b.tx.publish(g); err != nil {
			return err
		}
	}
	for range b.n.w.rng.IntN(3) {
		b.take(g, func(list []queues.Out) { _ = b.tx.SettleInTx(list, queues.Ack) }) // fails only if it is too large
	}
	var err error
	if aerr := b.tx.CommitTx(func([]queues.Out) {}, func() { err = b.done(g) }); aerr != nil {
		return aerr
	}
	b.n.w.counts.committed++
	return err
}

// client is the connection, to which the engine has little to say.
type client struct{ engine.Connection }

func (client) Waits() (goOn func())    { return func() {} }
func (client) Credited(*queues.Worker) {}
func (client) Client() status.Client   { return status.Client{} }

// The publisher's methods for the engine.
func (p *publisher) Returned(uint64, status.Result, queues.Message) {}
func (p *publisher) Reply(queues.Message)                           {}
func (p *publisher) Confirmed(list []engine.Outcome) (open bool) {
	for _, o := range list {
		if o.Result == status.Refused {
			p.b.fail(errors.New("a message was refused"))
		}
		for ; p.done < int(o.Last); p.done++ {
			p.b.fail(p.b.done(p.sent[p.done]))
		}
	}
	return true
}

// fail is for errors in calls that cannot return one.
func (b *broker) fail(err error) { b.n.w.ledger.err = errors.Join(b.n.w.ledger.err, err) }

// look returns the messages in an engine's queues.
func look(e *engine.Engine) (map[string][]uint64, error) {
	found := map[string][]uint64{}
	probe := engine.Probe{Engine: e}
	for _, q := range probe.Queues() {
		var all []queue.Held
		q.Locked(func(m *queue.Machine) {
			for c := (queue.Cursor{}); m.Walk(&c, func(h queue.Held) { all = append(all, h) }); {
			}
		})
		slices.SortFunc(all, func(a, b queue.Held) int { return int(a.Seq) - int(b.Seq) })
		found[q.Name()] = nil
		for _, h := range all {
			ref := store.Ref(h.Entry.Ref)
			if err := probe.Janitor().Disk().Load(ref); err != nil {
				return nil, fmt.Errorf("queue %s: message %d: %w", q.Name(), h.Seq, err)
			}
			rec, ok := probe.Record(ref)
			if !ok {
				return nil, fmt.Errorf("queue %s: message %d cannot be read", q.Name(), h.Seq)
			}
			got := rec.AppendBody(nil)
			if len(got) < 8 || !slices.Equal(got, body(binary.BigEndian.Uint64(got))) {
				return nil, fmt.Errorf("queue %s: message %d has another body", q.Name(), h.Seq)
			}
			found[q.Name()] = append(found[q.Name()], binary.BigEndian.Uint64(got))
		}
	}
	return found, nil
}

// replay starts another engine with the files that a node has now, and compares its messages with what clients
// know. The node could begin to lead with these files at any time.
func (n *node) replay() error {
	at := n.r.Applied()
	if at < n.whole || at < n.w.ledger.since {
		return nil // it is behind its own files, or does not know the present broker yet
	}
	mem, files := vfs.NewMem(), n.r.Files()
	for _, name := range files.State().Names {
		rel, ok := strings.CutPrefix(name.Path, tree.BrokerDir)
		if !ok {
			continue
		}
		if err := mem.MkdirAll(path.Dir(brokerDir + rel)); err != nil {
			return err
		}
		if name.File == 0 {
			if err := mem.MkdirAll(brokerDir + rel); err != nil {
				return err
			}
			continue
		}
		b, err := contents(files, name)
		if err != nil {
			return n.failed(err)
		}
		f, err := mem.Create(brokerDir + rel)
		if err == nil {
			_, err = f.WriteAt(b, 0)
			err = errors.Join(err, f.Sync(), f.Close())
		}
		if err != nil {
			return err
		}
	}
	e, err := engine.New(engineConfig(mem))
	if err != nil {
		return fmt.Errorf("node %s at entry %d: %w", n.name, at, err)
	}
	defer e.Abandon()
	found, err := look(e)
	if err == nil {
		err = n.w.ledger.check(found, at)
	}
	if err != nil {
		return fmt.Errorf("node %s at entry %d: %w", n.name, at, err)
	}
	n.w.counts.looks++
	return nil
}
