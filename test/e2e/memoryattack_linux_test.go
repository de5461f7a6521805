package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	values "github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/testkit/effort"
)

var managementURL = regexp.MustCompile(`http://[^/ ]+`)

// attackPatience bounds an attack, on a machine that has other things to do.
const attackPatience = 2 * time.Minute

// repeatsEnv is how often each attack runs, in groups of 256 and 512 MiB. If it is not set, some of them
// run once, in the smaller group: without a raised effort, only with a data directory.
const repeatsEnv = "WARREN_E2E_MEMORY_REPEATS"

// TestMemoryAttacks has clients make the broker hold as much as they can, in control
// groups that are small: it is not killed, and somebody who behaves goes on.
func TestMemoryAttacks(t *testing.T) {
	if testing.Short() {
		t.Skip("THE MEMORY ATTACKS ARE NOT TESTED with -short")
	}
	sizes := []int{256 << 20}
	if os.Getenv(repeatsEnv) != "" {
		sizes = append(sizes, 512<<20)
	}
	for _, limitBytes := range sizes {
		for _, data := range []string{"--data", "--memory"} {
			for _, a := range attacks() {
				a.blocks = data == "--memory" && a.onDisk
				usual := !a.heavy && data == "--data"
				if (a.blocks || a.more || !usual && !effort.Raised(t)) && os.Getenv(repeatsEnv) == "" {
					continue
				}
				t.Run(fmt.Sprintf("%s/%d MiB/%s", a.name, limitBytes>>20, data[2:]), func(t *testing.T) {
					for range repeats(t) {
						args := []string{"--listen", "127.0.0.1:0", "--management", "127.0.0.1:0", "--log-level", "warn"}
						if data == "--memory" {
							args = append(args, data)
						} else {
							args = append(args, data, t.TempDir())
						}
						attackOnce(t, a, limitBytes, args)
					}
				})
			}
		}
	}
}

// TestMemoryAttackWithoutControlGroup: a limit in bytes holds on a machine that has
// more, with room for the garbage collector.
func TestMemoryAttackWithoutControlGroup(t *testing.T) {
	if testing.Short() {
		t.Skip("THE MEMORY ATTACKS ARE NOT TESTED with -short")
	}
	const limitBytes, mostBytes = 200 << 20, 340 << 20
	s := serve(t, "--memory", "--memory-limit", strconv.Itoa(limitBytes), "--listen", "127.0.0.1:0", "--management", "off", "--log-level", "error")
	underMemoryAttack(t, s, attack{clients: 40, run: halfBody})
	peak := s.peakBytes()
	t.Logf("at most %d MiB resident with a limit of %d", peak>>20, limitBytes>>20)
	if peak > mostBytes {
		t.Errorf("%d MiB resident with a limit of %d, want at most %d", peak>>20, limitBytes>>20, mostBytes>>20)
	}
}

func repeats(t *testing.T) int {
	t.Helper()
	text := os.Getenv(repeatsEnv)
	if text == "" {
		return 1
	}
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatalf("%s=%s: %v", repeatsEnv, text, err)
	}
	return n
}

// attack is what so many clients do at the same time.
type attack struct {
	name    string
	clients int
	onDisk  bool // without a data directory it fills the memory, and blocks all publishers, as it should
	blocks  bool // it does
	heavy   bool // only with a raised effort
	more    bool // only if asked for
	run     func(*attacker) error
}

