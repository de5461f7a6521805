package engine

import (
	"math/rand/v2"
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/session"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
)

// batch is what a connection's reader has gathered and not yet applied: publishes grouped by route,
// and settled deliveries grouped by their source.
type batch struct {
	number   uint64 // of the current batch; a route's slot is valid only if the route's batch is this one
	routes   []routeBatch
	settling []*queues.Source
	confirms []*Publisher // channels with publishes to confirm
	delayed  seglog.LSN   // position after what enqueueLater and enqueueOnce have logged; 0 if nothing
}

// routeBatch is the publishes of one batch that go to the same queues.
type routeBatch struct {
	queues    []*queues.Queue
	publishes []queues.Publish
	bytes     int // size of the records
}

// route is a cached routing result of one connection.
type route struct {
	epoch   uint64
	queues  []*queues.Queue // ascending id
	keepAll bool            // one of the queues keeps transient messages, too
	dedups  bool            // one of the queues removes duplicates
	headers bool            // the result depends on the message's headers
	delays  bool            // it does not apply to messages that ask for a delay
	// volatile: the result cannot be reused, because each message is routed by itself.
	volatile bool
	err      *amqp.Error
	// topic: the exchange is a topic exchange. denied is the reason why the user may not publish to
	// it with these keys.
	topic   bool
	traced  bool // the firehose copies the messages
	denied  *amqp.Error
	replies []*replyTarget
	// delayed are queues in which the message waits for delayMillis before it is routed.
	delayed     []*queues.Queue
	delayMillis int64
	waiting     *route               // for messages that wait in the exchange itself; nil if none can
	dedup       []queues.Filter      // exchanges on the way that remove duplicates
	apart       bool                 // there is something in delayed or dedup
	remember    []*topology.Exchange // exchanges on the way that remember the message
	counts      *exchangeCounts      // of the exchange; nil if it was not looked up
	batch       uint64               // the batch that slot belongs to
	slot        int                  // index in batch.routes
}

// maxRoutes and maxRoutedQueues bound a connection's route cache: the number of its routes, and the
// number of queues in all of them. When either is reached, the cache starts anew.
const (
	maxRoutes       = 4096
	maxRoutedQueues = 1 << 16
)

// Publish takes one message. The next Flush applies it, and has to come before rec's memory is
// reused. In a transaction, the commit applies a copy. props must be the properties of rec, already scanned.
//
// If BeginUpload has taken the body, rec does not contain it.
func (p *Publisher) Publish(rec message.Record, props *amqp.PropsView, mandatory bool) *amqp.Error {
	p.c.counters.publish(p, rec.BodyBytes())
	err := p.publish(rec, props, mandatory)
	if p.upload != nil {
		p.endUpload()
	}
	return err
}

// publish is the way of every message: it is routed and checked, its body is completed, and the firehose gets a copy. Only the
// last step differs: the message waits for a commit, goes into its queues at once, or joins the batch. So a transaction
// reports the errors of a publish at once, as in RabbitMQ.
func (p *Publisher) publish(rec message.Record, props *amqp.PropsView, mandatory bool) *amqp.Error {
	c := p.c
	r := c.cachedRoute(rec)
	if r.err != nil {
		return r.err
	}
	it := queues.Publish{Rec: rec, From: p, TTLMillis: -1, BodyBytes: uint32(rec.BodyBytes()), Mandatory: mandatory}
	if props.DeliveryMode() == 2 {
		it.Flags = queue.Persistent
	}
	r, err := p.check(&it, r, props)
	if err == nil && len(r.remember) > 0 {
		r, err = p.remember(&it, r)
	}
	if err != nil {
		return err
	}
	if r.dedups && len(c.batch.settling) > 0 {
		c.flush(true) // what the client has acknowledged before is no longer in the queue
	}
	var values []queues.Sighting // by which exchanges on the way may know the message
	var later []*queues.Queue
	if r.apart {
		if values, err = p.dedupValues(&it, r); err != nil {
			return err
		}
		if len(values) == 0 { // else the route is not final yet
			r, later = p.delay(&it, r)
		}
	}
	if p.upload != nil {
		kept := len(r.queues)+len(later)+len(values) > 0 || r.traced
		if kept || mandatory || it.Move != nil || len(r.replies) > 0 {
			if err := p.finishUpload(&it, kept); err != nil {
				return p.refuseUpload(err)
			}
		}
	}
	if r.keepAll {
		it.Keep()
	}
	if r.traced {
		p.trace(&it, r)
	}
	switch {
	case p.tx != nil:
		return p.tx.add(&it, r, later)
	case len(values) > 0:
		p.enqueueOnce(&it, r, values)
	default:
		p.gather(&it, r, later)
	}
	return nil
}

