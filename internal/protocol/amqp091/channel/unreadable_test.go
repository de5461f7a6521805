package channel

import (
	"fmt"
	"testing"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/admin"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// A record turns out to be damaged when it is read. Whoever asks gets the next message, and the damaged one stays.
func TestRecordThatTurnsOutUnreadable(t *testing.T) {
	poll := func(noAck bool) func(*testing.T, *engine.Engine) int {
		return func(t *testing.T, e *engine.Engine) int {
			c, ch := open(t, e)
			if ok, err := ch.Get("q", noAck); !ok || err != nil {
				t.Fatal(ok, err)
			}
			got := drain(t, c)
			if len(got) != 1 {
				t.Fatalf("the answer is %v", got)
			}
			c.Close()
			return int(got[0].id)
		}
	}
	for name, c := range map[string]struct {
		first func(*testing.T, *engine.Engine) (id int)
		taken int
	}{
		"get": {poll(false), 0}, "get without ack": {poll(true), 1},
		"consumer": {func(t *testing.T, e *engine.Engine) int {
			c, ch := open(t, e)
			ch.Qos(1, false)
			consume(t, ch, Consume{Queue: "q"})
			got := map[uint64]bool{}
			waitIDs(t, c, got, 1)
			c.Close()
			for id := range got {
				return int(id)
			}
			return 0
		}, 0},
		"API": {func(t *testing.T, e *engine.Engine) (id int) {
			if err := (admin.Admin{Engine: e}).GetMessages("/", "q", rights.User{Name: "guest"}, 1, status.Take, func(m status.Message) bool {
				id = int(m.Body[7])
				return true
			}); err != nil {
				t.Fatal(err)
			}
			return id
		}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			const n = 30
			fsys := vfs.NewMem()
			e := openDurable(t, fsys)
			defer e.Abandon()
			conn, ch := open(t, e)
			declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true})
			for id := range uint64(n) {
				must(t, send(ch, publishing{key: "q", id: id + 1, bodyBytes: 150_000, persistent: true}))
				conn.Flush()
				must(t, settled(e))
			}
			damageBody(t, e, fsys, "q", 1)
			if id := c.first(t, e); id != 2 {
				t.Errorf("message %d comes first, want 2", id)
			}
			s := e.Queue("/", "q").Status()
			if got, want := fmt.Sprint(s.Ready, s.Unacked), fmt.Sprint(n-1-c.taken, 1); got != want {
				t.Errorf("ready and set aside: %s, want %s", got, want)
			}
		})
	}
}

// A body that turns out damaged fails the request, and costs no message: not those before it either.
func TestAPIGetOfADamagedBody(t *testing.T) {
	fsys := vfs.NewMem()
	e := openDurable(t, fsys)
	defer e.Abandon()
	conn, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true, Arguments: arguments("x-queue-type", "quorum", "x-delivery-limit", 0)})
	for _, p := range []publishing{{key: "q", id: 1}, large("q", 2), {key: "q", id: 3}} {
		must(t, send(ch, p))
	}
	conn.Flush()
	must(t, settled(e))
	if err := vfs.FlipBit(fsys, "/data/"+filesNamed(t, fsys, "blob-")[0], 200_000*8); err != nil {
		t.Fatal(err)
	}
	if err := (admin.Admin{Engine: e}).GetMessages("/", "q", rights.User{Name: "guest"}, 3, status.Take, func(status.Message) bool { return true }); err == nil {
		t.Error("no error")
	}
	sameIDs(t, "afterwards", idsIn(t, e, "q"), 1, 3)
	if n := e.Queue("/", "q").Status().Unacked; n != 1 {
		t.Errorf("%d messages are set aside", n)
	}
}
