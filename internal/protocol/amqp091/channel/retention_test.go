package channel

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// idleStream is a stream that got a message each minute for ten minutes, each in a segment of its
// own, and gets no more.
type idleStream struct {
	t     *testing.T
	e     *engine.Engine
	clock *handClock
	disk  *vfs.Fault // nil: in memory
}

const idleBodyBytes = 270_000 // more than a chunk

func newIdleStream(t *testing.T, onDisk bool, args ...amqp.Field) *idleStream {
	s := &idleStream{t: t, clock: newHandClock()}
	if onDisk {
		s.disk = vfs.NewFault(vfs.NewMem())
	}
	s.start()
	t.Cleanup(func() { s.e.Abandon() })
	_, ch := open(t, s.e)
	declareStream(t, ch, "s", append(args, amqp.Field{Key: "x-stream-max-segment-size-bytes", Value: int64(1)})...)
	for _, id := range upTo(10) {
		s.pass(time.Minute)
		must(t, send(ch, publishing{key: "s", id: id, bodyBytes: idleBodyBytes, persistent: true}))
		ch.conn.Flush()
		probe(s.e).Wait()
	}
	return s
}

func (s *idleStream) start() {
	config := engine.Config{Configured: rootVHost, Clock: s.clock}
	if s.disk != nil {
		config = durableConfig(s.disk, s.clock)
	}
	var err error
	if s.e, err = engine.New(config); err != nil {
		s.t.Fatal(err)
	}
}

func (s *idleStream) pass(d time.Duration) {
	s.clock.advance(d)
	probe(s.e).Wait()
}

func (s *idleStream) limit(key string, value any) {
	setPolicy(s.t, s.e, catalog.Policies, "p", "^s$", arguments(key, value))
	probe(s.e).Wait()
}

// has wants the newest n messages, and no others.
func (s *idleStream) has(when string, n int) {
	s.t.Helper()
	if got := inStream(s.t, s.e, "s", "first"); !slices.Equal(got, upTo(10)[10-n:]) {
		s.t.Errorf("%s: the stream has %v, want the newest %d", when, got, n)
	}
}

func TestRetentionWithoutWrites(t *testing.T) {
	for name, onDisk := range map[string]bool{"on the disk": true, "in memory": false} {
		t.Run("size by policy "+name, func(t *testing.T) {
			s := newIdleStream(t, onDisk)
			s.has("without a limit", 10)
			s.limit("max-length-bytes", 3*idleBodyBytes+10_000)
			if bytes := probe(s.e).Alarm().Budget.Streams.Load(); bytes > 7*idleBodyBytes { // with chunks for consumers
				t.Errorf("%d bytes of memory are counted", bytes)
			}
			s.has("with the policy", 3)
			s.limit("max-length-bytes", 0)
			s.has("the newest segment stays", 1)
		})
		t.Run("age by policy "+name, func(t *testing.T) {
			s := newIdleStream(t, onDisk)
			s.limit("max-age", "330s")
			s.has("with the policy", 7) // a segment is as old as the first message of the next one
			s.pass(time.Minute)
			s.has("a minute later", 6)
			clearPolicy(t, s.e, catalog.Policies, "p")
			s.pass(time.Hour)
			s.has("without the policy", 6)
		})
		t.Run("age by argument "+name, func(t *testing.T) {
			s := newIdleStream(t, onDisk, amqp.Field{Key: "x-max-age", Value: "1h"})
			s.pass(50 * time.Minute)
			s.has("before the time", 10)
			s.pass(4*time.Minute + time.Second)
			s.has("after the time", 7)
			s.pass(time.Hour)
			s.has("much later", 1)
		})
	}
}

func TestRetentionIsPreviewed(t *testing.T) {
	s := newIdleStream(t, true)
	p := catalog.Policy{Pattern: "^s$", ApplyTo: "all", Definition: arguments("max-length-bytes", 3*idleBodyBytes+10_000)}
	effects, err := s.e.PreviewPolicies("/", put(p.Entry(catalog.Policies, "/", "p")))
	if err != nil || len(effects.Queues) != 1 || effects.Queues[0].Dropped != 7 {
		t.Errorf("%+v, %v; want 7 dropped", effects.Queues, err)
	}
	s.pass(time.Minute)
	s.has("after the preview", 10)
}

// What became too old while the broker was down goes at the start, and the rest when its time comes.
func TestRetentionAfterAStart(t *testing.T) {
	s := newIdleStream(t, true, amqp.Field{Key: "x-max-age", Value: "1h"})
	s.e.Abandon()
	s.clock.advance(54*time.Minute + time.Second)
	s.start()
	s.pass(time.Millisecond)
	s.has("after the start", 7)
	s.e.Abandon()
	if !passesCheck(t, s.disk) {
		t.Error("check finds damage")
	}
	s.start()
	s.pass(time.Minute)
	s.has("after another start", 6)
}

func TestRetentionEndsADiskAlarm(t *testing.T) {
	s := newIdleStream(t, true)
	s.disk.SetFree(1 << 20)
	s.e.SetMinFreeDisk(2 << 20)
	if !probe(s.e).Alarm().Disk() {
		t.Fatal("there is no alarm")
	}
	s.limit("max-length-bytes", idleBodyBytes)
	if s.e.LookAtDisk(); probe(s.e).Alarm().Disk() {
		t.Error("the alarm stays")
	}
}

// Old segments go although the disk has no room for the messages that wait.
func TestRetentionComesBeforeAWrite(t *testing.T) {
	s := newIdleStream(t, true)
	s.disk.Add(vfs.Rule{Kinds: vfs.OpCreate, Name: "segment-*", Err: syscall.ENOSPC})
	_, ch := open(t, s.e)
	must(t, send(ch, publishing{key: "s", id: 11, bodyBytes: idleBodyBytes, persistent: true}))
	ch.conn.Flush()
	probe(s.e).Wait()
	s.limit("max-length-bytes", 0)
	if n := s.e.Queue("/", "s").Status().Ready; n != 2 {
		t.Errorf("%d messages, want the newest segment and the one that waits", n)
	}
}

// A segment that cannot be deleted keeps those behind it, so that there is no gap.
func TestRetentionTriesAgain(t *testing.T) {
	s := newIdleStream(t, true)
	s.disk.Add(vfs.Rule{Kinds: vfs.OpRemove, Name: "segment-*0", Err: syscall.EIO})
	s.limit("max-length-bytes", 0)
	s.pass(time.Minute)
	s.has("while the disk fails", 10)
	s.disk.Clear()
	s.pass(time.Minute)
	s.has("when it works again", 1)
}