// gather adds a publish to the batch. later are the queues in which copies of it wait; see delay.
func (p *Publisher) gather(it *queues.Publish, r *route, later []*queues.Queue) {
	c := p.c
	c.follow(it, r)
	if len(later) > 0 {
		c.enqueueLater(later, it, r.delayMillis)
	}
	if len(r.queues) == 0 {
		it.Seq = p.number()
		p.answer(it)
		return
	}
	g := c.place(r) // before the message gets its number: place may flush, and those confirms must not include it
	it.Seq = p.number()
	if it.Blob != nil {
		it.Blob.Retain() // released by Answer, once the message is in its queues
	}
	g.publishes = append(g.publishes, *it)
	g.bytes += len(it.Rec)
}

// follow counts a publish that takes effect, and does the part of its route that needs no queue.
func (c *Session) follow(it *queues.Publish, r *route) {
	c.counters.through(r.counts, len(r.queues))
	c.counters.routed += uint64(len(r.queues) + len(r.replies))
	if len(r.replies) > 0 {
		sendReplies(r.replies, it)
	}
}

// number gives a publish the number that the end of the current batch confirms, 0 if the publisher does not confirm.
func (p *Publisher) number() uint64 {
	if !p.confirming.Load() {
		return 0
	}
	if !p.inBatch {
		p.inBatch = true
		p.c.batch.confirms = append(p.c.batch.confirms, p)
	}
	return p.confirms.Next()
}

// answer ends a publish that is in no batch.
func (p *Publisher) answer(it *queues.Publish) {
	if it.Result() != status.Accepted {
		p.Missed(it)
	}
}

// Unrouted reports whether the record's exchange and key lead nowhere, if its headers are left aside.
func (c *Session) Unrouted(rec message.Record) bool {
	r := c.cachedRoute(rec)
	return r.err == nil && len(r.queues)+len(r.replies) == 0
}

// cachedRoute returns the routing result for the record's exchange and key, regardless of its
// headers.
func (c *Session) cachedRoute(rec message.Record) *route {
	key := rec.Route()
	r := c.routes[string(key)]
	if r != nil && r.epoch == c.vh.epoch.Load() {
		return r
	}
	if len(c.routes) >= maxRoutes || c.routedQueues >= maxRoutedQueues {
		c.flushPublishes(true)
		clear(c.routes)
		c.routedQueues = 0
	}
	r = c.route(&c.Worker, string(rec.Exchange()), topology.Message{Keys: []string{string(rec.Key())}}, true)
	c.permit(r, string(rec.Exchange()), string(rec.Key()))
	if r.waiting != nil {
		r.waiting.denied = r.denied
	}
	if c.elsewhere && (r.err != nil || r.denied != nil) {
		return r // not cached, because nobody would tell when the answer changes
	}
	c.routes[string(key)] = r
	c.routedQueues += len(r.queues) // the queues of a replaced route are counted twice
	return r
}

