package engine

import (
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// laterClock is ahead of the machine's clock. Its timers wait until open is closed.
type laterClock struct {
	ahead time.Duration
	open  chan struct{}
}

func (c laterClock) Now() time.Time { return time.Now().Add(c.ahead) }

func (c laterClock) AfterFunc(d time.Duration, f func()) (stop func() bool) {
	return time.AfterFunc(d, func() { <-c.open; f() }).Stop
}

// fill publishes so much that the log goes on to another block of a megabyte, or to another file, and waits for the confirms.
func fill(t *testing.T, e *Engine, megabytes int) {
	t.Helper()
	c := connect(t, e, status.AMQP091)
	c.queue("filler")
	c.must(c.p.SelectConfirm())
	for range megabytes * 6 {
		c.send(msg{key: "filler", word: "filler", bodyBytes: 200_000})
		await(t, "a confirm", c.heard)
	}
}

// Something needs a message that is only on the disk, and the disk does not answer. Everything else goes on.
func TestASlowReadHoldsUpNobodyElse(t *testing.T) {
	toDead := func(more ...any) []any {
		return append(more, "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "dead")
	}
	consume := func(c *client) { c.consume("cold", consumer{args: table("x-stream-offset", "first")}) }
	for name, cold := range map[string]struct {
		args   []any
		read   func(*client) // nil: the timers do it
		blocks bool          // read returns only when the disk has answered
		then   string        // what the reader hears in the end; "" if the message goes to the queue dead
	}{
		"classic queue": {read: func(c *client) { c.consume("cold", consumer{noAck: true}) }, then: "deliver old"},
		"quorum queue":  {args: []any{"x-queue-type", "quorum"}, read: func(c *client) { c.consume("cold", consumer{}) }, then: "deliver old"},
		"stream":        {args: []any{"x-queue-type", "stream"}, read: consume, then: "deliver old"},
		"get":           {read: func(c *client) { _ = c.get("cold") }, blocks: true, then: "got old"},
		"length limit":  {args: toDead("x-max-length", int64(2)), read: func(c *client) { c.send(msg{key: "cold", word: "surplus"}) }, blocks: true},
		"expiry":        {args: toDead("x-message-ttl", time.Hour.Milliseconds())},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewFault(vfs.NewMem())
			e, stop := start(t, configFor(disk))
			c := connect(t, e, status.AMQP091)
			c.queue("cold", cold.args...)
			c.queue("dead")
			c.queue("live")
			c.queue("brief", "x-message-ttl", int64(1), "x-dead-letter-exchange", "", "x-dead-letter-routing-key", "live")
			c.send(msg{key: "cold", word: "old", bodyBytes: 200_000}, msg{key: "cold", word: "old", bodyBytes: 200_000})
			Probe{e}.Wait() // a stream has written its first chunk
			stop()

			config, clock := configFor(disk), laterClock{2 * time.Hour, make(chan struct{})}
			config.Clock = clock
			e, _ = start(t, config)
			reader := connect(t, e, status.AMQP091)
			var reading sync.WaitGroup
			t.Cleanup(reading.Wait)
			reached, release := hold(t, disk, vfs.OpRead)
			close(clock.open)
			if cold.read != nil {
				reading.Go(func() { cold.read(reader) })
			}
			await(t, "the read", reached)
			if !cold.blocks {
				reading.Wait()
			} else if !reader.waiting.Load() {
				t.Error("the reader waits for the disk, and has not said so: its event loop would wait with it")
			}

			othersGoOn(t, e)
			reader.hasHeardNothing()

			release()
			if cold.then != "" {
				reader.hears(cold.then)
				return
			}
			c = connect(t, e, status.AMQP091)
			c.consume("dead", consumer{})
			c.hears("deliver old")
		})
	}
}

func othersGoOn(t *testing.T, e *Engine) {
	c := connect(t, e, status.AMQP091)
	c.must(c.p.SelectConfirm())
	c.send(msg{key: "cold", word: "new"})
	c.hears("1 accepted") // a publisher to the same queue
	live := connect(t, e, status.AMQP091)
	live.consume("live", consumer{})
	c.send(msg{key: "live", word: "now"})
	live.hears("deliver now")
	c.send(msg{key: "brief", word: "soon", transient: true})
	live.hears("deliver soon") // the timers
	fill(t, e, 2)              // the committer, which begins new files
}

// The file that is being read is also the one that is being written, until it is full.
func TestTheLogLeavesAFileWhileItIsRead(t *testing.T) {
	disk := vfs.NewFault(vfs.NewMem())
	config := configFor(disk)
	config.Disk.FileBytes, config.Disk.ResidentBytes = 4<<20, 1
	e, _ := start(t, config)
	c := connect(t, e, status.AMQP091)
	c.queue("cold")
	c.send(msg{key: "cold", word: "old"})
	fill(t, e, 2)
	reached, release := hold(t, disk, vfs.OpRead)
	c.consume("cold", consumer{})
	await(t, "the read", reached)
	fill(t, e, 2)
	closes := disk.Add(vfs.Rule{Kinds: vfs.OpClose, Name: "log-00000001"})
	release()
	c.hears("deliver old")
	if n := closes(); n != 1 {
		t.Errorf("the handle for writing was closed %d times after the read, want once", n)
	}
}

func TestAReaderOfAStreamDoesNotWaitForAnother(t *testing.T) {
	disk := vfs.NewFault(vfs.NewMem())
	slow := begin(t, disk)
	slow.queue("s", "x-queue-type", "stream")
	for _, word := range []string{"a", "b", "c"} {
		slow.send(msg{key: "s", word: word, bodyBytes: 200_000}) // a chunk each
	}
	Probe{slow.e}.Wait()
	reached, release := hold(t, disk, vfs.OpRead)
	slow.consume("s", consumer{args: table("x-stream-offset", "first")})
	await(t, "the read", reached)
	quick := connect(t, slow.e, status.AMQP091)
	quick.consume("s", consumer{args: table("x-stream-offset", int64(1))})
	quick.hears("deliver b", "deliver c")
	release()
	slow.hears("deliver a", "deliver b", "deliver c")
}

// Other readers push a message out of the memory after its queue has decided to deliver it. The queue is locked then.
func TestADeliveryNeverReadsTheDisk(t *testing.T) {
	disk := vfs.NewFault(vfs.NewMem())
	config := configFor(disk)
	config.Disk.ResidentBytes = 1
	e, _ := start(t, config)
	c := connect(t, e, status.AMQP091)
	c.queue("q")
	c.send(msg{key: "q", word: "old"})
	fill(t, e, 3)
	var reads func() int
	c.consume("q", consumer{noAck: true, onTake: func() {
		_, _, _ = e.Browse("/", "filler", 8, 0, func(*status.Browsed) bool { return false })
		reads = disk.Add(vfs.Rule{Kinds: vfs.OpRead, Err: syscall.EIO})
	}})
	c.hears("deliver old")
	if n := reads(); n > 0 {
		t.Errorf("%d reads under the queue's lock", n)
	}
}
