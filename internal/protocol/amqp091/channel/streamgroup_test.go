package channel

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// named starts a consumer with a name on a stream, with a prefetch of 5.
func named(t *testing.T, e *engine.Engine, stream, name string, offset any) (*Conn, *Channel) {
	t.Helper()
	c, ch := open(t, e)
	ch.Qos(5, false)
	consume(t, ch, Consume{Queue: stream, Tag: "t", Args: amqp.Table{{Key: "x-stream-consumer", Value: name}, {Key: "x-stream-offset", Value: offset}}})
	return c, ch
}

// arrived returns the ids of what has been delivered, in order.
func arrived(t *testing.T, e *engine.Engine, c *Conn) (ids []uint64) {
	t.Helper()
	for {
		probe(e).Wait() // for what reads the files
		list := drain(t, c)
		for _, r := range list {
			if r.id > 0 {
				ids = append(ids, r.id)
			}
		}
		if len(list) == 0 {
			return ids
		}
	}
}

// Of the consumers with one name, one reads at a time. The next goes on after what was acknowledged, also if that was before a crash.
func TestNamedStreamConsumers(t *testing.T) {
	fsys, clock := vfs.NewMem(), newHandClock()
	start := func() *engine.Engine {
		e, err := engine.New(durableConfig(fsys, clock))
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	e := start()
	_, ch := open(t, e)
	declareStream(t, ch, "s")
	publishIDs(t, ch, "s", upTo(12)...)
	must(t, settled(e))
	a, first := named(t, e, "s", "n", "first")
	b, second := named(t, e, "s", "n", "first")
	other, _ := named(t, e, "s", "m", int64(3))
	sameIDs(t, "the first one reads", arrived(t, e, a), 1, 2, 3, 4, 5)
	sameIDs(t, "the second one waits", arrived(t, e, b))
	sameIDs(t, "another name", arrived(t, e, other), 4, 5, 6, 7, 8)
	for _, tag := range []uint64{1, 2, 4} {
		must(t, first.Ack(tag, false))
	}
	a.Flush()
	sameIDs(t, "the first one goes on", arrived(t, e, a), 6, 7, 8)
	a.Close()
	sameIDs(t, "the second one takes over", arrived(t, e, b), 3, 4, 5, 6, 7)
	second.Cancel("t")
	must(t, second.Ack(3, true)) // after the cancellation
	must(t, second.Reject(4, false))
	b.Flush()
	if got := fmt.Sprint(e.Queue("/", "s").Status().Positions); got != "[{m 3 1} {n 6 0}]" {
		t.Errorf("positions: %s", got)
	}
	probe(e).Wait() // for the positions of before, which are written when the last consumer has left
	clock.advance(2 * time.Second)
	probe(e).Wait()
	fsys = fsys.CrashClone(vfs.KeepNone, nil)
	e.Abandon()
	e = start()
	defer func() { e.Abandon() }()
	a, _ = named(t, e, "s", "n", "next")
	sameIDs(t, "after a crash", arrived(t, e, a), 7, 8, 9, 10, 11)
	a.Close()
}

// Whatever consumers acknowledge, give back and leave, and whenever the broker crashes: each message is acknowledged at least once.
func TestNamedStreamConsumersLoseNothing(t *testing.T) {
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 5))
		fsys, clock := vfs.NewMem(), newHandClock()
		acked, last := map[uint64]bool{}, uint64(0)
		for round := 0; round < 6; round++ {
			e, err := engine.New(durableConfig(fsys, clock))
			if err != nil {
				t.Fatal(err)
			}
			_, ch := open(t, e)
			declareStream(t, ch, "s")
			for range 20 {
				last++
				publishIDs(t, ch, "s", last)
			}
			must(t, settled(e))
			for range 1 + rng.IntN(3) {
				c, reader := named(t, e, "s", "n", "first")
				for tag := uint64(0); tag < 40; {
					ids := arrived(t, e, c)
					if len(ids) == 0 {
						break
					}
					for _, id := range ids {
						tag++
						switch rng.IntN(20) {
						case 0:
							must(t, reader.Nack(tag, false, true))
						case 1: // stays unacked
						default:
							must(t, reader.Ack(tag, false))
							acked[id] = true
						}
					}
					c.Flush()
					clock.advance(time.Duration(rng.IntN(1500)) * time.Millisecond)
				}
				c.Close()
			}
			clone := fsys.CrashClone(vfs.CrashModes()[rng.IntN(len(vfs.CrashModes()))], rng)
			e.Abandon()
			fsys = clone
		}
		e, err := engine.New(durableConfig(fsys, clock))
		if err != nil {
			t.Fatal(err)
		}
		c, reader := named(t, e, "s", "n", "first")
		for tag := uint64(0); ; {
			ids := arrived(t, e, c)
			if len(ids) == 0 {
				break
			}
			for _, id := range ids {
				tag++
				acked[id] = true
			}
			must(t, reader.Ack(tag, true))
			c.Flush()
		}
		e.Abandon()
		if uint64(len(acked)) != last {
			t.Fatalf("seed %d: %d of %d messages were acknowledged", seed, len(acked), last)
		}
	}
}

// What the last consumer acknowledges before the broker ends counts, also if the positions are being written at that moment.
func TestLastPositionsAreWritten(t *testing.T) {
	fsys, clock := vfs.NewMem(), newHandClock()
	fault := vfs.NewFault(fsys)
	e, err := engine.New(durableConfig(fault, clock))
	if err != nil {
		t.Fatal(err)
	}
	_, ch := open(t, e)
	declareStream(t, ch, "s")
	publishIDs(t, ch, "s", upTo(5)...)
	must(t, settled(e))
	c, reader := named(t, e, "s", "n", "first")
	sameIDs(t, "delivered", arrived(t, e, c), upTo(5)...)
	fault.Add(vfs.Rule{Kinds: vfs.OpRename, Name: "positions", Nth: 1, Before: func(vfs.Op) {
		must(t, reader.Ack(5, true))
		c.Close()
	}})
	clock.advance(2 * time.Second)
	probe(e).Wait()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	e = openDurable(t, fsys)
	defer e.Abandon()
	if got := fmt.Sprint(e.Queue("/", "s").Status().Positions); got != "[{n 5 0}]" {
		t.Errorf("positions: %s", got)
	}
}