// resolve routes one message under the topology's lock. It does not pass the exchanges in stop.
func (c *Session) resolve(w *queues.Worker, exchange string, keys []string, props amqp.PropsView, stop ...*topology.Exchange) *route {
	headers, _ := props.Headers()
	delay, err := c.e.rt.DelayOf(headers)
	m := topology.Message{Keys: keys, Headers: headers, Props: props, Random: rand.Uint64(), Delay: delay > 0 || err != nil, Stop: stop}
	r := c.routeOrWait(w, exchange, m)
	if r.delayMillis = delay; len(r.delayed) > 0 && err != nil {
		r.err = err
	}
	return r
}

// routeOrWait is route for a message that may be the first to wait in an exchange.
func (c *Session) routeOrWait(w *queues.Worker, exchange string, m topology.Message) *route {
	w.Route.NoDelayQueue = w.Route.NoDelayQueue[:0]
	r := c.route(w, exchange, m, false)
	if len(w.Route.NoDelayQueue) > 0 {
		if err := c.vh.addDelayQueues(w.Route.NoDelayQueue); err != nil {
			r.err = err
			return r
		}
		r = c.route(w, exchange, m, false)
	}
	return r
}

// route routes one message. With forCache, the result is for all messages that have its key and no
// headers.
func (c *Session) route(w *queues.Worker, exchange string, m topology.Message, forCache bool) *route {
	vh := c.vh
	replies, keys := c.e.replies.targets(exchange, m.Keys)
	m.Keys = keys
	vh.mu.RLock()
	defer vh.mu.RUnlock()
	r := &route{epoch: vh.top.Epoch(), replies: replies, traced: vh.Traced()}
	if len(keys) == 0 {
		return r
	}
	var x *topology.Exchange
	if x, r.err = vh.top.CheckPublish(exchange); r.err != nil {
		return r
	}
	r.topic, r.counts = isTopic(x), vh.countsOf(x)
	var defs []*topology.Queue
	if forCache {
		defs, r.err = vh.top.RouteForCache(exchange, m.Keys[0], &w.Route)
	} else {
		defs, r.err = vh.top.Route(exchange, m, &w.Route)
	}
	r.headers, r.delays, r.volatile = w.Route.UsedHeaders, w.Route.Delays, w.Route.Volatile
	for _, d := range defs {
		r.queues = append(r.queues, d.Runtime.(*queues.Queue))
	}
	if forCache && x.Delays() && x.Dedup() == nil && len(replies) == 0 {
		if q := vh.top.Queue(x.DelaysIn()); q != nil {
			r.waiting = &route{epoch: r.epoch, queues: []*queues.Queue{q.Runtime.(*queues.Queue)}, keepAll: true, traced: r.traced, counts: r.counts}
		}
	}
	if !forCache {
		for _, d := range w.Route.Delayed {
			r.delayed = append(r.delayed, d.Runtime.(*queues.Queue))
		}
		r.dedup = vh.duplicates.Filters(w.Route.Dedup)
		r.apart = len(r.delayed)+len(r.dedup) > 0
	}
	r.remember = slices.Clone(w.Route.Remember) // nil if there are none
	queues.Sort(r.queues)
	r.keepAll, r.dedups = queues.AnyKeepsAll(r.queues), queues.AnyDeduplicates(r.queues)
	return r
}

// check handles the properties that change what happens to a message, and reports errors in them in
// RabbitMQ's order. It may return another route, which is the one for the message's headers.
func (p *Publisher) check(it *queues.Publish, r *route, props *amqp.PropsView) (*route, *amqp.Error) {
	if props.Flags()&^(amqp.FlagDeliveryMode|amqp.FlagContentType) == 0 && !r.headers && !r.volatile && r.denied == nil {
		return r, nil // no property that matters here
	}
	if to, ok := props.ReplyTo(); ok && string(to) == DirectReplyTo {
		if err := p.rewriteReplyTo(it); err != nil {
			return nil, err
		}
	}
	if text, ok := props.Expiration(); ok {
		ttl, err := message.ParseExpiration(text)
		if err != nil {
			return nil, err
		}
		it.TTLMillis = ttl
	}
	it.Priority, it.HasPriority = props.Priority()
	r, err := p.routeByHeaders(it, r, props)
	if err == nil {
		err = r.denied
	}
	if err != nil {
		return nil, err
	}
	if user, ok := props.UserID(); ok && string(user) != p.c.user && (it.Move == nil || !p.c.MayKeepUserID(string(user))) {
		err = p.c.may().SendAs(string(user))
	}
	return r, err
}

