package admin

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// rig is an engine, and a Mover of the user guest. With fsys it has a data directory.
type rig struct {
	*testing.T
	Admin
	user    rights.User
	mover   *Mover
	abandon func() // ends the engine as a crash would
}

func newRig(t *testing.T, fsys vfs.FS) *rig {
	c := engine.Config{Configured: func(engine.LastConfigured) []catalog.Entry {
		return []catalog.Entry{catalog.VHost{}.Entry("/"), catalog.User{Hashing: catalog.SHA256, AllVHosts: true}.Entry("guest")}
	}}
	if fsys != nil {
		c.Disk = &engine.DiskConfig{FS: fsys, Dir: "/data", FileBytes: 1 << 20, HandJanitor: true}
	}
	e, err := engine.New(c)
	r := &rig{T: t, Admin: Admin{e}, user: rights.User{Name: "guest"}}
	r.must(err)
	r.abandon = sync.OnceFunc(e.Abandon)
	t.Cleanup(r.abandon)
	r.mover, err = r.NewMover("/", r.user)
	r.must(err)
	return r
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) declare(name string, args ...amqp.Field) {
	r.Helper()
	r.must(r.DeclareQueue("/", r.user, topology.DeclareQueue{Name: name, Durable: true, Args: args}))
}

func (r *rig) publish(p status.Publication) {
	r.Helper()
	if routed, err := r.PublishMessage(r.Context(), "/", r.user, p); !routed {
		r.Fatal(routed, err)
	}
}

func (r *rig) messages(queue string) (list []*status.Browsed) {
	r.Helper()
	_, _, err := r.Browse("/", queue, queues.BrowseStart, 1<<20, func(m *status.Browsed) bool { list = append(list, m); return true })
	r.must(err)
	return list
}

func (r *rig) takeFirst(queue string) (status.Message, uint64) {
	r.Helper()
	m, tag, ok, err := r.mover.Take(queue, r.messages(queue)[0].ID)
	if !ok {
		r.Fatal(ok, err)
	}
	return m, tag
}

func TestEachCopyHasItsResult(t *testing.T) {
	r := newRig(t, vfs.NewMem())
	r.declare("room")
	r.declare("deleted")
	r.declare("full", amqp.Field{Key: "x-max-length", Value: int32(0)}, amqp.Field{Key: "x-overflow", Value: "reject-publish"})
	r.declare("unique", amqp.Field{Key: "x-message-deduplication", Value: true})
	copies := []struct {
		to    string
		again bool
		want  status.Result
	}{
		{"room", false, status.Accepted}, {"deleted", false, status.Unroutable}, {"full", false, status.Refused}, {"missing", false, status.Unroutable},
		{"unique", false, status.Accepted}, {"unique", false, status.Duplicate}, {"unique", true, status.Accepted}, {"room", false, status.Accepted},
	}
	props := amqp.Properties{Flags: amqp.FlagHeaders | amqp.FlagDeliveryMode, DeliveryMode: 2, Headers: amqp.Table{{Key: "x-deduplication-header", Value: "a"}}}
	var numbers []uint64
	for _, c := range copies {
		n, err := r.mover.Publish(r.Context(), status.Move{Publication: status.Publication{Key: c.to, Properties: props}, Again: c.again})
		r.must(err)
		numbers = append(numbers, n)
		if _, err := r.mover.Publish(r.Context(), status.Move{Publication: status.Publication{Exchange: "missing"}}); err == nil {
			t.Fatal("a missing exchange is no error")
		}
	}
	if got := r.mover.Outcome(numbers[0]); got == status.Accepted {
		t.Error("a copy is accepted before it is stored")
	}
	r.must(r.DeleteQueue("/", r.user, "deleted", false, true))
	r.must(r.mover.Wait(r.Context()))
	for i, c := range copies {
		if got := r.mover.Outcome(numbers[i]); got != c.want {
			t.Errorf("copy %d, to %s: %s, want %s", i, c.to, got, c.want)
		}
	}
}