func attacks() []attack {
	return []attack{
		{name: "12 publishers of 12 MB", clients: 12, onDisk: true, run: publishLarge},
		{name: "60 publishers of 12 MB", clients: 60, onDisk: true, heavy: true, run: publishLarge},
		{name: "60 halves of 16 MiB", clients: 60, run: halfBody},
		{name: "2500 halves of a frame", clients: 2500, run: halfFrame},
		{name: "1000 queues each, 60 kB", clients: 12, run: declareLarge},
		{name: "1000 consumers each", clients: 12, more: true, run: consumeLarge},
		{name: "2047 channels each", clients: 200, more: true, run: openChannels},
		{name: "2000 halves of 200 kB", clients: 2000, more: true, run: halfSmallBody},
		{name: "60 publishers of 900 kB", clients: 60, onDisk: true, more: true, run: publishMedium},
		{name: "60 open transactions", clients: 60, more: true, run: openTransaction},
		{name: "300 deaf consumers", clients: 300, onDisk: true, more: true, run: consumeDeaf},
		{name: "60 deaf getters of 900 kB", clients: 60, onDisk: true, more: true, run: getDeaf},
		{name: "12 uploads by HTTP", clients: 12, onDisk: true, more: true, run: publishByHTTP},
		{name: "12 downloads by HTTP", clients: 12, onDisk: true, more: true, run: getByHTTP},
		{name: "1000 deaf of a fanout", clients: 1000, more: true, run: fanoutDeaf},
		{name: "60 fill, 1500 halves", clients: 1560, onDisk: true, more: true, run: fillOrHalf},
	}
}

func attackOnce(t *testing.T, a attack, limitBytes int, args []string) {
	t.Helper()
	g := newCgroup(t, limitBytes)
	s := serveBy(t, g.command(binary()), args...)
	defer func() {
		if n := g.kills(t); n > 0 {
			t.Errorf("killed for want of memory, %d times", n)
		}
	}()
	outcome := underMemoryAttack(t, s, a)
	t.Logf("%-24s limit %3d MiB: %s, VmHWM %d MiB, control group %d MiB", a.name, limitBytes>>20, outcome, s.peakBytes()>>20, g.peakBytes()>>20)
	s.cmd.Process.Kill()
	<-s.ended
}

var vmHWM = regexp.MustCompile(`(?m)^VmHWM:\s+(\d+) kB$`)

// peakBytes is the most that was resident, from proc(5)/status: 0 once the process is gone.
func (s *server) peakBytes() int {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", s.cmd.Process.Pid))
	if err != nil {
		return 0
	}
	m := vmHWM.FindSubmatch(text)
	if m == nil {
		return 0
	}
	n, _ := strconv.Atoi(string(m[1])) // digits
	return n << 10
}

// underMemoryAttack lets the attackers do what they want until nothing moves any more, while somebody
// publishes and consumes: their messages have to come all the time.
func underMemoryAttack(t *testing.T, s *server, a attack) string {
	t.Helper()
	w := newWellBehaved(t, s)
	var refused, ended atomic.Int32
	var moved atomic.Int64
	all := make([]*attacker, 0, a.clients)
	var running sync.WaitGroup
	defer func() {
		for _, at := range all {
			at.Close()
		}
		running.Wait()
	}()
	w.roundTrips(t, 10)
	for i := range a.clients {
		at, err := newAttacker(s.addr, &moved)
		if err != nil {
			refused.Add(1) // at the door
			continue
		}
		at.number = i
		if m := managementURL.FindString(s.line); m != "" {
			at.management = m
		}
		all = append(all, at)
		running.Go(at.listen)
		running.Go(func() {
			_ = a.run(at) // refused, cut or blocked: the bytes that moved tell
			ended.Add(1)
		})
	}
	// Until all attackers are done, or none gets on.
	end := time.After(attackPatience)
	for still, before := 0, int64(-1); still < 3 && int(ended.Load()) < len(all); {
		if !a.blocks {
			w.roundTrips(t, 5)
		}
		if n := moved.Load(); n != before {
			still, before = 0, n
		} else {
			still++
		}
		select {
		case <-end:
			t.Logf("the attack goes on after %s", attackPatience)
			still = 3
		case <-s.ended:
			t.Fatalf("the broker is gone: %s", s.cmd.ProcessState)
		case <-time.After(100 * time.Millisecond):
		}
	}
	if a.blocks {
		clearUp(t, s, all)
	}
	w.roundTrips(t, 10)
	for _, at := range all {
		if code := at.code.Load(); code == values.ResourceError || code == values.PreconditionFailed {
			refused.Add(1)
		}
	}
	return fmt.Sprintf("%d MB sent, %d of %d refused, %d round trips of at most %s meanwhile",
		moved.Load()/1e6, refused.Load(), a.clients, w.trips, w.slowest.Round(time.Millisecond))
}

