package loadgen

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/core/wire"
)

// errEnough ends a consumer that has received everything it wants.
var errEnough = errors.New("enough")

// consumer is one connection that receives messages. It runs in one goroutine, but any
// goroutine may read received.
type consumer struct {
	r     *runner
	c     *Client
	queue string
	limit int64

	received atomic.Int64
	got      int64 // like received, but not yet published there
	acks     int   // deliveries since the last ack
	lastTag  uint64
	due      bool  // an ack has to be sent at the end of the read
	nowNanos int64 // time of this read, 0 if the clock has not been read
	last     int64 // stamp of the last latencies, which are equal, and their number
	same     int64
	start    int64
	get      []byte
}

func newConsumer(r *runner, c *Client, queue string) *consumer {
	k := &consumer{r: r, c: c, queue: queue, limit: r.cfg.ConsumeCount}
	if r.cfg.Polling {
		k.get = wire.AppendMethodFrame(nil, channelNumber, &wire.BasicGet{Queue: queue, NoAck: r.cfg.AutoAck})
	}
	return k
}

// subscribe starts the deliveries, unless the consumer polls.
func (k *consumer) subscribe() error {
	cfg := k.r.cfg
	if k.get != nil {
		return nil
	}
	if cfg.Prefetch > 0 && !cfg.AutoAck {
		if err := k.c.Call(&wire.BasicQos{PrefetchCount: uint16(cfg.Prefetch)}, wire.IDBasicQosOk); err != nil {
			return err
		}
	}
	return k.c.Call(&wire.BasicConsume{Queue: k.queue, ConsumerTag: "bench", NoAck: cfg.AutoAck, Arguments: cfg.ConsumeArgs}, wire.IDBasicConsumeOk)
}

// run receives messages until the consumer has enough or the connection ends.
func (k *consumer) run(ctx context.Context) error {
	k.start = k.r.since()
	if k.r.cfg.ConsumerRate > 0 {
		precise()
	}
	var err error
	for err == nil {
		if k.get != nil {
			err = k.poll(ctx)
			continue
		}
		var d Delivery
		if d, err = k.c.NextDelivery(k.beforeRead); err == nil {
			err = k.take(ctx, &d)
		}
	}
	k.show()
	if errors.Is(err, errEnough) {
		return nil
	}
	return err
}

// take counts one delivery, and acknowledges it if an ack is due.
func (k *consumer) take(ctx context.Context, d *Delivery) error {
	if k.nowNanos == 0 {
		k.nowNanos = k.r.since()
	}
	if len(d.Body) >= stampBytes && binary.BigEndian.Uint32(d.Body[8:]) == k.r.id {
		at := int64(binary.BigEndian.Uint64(d.Body))
		if at != k.last {
			k.record()
			k.last = at
		}
		k.same++
	}
	k.got++
	k.lastTag = d.Tag
	if !k.r.cfg.AutoAck {
		if k.acks++; k.acks >= max(1, k.r.cfg.AckEvery) {
			if err := k.ack(); err != nil {
				return err
			}
		}
	}
	if k.limit > 0 && k.got >= k.limit {
		return errEnough
	}
	return k.throttle(ctx)
}

// ack acknowledges what has arrived. In batched mode it does so at the end of the read.
func (k *consumer) ack() error {
	if k.r.cfg.Batched && k.get == nil {
		k.due = true
		return nil
	}
	return k.ackNow()
}

func (k *consumer) ackNow() error {
	multiple := k.acks > 1
	k.acks, k.due = 0, false
	return k.c.ackOne(k.lastTag, multiple)
}

// throttle waits as long as the consumer's rate requires.
func (k *consumer) throttle(ctx context.Context) error {
	rate := k.r.cfg.ConsumerRate
	if rate == 0 {
		return nil
	}
	for {
		ahead := k.start + int64(float64(k.got)*1e9/rate) - k.r.since()
		if ahead <= 0 {
			return nil
		}
		k.show()
		if ctx.Err() != nil {
			return errEnough
		}
		pause(min(time.Duration(ahead), 50*time.Millisecond))
		k.nowNanos = 0
	}
}

// record adds the equal latencies that have accumulated to the histogram.
func (k *consumer) record() {
	if k.same > 0 {
		k.r.deliveryTime.record(k.nowNanos-k.last, k.same)
		k.same = 0
	}
}

// show makes the counts visible to other goroutines.
func (k *consumer) show() {
	k.record()
	k.received.Store(k.got)
}

// beforeRead finishes the work for the previous read.
func (k *consumer) beforeRead() error {
	k.show()
	k.nowNanos = 0
	if k.due {
		return k.ackNow()
	}
	return nil
}

// poll asks for one message and acknowledges it.
func (k *consumer) poll(ctx context.Context) error {
	if ctx.Err() != nil {
		return errEnough
	}
	if err := k.c.Write(k.get); err != nil {
		return err
	}
	for {
		f, err := k.c.frame(k.beforeRead)
		if err != nil {
			return err
		}
		if f.Type != wire.FrameMethod {
			continue
		}
		switch wire.PeekMethod(f.Payload) {
		case wire.IDBasicGetEmpty:
			k.r.empty.Add(1)
			pause(emptyWait)
			return nil
		case wire.IDBasicGetOk:
			d := Delivery{Tag: binary.BigEndian.Uint64(f.Payload[4:])}
			if d.Body, err = k.c.content(k.beforeRead); err != nil {
				return err
			}
			return k.take(ctx, &d)
		case wire.IDConnectionClose, wire.IDChannelClose:
			return closed(f.Payload)
		}
	}
}

// emptyWait is how long a polling consumer waits after it has found the queue empty.
const emptyWait = time.Millisecond

// finish acknowledges the messages that were taken, so that they are not delivered again.
func (k *consumer) finish() error {
	if k.acks == 0 {
		return nil
	}
	return k.ackNow()
}

// subscribeDeaf starts a consumer whose connection is never read.
func subscribeDeaf(c *Client, queue string) error {
	err := c.Call(&wire.BasicConsume{Queue: queue, ConsumerTag: "deaf", NoAck: true}, wire.IDBasicConsumeOk)
	if err != nil {
		return fmt.Errorf("a consumer that never reads: %w", err)
	}
	return nil
}