func TestCopyIsTheSameMessage(t *testing.T) {
	for _, props := range []amqp.Properties{{}, {Flags: amqp.FlagHeaders}, {
		Flags: amqp.FlagHeaders | amqp.FlagPriority | amqp.FlagContentType | amqp.FlagTimestamp | amqp.FlagUserID, UserID: "guest",
		Headers: amqp.Table{{Key: "z", Value: int64(1)<<62 + 1}, {Key: "a", Value: int8(0)}, {Key: "b", Value: []byte{0}}, {Key: "v", Value: nil}},
	}} {
		r := newRig(t, nil)
		r.declare("from", amqp.Field{Key: "x-queue-type", Value: "quorum"})
		r.declare("to")
		r.publish(status.Publication{Key: "from", Properties: props, Body: make([]byte, 300_000)})
		r.must(r.GetMessages("/", "from", r.user, 1, status.PutBackFailed, func(status.Message) bool { return true })) // deliveries get counts now
		was := r.messages("from")[0]
		m, tag := r.takeFirst("from")
		n, err := r.mover.Publish(r.Context(), status.Move{
			Publication: status.Publication{Key: "to", Properties: m.Properties, Body: m.Body}, Shown: &status.Route{Exchange: m.Exchange, Key: m.Key}})
		r.must(errors.Join(err, r.mover.Wait(r.Context())))
		if r.mover.Outcome(n) != status.Accepted {
			t.Fatal("the copy is not accepted")
		}
		r.must(r.mover.Settle(tag))
		is := r.messages("to")[0]
		if is.Key != "from" || !reflect.DeepEqual(is.Properties, was.Properties) || len(is.Body) != len(was.Body) || len(r.messages("from")) != 0 {
			t.Errorf("key %q, %d bytes, %+v; want %+v", is.Key, len(is.Body), is.Properties, was.Properties)
		}
	}
}

// A message that one failed delivery would end is as it was, however a mover lets go of it.
func TestGivingBackIsNoDelivery(t *testing.T) {
	crash := func(r *rig, fsys vfs.FS) *rig {
		r.must(r.Sync())
		r.abandon()
		return newRig(r.T, fsys)
	}
	for name, letGo := range map[string]func(r *rig, fsys vfs.FS, tag uint64) *rig{
		"given back":                func(r *rig, _ vfs.FS, tag uint64) *rig { r.must(r.mover.GiveBack(tag)); return r },
		"closed":                    func(r *rig, _ vfs.FS, _ uint64) *rig { r.mover.Close(); return r },
		"crash":                     func(r *rig, fsys vfs.FS, _ uint64) *rig { return crash(r, fsys) },
		"given back before a crash": func(r *rig, fsys vfs.FS, tag uint64) *rig { r.must(r.mover.GiveBack(tag)); return crash(r, fsys) },
		"crash after a checkpoint": func(r *rig, fsys vfs.FS, _ uint64) *rig {
			r.must(engine.Probe{Engine: r.Engine}.Janitor().Checkpoint(func() bool { return false }))
			return crash(r, fsys)
		},
	} {
		t.Run(name, func(t *testing.T) {
			fsys := vfs.NewMem()
			r := newRig(t, fsys)
			r.declare("q", amqp.Field{Key: "x-queue-type", Value: "quorum"}, amqp.Field{Key: "x-delivery-limit", Value: int32(0)},
				amqp.Field{Key: "x-delayed-retry-type", Value: "all"}, amqp.Field{Key: "x-delayed-retry-min", Value: int32(3_600_000)})
			r.publish(status.Publication{Key: "q"})
			_, tag := r.takeFirst("q")
			if held := r.Unacked("/", "q", 10); len(held) != 1 || held[0].User != "guest" {
				t.Errorf("listed as unacked: %v", held)
			}
			if list := letGo(r, fsys, tag).messages("q"); len(list) != 1 || list[0].State != queue.Ready || list[0].Redelivered || list[0].Returned != 0 {
				t.Errorf("%d messages: %+v", len(list), list)
			}
		})
	}
}

func TestAlarmPausesAMover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, nil)
		r.declare("q")
		alarm := r.mover.s.Alarm()
		alarm.SetDisk(true)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error, 1)
		publish := func(ctx context.Context) {
			_, err := r.mover.Publish(ctx, status.Move{Publication: status.Publication{Key: "q"}})
			done <- errors.Join(err, r.mover.Wait(t.Context()))
		}
		go publish(ctx)
		synctest.Wait()
		cancel()
		if err := <-done; !errors.Is(err, context.Canceled) {
			t.Errorf("after its context has ended: %v", err)
		}
		go publish(t.Context())
		synctest.Wait()
		if len(done)+len(r.messages("q")) > 0 {
			t.Error("it publishes during an alarm")
		}
		alarm.SetDisk(false)
		r.must(<-done)
		if n := len(r.messages("q")); n != 1 {
			t.Errorf("%d messages after the alarm", n)
		}
	})
}