// clearUp has the attackers go, and takes what they have left.
func clearUp(t *testing.T, s *server, all []*attacker) {
	t.Helper()
	for _, at := range all {
		at.Close()
	}
	var conn *amqp.Connection
	eventually(t, "somebody may connect who takes the messages", func() (ok bool) {
		var err error
		conn, err = amqp.Dial(s.url("guest:guest", ""))
		return err == nil // refused as long as too many attackers are still there
	})
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	eventually(t, "nothing more comes from the attackers", func() bool {
		n, err := ch.QueuePurge("attacked", false)
		return err == nil && n == 0
	})
}

// attacker is a logged-in connection with channel 1 open.
type attacker struct {
	net.Conn
	moved      *atomic.Int64
	number     int
	code       atomic.Uint32 // that the connection or its channel was closed with
	deaf       atomic.Bool   // it reads nothing any more
	management string        // URL
}

func newAttacker(addr string, moved *atomic.Int64) (*attacker, error) {
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	a := &attacker{Conn: nc, moved: moved}
	nc.SetDeadline(time.Now().Add(attackPatience))
	b := []byte(wire.ProtocolHeader)
	b = wire.AppendMethodFrame(b, 0, &wire.ConnectionStartOk{Mechanism: "PLAIN", Response: "\x00guest\x00guest", Locale: "en_US"})
	b = wire.AppendMethodFrame(b, 0, &wire.ConnectionTuneOk{ChannelMax: 2047, FrameMax: 131072})
	b = wire.AppendMethodFrame(b, 0, &wire.ConnectionOpen{VirtualHost: "/"})
	b = wire.AppendMethodFrame(b, 1, &wire.ChannelOpen{})
	b = wire.AppendMethodFrame(b, 1, &wire.QueueDeclare{Queue: "attacked"})
	if _, err := nc.Write(b); err != nil {
		nc.Close()
		return nil, err
	}
	return a, nil
}

func (a *attacker) send(b []byte) error {
	n, err := a.Write(b)
	a.moved.Add(int64(n))
	return err
}

// listen reads to the end.
func (a *attacker) listen() {
	var buf []byte
	b := make([]byte, 16<<10)
	for !a.deaf.Load() {
		n, err := a.Read(b)
		buf = append(buf, b[:n]...)
		for {
			f, n, ferr := wire.ParseFrame(buf, 0)
			if ferr != nil || n == 0 {
				break
			}
			buf = buf[n:]
			if f.Type != wire.FrameMethod {
				continue
			}
			switch m, _ := wire.DecodeMethod(f.Payload); m := m.(type) {
			case *wire.ConnectionClose:
				a.code.Store(uint32(m.ReplyCode))
			case *wire.ChannelClose:
				a.code.Store(uint32(m.ReplyCode))
			}
		}
		if err != nil {
			return
		}
	}
}

const largeBody = 12_000_000

// sharedMessage returns the frames of a message, which are made once for all who send it.
func sharedMessage(bodyBytes int) func() []byte {
	return sync.OnceValue(func() []byte { return publishes("attacked", bodyBytes, 1) })
}

var largeMessage, largestMessage, frameMessage = sharedMessage(largeBody), sharedMessage(16 << 20), sharedMessage(130_000)

// publishLarge publishes some transient bodies of 12 MB.
func publishLarge(a *attacker) error {
	frames := largeMessage()
	for range 2 {
		if err := a.send(frames); err != nil {
			return err
		}
	}
	return nil
}

// largeArguments fill half a frame.
func largeArguments() values.Table {
	return values.Table{{Key: "x-note", Value: strings.Repeat("n", 60_000)}}
}

// declareLarge declares transient queues with large arguments.
func declareLarge(a *attacker) error {
	for i := range 1000 {
		m := &wire.QueueDeclare{Queue: fmt.Sprintf("attacked-%d-%d", a.number, i), Exclusive: true, Arguments: largeArguments(), NoWait: true}
		if err := a.send(wire.AppendMethodFrame(nil, 1, m)); err != nil {
			return err
		}
	}
	return nil
}