// routeByHeaders returns the route for a message's headers, which is r for most messages.
func (p *Publisher) routeByHeaders(it *queues.Publish, r *route, props *amqp.PropsView) (*route, *amqp.Error) {
	headers, ok := props.Headers()
	if !ok && !r.volatile {
		return r, nil // r was resolved without headers
	}
	if message.IsMove(headers) {
		return p.routeMove(it, r)
	}
	keys, hasBCC, err := message.ExtraKeys(nil, headers)
	if err != nil {
		return nil, err
	}
	if hasBCC {
		it.Flags |= store.FlagBCC
	}
	if len(keys) == 0 {
		delay := int64(0)
		if r.delays {
			delay, err = p.c.e.rt.DelayOf(headers)
		}
		if err == nil && delay == 0 && !r.headers && !r.volatile {
			return r, nil
		}
		if delay > 0 && r.waiting != nil && !it.Mandatory { // a mandatory message must be routable now
			it.Delay(delay)
			return r.waiting, nil
		}
	}
	keys = append([]string{string(it.Rec.Key())}, keys...)
	exchange := string(it.Rec.Exchange())
	r = p.c.permit(p.c.resolve(&p.c.Worker, exchange, keys, *props), exchange, keys...)
	return r, r.err
}

// place returns the slot of a route in the current batch. Two slots must not share a queue, or the order within that
// queue would break. So if the route or the one before it has several queues, place first flushes what has been gathered.
func (c *Session) place(r *route) *routeBatch {
	batch := &c.batch
	if r.batch != batch.number || r.slot >= len(batch.routes) {
		if len(batch.routes) > 0 && (len(r.queues) > 1 || len(batch.routes[0].queues) > 1) {
			c.flushPublishes(true)
		}
		n := 0
		for n < len(batch.routes) && batch.routes[n].queues[0] != r.queues[0] { // else another route leads to the same queue
			n++
		}
		if n == len(batch.routes) {
			batch.routes = slices.Grow(batch.routes, 1)[:n+1]
			g := &batch.routes[n]
			g.queues, g.publishes, g.bytes = r.queues, g.publishes[:0], 0
		}
		r.batch, r.slot = batch.number, n
	}
	return &batch.routes[r.slot]
}

// Ack acknowledges deliveries at the next Flush.
func (c *Session) Ack(list []queues.Out) {
	for _, d := range list {
		if d.From.Gather(d.Seq) {
			c.batch.settling = append(c.batch.settling, d.From)
		}
	}
}

// RouteAgain implements queues.Publisher.
func (p *Publisher) RouteAgain(w *queues.Worker, it *queues.Publish) []*queues.Queue {
	r := p.routeAnew(w, it)
	if it.Delayed {
		return r.delayed
	}
	return r.queues
}

func (p *Publisher) routeAnew(w *queues.Worker, it *queues.Publish, stop ...*topology.Exchange) *route {
	rec, props, keys := it.Routed()
	if it.Move != nil && it.Move.DelayMillis > 0 {
		return p.c.resolveWaiting(w, string(rec.Exchange()), topology.Message{Keys: keys, Props: props}, it.Move.DelayMillis)
	}
	return p.c.resolve(w, string(rec.Exchange()), keys, props, stop...)
}

// Flush applies everything that has been gathered. The reader calls it at the end of each read, and
// before any method other than publish and ack.
func (c *Session) Flush() { c.flush(true) }

// flushed says which confirms the channels of a batch were waiting for when its publishes had been
// applied.
type flushed struct {
	// pipelined: a channel has published while earlier publishes of it were not confirmed yet.
	pipelined bool
	// unconfirmed is the highest number of publishes for which a channel awaits confirms.
	unconfirmed uint64
}

