package message

import "github.com/warrenmq/warren/internal/core/amqp"

// Death says where and why a message died.
type Death struct {
	Queue  string
	Reason string // "rejected", "expired", "maxlen", "delivery_limit"
	// TimeSeconds is the Unix time of the death.
	TimeSeconds uint64
	// DLX is the dead-letter exchange; Key replaces the routing key if HasKey.
	DLX    string
	Key    string
	HasKey bool
	// Known says that this broker wrote the x-death header. An x-death header that a client
	// published is ignored, as in RabbitMQ 4.0 and newer.
	Known bool
	// OneKey says that an earlier death replaced the routing key. Then the CC header stays,
	// but no longer adds routes.
	OneKey bool
	// Parked says why the message goes to a parking queue, "" if it does not.
	Parked string
}

// parkedReason is the header of a message in a parking queue. RabbitMQ has no such queues.
const parkedReason = "x-parked-reason"

// Dead is a message on its way to a dead-letter exchange.
type Dead struct {
	Record Record
	// Keys are the routing keys to use: the replacement, or the original key and those in
	// the CC and BCC headers.
	Keys   []string
	deaths amqp.Array
}

// DeadLetter rewrites a record for its dead-letter exchange. It adds x-death and the
// first-death and last-death headers, removes the expiration and the BCC header, and sets
// the new route.
//
// x-death has one entry for each queue and reason, with the newest death first. A repeated
// death only increases the count and moves its entry to the front; the other fields keep
// their first values (see "Dead Letter Exchanges" in RabbitMQ's documentation).
func (r Record) DeadLetter(dst []byte, b Death) (Dead, error) {
	p, err := r.Properties()
	if err != nil {
		return Dead{}, err
	}
	exchange, key := string(r.Exchange()), string(r.Key())
	var cc []string
	if !b.OneKey {
		cc = p.Headers.Texts("CC")
	}
	keys := append([]string{key}, cc...)
	keys = append(keys, p.Headers.Texts("BCC")...)
	p.Headers = p.Headers.Delete("BCC")

	var deaths amqp.Array
	if b.Known {
		deaths = deathsOf(p.Headers)
	}
	deaths = recordDeath(deaths, b, exchange, key, cc, &p)
	p.Headers = p.Headers.Delete("x-death")
	h := p.Headers.Set("x-death", deaths)
	if _, ok := h.Get("x-first-death-reason"); !ok || !b.Known {
		h = h.Set("x-first-death-exchange", exchange).Set("x-first-death-queue", b.Queue).Set("x-first-death-reason", b.Reason)
	}
	h = h.Set("x-last-death-exchange", exchange).Set("x-last-death-queue", b.Queue).Set("x-last-death-reason", b.Reason)
	if b.Parked != "" {
		h = h.Set(parkedReason, b.Parked)
	}
	p.Headers = h
	p.Flags |= amqp.FlagHeaders
	p.Flags &^= amqp.FlagExpiration
	p.Expiration = ""
	if b.HasKey {
		key, keys = b.Key, []string{b.Key}
	}
	return Dead{Record: r.Rewrite(dst, b.DLX, key, &p), Keys: keys, deaths: deaths}, nil
}

func recordDeath(deaths amqp.Array, b Death, exchange, key string, cc []string, p *amqp.Properties) amqp.Array {
	for i, d := range deaths {
		t, _ := d.(amqp.Table)
		if t.Text("queue") != b.Queue || t.Text("reason") != b.Reason {
			continue
		}
		count, _ := amqp.Lookup[int64](t, "count")
		t = t.Set("count", count+1)
		copy(deaths[1:i+1], deaths[:i])
		deaths[0] = t
		return deaths
	}
	routed := amqp.Array{key}
	for _, k := range cc {
		routed = append(routed, k)
	}
	t := amqp.Table{
		{Key: "count", Value: int64(1)},
		{Key: "reason", Value: b.Reason},
		{Key: "queue", Value: b.Queue},
		{Key: "time", Value: amqp.Timestamp(b.TimeSeconds)},
		{Key: "exchange", Value: exchange},
		{Key: "routing-keys", Value: routed},
	}
	if p.Flags&amqp.FlagExpiration != 0 {
		t = append(t, amqp.Field{Key: "original-expiration", Value: p.Expiration})
	}
	return append(amqp.Array{t}, deaths...)
}

// Cycle reports whether delivering the message to this queue would close a cycle without a
// rejection. This is so if the queue is among the deaths, and neither that death nor a
// newer one was a rejection. RabbitMQ then drops the message for this queue.
func (d *Dead) Cycle(queue string) bool {
	for _, x := range d.deaths {
		t, _ := x.(amqp.Table)
		if t.Text("reason") == "rejected" {
			return false
		}
		if t.Text("queue") == queue {
			return true
		}
	}
	return false
}

func deathsOf(h amqp.Table) amqp.Array {
	a, _ := amqp.Lookup[amqp.Array](h, "x-death")
	return a
}