// consumeLarge starts consumers with large arguments.
func consumeLarge(a *attacker) error {
	for i := range 1000 {
		m := &wire.BasicConsume{Queue: "attacked", ConsumerTag: fmt.Sprint(i), Arguments: largeArguments(), NoWait: true}
		if err := a.send(wire.AppendMethodFrame(nil, 1, m)); err != nil {
			return err
		}
	}
	return nil
}

// openChannels opens as many channels as there may be.
func openChannels(a *attacker) error {
	for id := uint16(2); id <= 2047; id++ {
		if err := a.send(wire.AppendMethodFrame(nil, id, &wire.ChannelOpen{})); err != nil {
			return err
		}
	}
	return nil
}

// halfBody sends all but the last frame of a body of 16 MiB.
func halfBody(a *attacker) error {
	frames := largestMessage()
	return a.send(frames[:len(frames)-100_000])
}

// halfFrame sends all but the end of a body's first frame.
func halfFrame(a *attacker) error {
	frames := frameMessage()
	return a.send(frames[:len(frames)-1000])
}

// halfSmallBody sends most of a body that is too small for a file of its own.
func halfSmallBody(a *attacker) error {
	frames := wire.AppendContent(nil, 1, &wire.BasicPublish{RoutingKey: "attacked"}, nil, make([]byte, 200_000), 131072)
	return a.send(frames[:len(frames)-1000])
}

const mediumBody = 900_000

// publishMedium publishes transient bodies that are too small for files of their own.
func publishMedium(a *attacker) error {
	frames := wire.AppendContent(nil, 1, &wire.BasicPublish{RoutingKey: "attacked"}, nil, make([]byte, mediumBody), 131072)
	for range 40 {
		if err := a.send(frames); err != nil {
			return err
		}
	}
	return nil
}

// openTransaction publishes much in a transaction that it does not end.
func openTransaction(a *attacker) error {
	if err := a.send(wire.AppendMethodFrame(nil, 1, &wire.TxSelect{})); err != nil {
		return err
	}
	frames := wire.AppendContent(nil, 1, &wire.BasicPublish{RoutingKey: "attacked"}, nil, make([]byte, 100_000), 131072)
	for range 200 {
		if err := a.send(frames); err != nil {
			return err
		}
	}
	return nil
}

// consumeDeaf publishes some and consumes without reading what comes.
func consumeDeaf(a *attacker) error {
	a.deaf.Store(true)
	if err := a.send(wire.AppendMethodFrame(nil, 1, &wire.BasicConsume{Queue: "attacked", NoAck: true})); err != nil {
		return err
	}
	frames := wire.AppendContent(nil, 1, &wire.BasicPublish{RoutingKey: "attacked"}, nil, make([]byte, 10_000), 131072)
	for range 200 {
		if err := a.send(frames); err != nil {
			return err
		}
	}
	return nil
}

// fanoutDeaf: each consumes from a queue of its own, and one publishes to all of them.
func fanoutDeaf(a *attacker) error {
	a.deaf.Store(true)
	name := fmt.Sprint("fanout-", a.number)
	b := wire.AppendMethodFrame(nil, 1, &wire.QueueDeclare{Queue: name, Exclusive: true})
	b = wire.AppendMethodFrame(b, 1, &wire.QueueBind{Queue: name, Exchange: "amq.fanout"})
	if err := a.send(wire.AppendMethodFrame(b, 1, &wire.BasicConsume{Queue: name, NoAck: true})); err != nil {
		return err
	}
	if a.number%200 != 199 {
		return nil
	}
	return a.send(wire.AppendContent(nil, 1, &wire.BasicPublish{Exchange: "amq.fanout"}, nil, make([]byte, mediumBody), 131072))
}

// getDeaf publishes some and asks for all without reading what comes.
func getDeaf(a *attacker) error {
	a.deaf.Store(true)
	frames := wire.AppendContent(nil, 1, &wire.BasicPublish{RoutingKey: "attacked"}, nil, make([]byte, mediumBody), 131072)
	get := wire.AppendMethodFrame(nil, 1, &wire.BasicGet{Queue: "attacked", NoAck: true})
	for range 10 {
		if err := a.send(append(frames, get...)); err != nil {
			return err
		}
	}
	return nil
}