// flush is Flush. Without commit, the caller has to make the log write the records.
func (c *Session) flush(commit bool) (f flushed) {
	c.counters.settle(c.shared)
	batch := &c.batch
	if len(batch.routes) == 0 && len(batch.settling) == 0 && len(batch.confirms) == 0 && !c.Worker.HasOwn() {
		return f
	}
	c.waitRoom()
	if c.e.rt.Arena.OverBudget() {
		goOn := c.conn.Waits()
		c.e.rt.Spill()
		goOn()
	}
	f = c.flushPublishes(commit)
	if len(batch.settling) > 0 {
		w := &c.Worker
		w.Begin()
		for i, s := range batch.settling {
			s.Apply(w)
			batch.settling[i] = nil
		}
		batch.settling = batch.settling[:0]
		c.conn.Credited(w)
		w.Conclude(commit)
	}
	return f
}

// waitRoom waits while too much of the log waits for the disk. Called before any lock is taken. An
// error means that the log has stopped. It is ignored, because the engine is then closing the
// connections.
func (c *Session) waitRoom() {
	if !c.e.rt.Log.HasRoom() {
		goOn := c.conn.Waits()
		_ = c.e.rt.Log.WaitRoom()
		goOn()
	}
}

// Read describes what one read of a connection's reader has brought.
type Read struct {
	// Published is the number of publishes, without those that were flushed in the middle of the
	// read.
	Published int
	// Streaming: the client has published, and waits for nothing but confirms.
	Streaming bool
	// Unconfirmed is the highest number of publishes for which a channel awaits confirms; 0 if none
	// does.
	Unconfirmed uint64
}

// EndRead is Flush at the end of a read. lone says that the client has sent little, and nothing
// since. If it had no unconfirmed publishes before, it now waits for the confirm of what it has
// just published. Then the fastest way is to write the log right here, on the reader's goroutine.
func (c *Session) EndRead(lone bool) Read {
	read := Read{Streaming: len(c.batch.routes) > 0 && len(c.batch.settling) == 0}
	for i := range c.batch.routes {
		read.Published += len(c.batch.routes[i].publishes)
	}
	f := c.flush(false)
	read.Unconfirmed = f.unconfirmed
	c.e.rt.Log.Commit(lone && !f.pipelined)
	return read
}

// flushPublishes applies the gathered publishes and registers the confirms. commit is as for flush.
func (c *Session) flushPublishes(commit bool) (f flushed) {
	batch := &c.batch
	w := &c.Worker
	w.Begin()
	if len(batch.routes) > 0 {
		for i := range batch.routes {
			g := &batch.routes[i]
			w.Enqueue(g.queues, g.publishes, g.bytes)
			queues.Answer(g.publishes)
			if len(g.publishes) > maxKeptPublishes {
				g.publishes = nil
			} else if g.bytes > maxKeptRecordBytes {
				clear(g.publishes) // otherwise they keep the memory that the records point into
			}
		}
		batch.routes = batch.routes[:0]
	}
	batch.number++
	pos := max(w.Position(), batch.delayed)
	batch.delayed = 0
	if len(batch.confirms) > 0 && c.e.holding.Load() {
		pos = max(pos, c.e.rt.Log.End()) // while confirms are held back, publishes that need no disk wait, too
	}
	for i, p := range batch.confirms {
		of := p.closeBatch(session.Position(pos))
		f.pipelined, f.unconfirmed = f.pipelined || of.pipelined, max(f.unconfirmed, of.unconfirmed)
		batch.confirms[i] = nil
	}
	batch.confirms = batch.confirms[:0]
	w.Conclude(commit)
	return f
}

// maxKeptPublishes bounds the publishes that a routeBatch keeps for the next batch.
const maxKeptPublishes = 8192

// maxKeptRecordBytes bounds the records that publishes of a past batch may still point to. It is more
// than a read buffer holds.
const maxKeptRecordBytes = 128 << 10
