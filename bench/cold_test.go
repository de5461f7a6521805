package bench

import (
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// coldBroker starts a broker with a single event loop, whose queue cold has a backlog that is only on the disk. dial opens a
// channel on a connection of its own.
func coldBroker(t testing.TB, disk vfs.FS, dir string, args amqp.Table, messages, bodyBytes int) (dial func() *amqp.Channel) {
	config := broker.OnFileSystem(broker.Config{Dir: dir, EventLoops: 1}, disk, 0)
	addr, stop := start(t, config, func(l net.Listener) net.Listener { return l })
	dial = func() *amqp.Channel {
		conn, err := amqp.Dial("amqp://guest:guest@" + addr)
		must(t, err)
		ch, err := conn.Channel()
		must(t, err)
		must(t, ch.Confirm(false))
		must(t, ch.Qos(100, 0, false))
		return ch
	}
	ch := dial()
	for name, args := range map[string]amqp.Table{"cold": args, "live": nil} {
		_, err := ch.QueueDeclare(name, true, false, false, false, args)
		must(t, err)
	}
	m := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: make([]byte, bodyBytes)}
	for range messages - 1 {
		must(t, ch.Publish("", "cold", false, false, m))
	}
	publishConfirmed(t, ch, "cold", m)
	stop()
	addr, _ = start(t, config, func(l net.Listener) net.Listener { return l })
	return dial
}

func publishConfirmed(t testing.TB, ch *amqp.Channel, queue string, m amqp.Publishing) {
	confirm, err := ch.PublishWithDeferredConfirm("", queue, false, false, m)
	must(t, err)
	if !confirm.Wait() {
		t.Fatal("a message was not confirmed")
	}
}

// liveQueue returns a function that sends one message through the queue live. It returns once the message has been confirmed and
// delivered.
func liveQueue(t testing.TB, dial func() *amqp.Channel) (roundTrip func(deliveryMode uint8)) {
	publisher := dial()
	deliveries, err := dial().Consume("live", "", true, false, false, false, nil)
	must(t, err)
	return func(deliveryMode uint8) {
		publishConfirmed(t, publisher, "live", amqp.Publishing{DeliveryMode: deliveryMode, Body: []byte("live")})
		if _, ok := <-deliveries; !ok {
			t.Fatal("the consumer of the live queue has ended")
		}
	}
}

// drain consumes messages from the queue cold.
func drain(ch *amqp.Channel, messages int, args amqp.Table) error {
	deliveries, err := ch.Consume("cold", "", false, false, false, false, args)
	for n := 1; n <= messages && err == nil; n++ {
		d, ok := <-deliveries
		if !ok {
			return amqp.ErrClosed
		}
		if n%50 == 0 {
			err = d.Ack(true)
		}
	}
	return err
}

// While the disk does not answer one connection's read, the others on the same event loop go on.
func TestAHeldReadLeavesTheEventLoopFree(t *testing.T) {
	const messages = 3
	for name, c := range map[string]struct {
		args amqp.Table
		read func(*amqp.Channel) error
	}{
		"consumer": {nil, func(ch *amqp.Channel) error { return drain(ch, messages, nil) }},
		"stream": {amqp.Table{"x-queue-type": "stream"}, func(ch *amqp.Channel) error {
			return drain(ch, messages, amqp.Table{"x-stream-offset": "first"})
		}},
		"get": {nil, func(ch *amqp.Channel) error {
			_, _, err := ch.Get("cold", true)
			return err
		}},
		"dead letter": {amqp.Table{"x-max-length": messages, "x-dead-letter-exchange": "amq.fanout"}, func(ch *amqp.Channel) error {
			return ch.Publish("", "cold", false, false, amqp.Publishing{})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewFault(vfs.NewMem())
			dial := coldBroker(t, disk, "/data", c.args, messages, 200_000)
			roundTrip, reader := liveQueue(t, dial), dial()
			reached, released := make(chan struct{}), make(chan struct{})
			release := sync.OnceFunc(func() { close(released) })
			defer release()
			disk.Add(vfs.Rule{Kinds: vfs.OpRead, Nth: 1, Before: func(vfs.Op) { close(reached); <-released }})
			done := make(chan error, 1)
			go func() { done <- c.read(reader) }()
			<-reached
			roundTrip(amqp.Persistent)
			roundTrip(amqp.Transient)
			release()
			must(t, <-done)
		})
	}
}

// BenchmarkColdBacklog prints the 99th percentile of the time that a message needs through a live queue, until it is confirmed and
// delivered: while another consumer drains a backlog of 256 MB from a disk that takes 5 ms for a read, and for as long afterwards.
// Run it with -benchtime 1x.
func BenchmarkColdBacklog(b *testing.B) {
	const messages, bodyBytes = 16_000, 16_000
	for name, mode := range map[string]uint8{"persistent": amqp.Persistent, "transient": amqp.Transient} {
		b.Run(name, func(b *testing.B) {
			var alone, beside []time.Duration
			for range b.N {
				disk := vfs.NewFault(vfs.OS{})
				dial := coldBroker(b, disk, b.TempDir(), nil, messages, bodyBytes)
				roundTrip, reader := liveQueue(b, dial), dial()
				disk.Add(vfs.Rule{Kinds: vfs.OpRead, Before: func(vfs.Op) { <-time.After(5 * time.Millisecond) }})
				sample := func() time.Duration {
					began := time.Now()
					roundTrip(mode)
					return time.Since(began)
				}
				began, done := time.Now(), make(chan error, 1)
				go func() { done <- drain(reader, messages, nil) }()
				for len(done) == 0 {
					beside = append(beside, sample())
				}
				must(b, <-done)
				for end := time.Now().Add(time.Since(began)); time.Now().Before(end); {
					alone = append(alone, sample())
				}
			}
			p99 := func(list []time.Duration) float64 {
				slices.Sort(list)
				return float64(list[len(list)*99/100].Microseconds())
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(p99(alone), "p99-µs-alone")
			b.ReportMetric(p99(beside), "p99-µs-beside")
			b.ReportMetric(p99(beside)/p99(alone), "times")
		})
	}
}