// publishByHTTP publishes a body of 8 MB through the management API, several times.
func publishByHTTP(a *attacker) error {
	body := fmt.Sprintf(`{"properties":{},"routing_key":"attacked","payload":%q,"payload_encoding":"string"}`, strings.Repeat("x", 8_000_000))
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for range 4 {
		req, err := http.NewRequest(http.MethodPost, a.management+"/api/exchanges/%2F/amq.default/publish", strings.NewReader(body))
		if err != nil {
			return err
		}
		req.SetBasicAuth("guest", "guest")
		answer, err := client.Do(req)
		if err != nil {
			return err
		}
		_, _ = io.Copy(io.Discard, answer.Body) // what it says does not matter
		answer.Body.Close()
		a.moved.Add(int64(len(body)))
	}
	return nil
}

// fillOrHalf: some fill the memory with bodies, and the others come when that is done, with half a frame each.
func fillOrHalf(a *attacker) error {
	if a.number < 60 {
		return publishMedium(a)
	}
	return halfFrame(a)
}

// getByHTTP publishes some and asks the management API for all of it.
func getByHTTP(a *attacker) error {
	if a.number == 0 {
		if err := publishMedium(a); err != nil {
			return err
		}
	}
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	for range 4 {
		req, err := http.NewRequest(http.MethodPost, a.management+"/api/queues/%2F/attacked/get",
			strings.NewReader(`{"count":100,"ackmode":"ack_requeue_true","encoding":"base64"}`))
		if err != nil {
			return err
		}
		req.SetBasicAuth("guest", "guest")
		answer, err := client.Do(req)
		if err != nil {
			return err
		}
		n, _ := io.Copy(io.Discard, answer.Body) // cut or not
		answer.Body.Close()
		a.moved.Add(n)
	}
	return nil
}

// wellBehaved publishes small confirmed messages and consumes them.
type wellBehaved struct {
	ch         *amqp.Channel
	confirms   chan amqp.Confirmation
	deliveries <-chan amqp.Delivery
	trips      int
	slowest    time.Duration
}

func newWellBehaved(t *testing.T, s *server) *wellBehaved {
	t.Helper()
	// What the attackers write can keep a slow disk busy for longer than two short heartbeats, and with it
	// all processes of the small control group.
	conn, err := amqp.DialConfig(s.url("guest:guest", ""), amqp.Config{Heartbeat: attackPatience})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	w := &wellBehaved{}
	if w.ch, err = conn.Channel(); err != nil {
		t.Fatal(err)
	}
	_, err = w.ch.QueueDeclare("good", false, false, true, false, nil)
	if err == nil {
		err = w.ch.Confirm(false)
	}
	if err == nil {
		w.deliveries, err = w.ch.Consume("good", "", false, true, false, false, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	w.confirms = w.ch.NotifyPublish(make(chan amqp.Confirmation, 1))
	return w
}

func (w *wellBehaved) roundTrips(t *testing.T, n int) {
	t.Helper()
	for range n {
		began := time.Now()
		if err := w.roundTrip(t.Context()); err != nil {
			t.Fatalf("after %d round trips: %v", w.trips, err)
		}
		w.trips++
		w.slowest = max(w.slowest, time.Since(began))
	}
}

func (w *wellBehaved) roundTrip(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := w.ch.PublishWithContext(ctx, "", "good", false, false, amqp.Publishing{Body: make([]byte, 1000), DeliveryMode: amqp.Persistent})
	if err != nil {
		return err
	}
	select {
	case c, ok := <-w.confirms:
		if !ok || !c.Ack {
			return errors.New("not confirmed")
		}
	case <-ctx.Done():
		return errors.New("no confirm came")
	}
	select {
	case d, ok := <-w.deliveries:
		if !ok {
			return io.ErrUnexpectedEOF
		}
		return d.Ack(false)
	case <-ctx.Done():
		return errors.New("no delivery came")
	}
}
