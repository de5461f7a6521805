package channel

import (
	"encoding/binary"
	"testing"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/engine/admin"
	"github.com/warrenmq/warren/internal/engine/queues"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// browsed walks over a queue in steps of 100 messages, as a page does, and returns the ids of the
// test's messages with their names.
func browsed(t *testing.T, e *engine.Engine, name string) (ids []uint64, names []status.MessageID) {
	t.Helper()
	for from, more := queues.BrowseStart, true; more; {
		n := 0
		var err error
		from, more, err = e.Browse("/", name, from, 8, func(m *status.Browsed) bool {
			if m.Unreadable != "" || len(m.Body) != 8 {
				t.Fatalf("message %d: %q, %d bytes", m.ID, m.Unreadable, len(m.Body))
			}
			ids, names = append(ids, binary.BigEndian.Uint64(m.Body)), append(names, m.ID)
			n++
			return n < 100
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return ids, names
}

// TestBrowseColdPages: a queue whose index and bodies are on the disk shows all of it, and delivers
// all of it afterwards as if nobody had looked.
func TestBrowseColdPages(t *testing.T) {
	const n = 10 * 256
	e := longQueue(t, vfs.NewMem(), n)
	defer e.Close()
	ids, _ := browsed(t, e, "q")
	wantIDs(t, ids, 1, n)
	_, ch := open(t, e)
	for id := range uint64(20) {
		ok, err := ch.Get("q", false)
		if err != nil || !ok {
			t.Fatal(ok, err)
		}
		got := drain(t, ch.conn)[0]
		if got.method.(*wire.BasicGetOk).Redelivered || got.id != id+1 {
			t.Fatalf("message %d: %+v", id+1, got)
		}
	}
	out := 0
	e.Browse("/", "q", queues.BrowseStart, 0, func(m *status.Browsed) bool {
		if m.State == queue.Out {
			out++
		}
		return m.State == queue.Out
	})
	if out != 20 {
		t.Errorf("%d messages are shown as unacknowledged, want 20", out)
	}
}

// TestMover moves messages from the middle of a queue; one has no way to go, and stays.
func TestMover(t *testing.T) {
	const n = 10 * 256
	e := longQueue(t, vfs.NewMem(), n)
	defer e.Close()
	_, ch := open(t, e)
	declare(t, ch, &wire.QueueDeclare{Queue: "to", Durable: true})
	_, names := browsed(t, e, "q")
	m, err := admin.Admin{Engine: e}.NewMover("/", rights.User{Name: "guest"})
	if err != nil {
		t.Fatal(err)
	}
	for first := 700; first < 1300; first += 100 {
		var tags, numbers []uint64
		var taken []status.Message
		for _, id := range names[first : first+100] {
			msg, tag, ok, err := m.Take("q", id)
			if err != nil || !ok {
				t.Fatalf("message %d: %v %v", id, ok, err)
			}
			if _, _, again, err := m.Take("q", id); again || err != nil {
				t.Fatalf("message %d was taken twice: %v", id, err)
			}
			taken, tags = append(taken, msg), append(tags, tag)
		}
		for i, msg := range taken {
			p := status.Publication{Key: "to", Properties: msg.Properties, Body: msg.Body}
			if first+i == 1000 {
				p.Key = "nowhere"
			}
			number, err := m.Publish(t.Context(), status.Move{Publication: p})
			if err != nil {
				t.Fatal(err)
			}
			numbers = append(numbers, number)
		}
		if err := m.Wait(t.Context()); err != nil {
			t.Fatal(err)
		}
		for i, number := range numbers {
			result := m.Outcome(number)
			arrived, refused := result == status.Accepted, result == status.Refused
			if arrived == (first+i == 1000) || refused {
				t.Errorf("message %d: arrived %v, refused %v", first+i, arrived, refused)
			}
			if arrived {
				if err := m.Settle(tags[i]); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	m.Close()
	moved, _ := browsed(t, e, "to")
	left, _ := browsed(t, e, "q")
	if len(moved) != 599 || len(left) != n-599 {
		t.Errorf("%d messages have moved and %d are left, want 599 and %d", len(moved), len(left), n-599)
	}
	if left[700] != 1001 || left[701] != 1301 {
		t.Errorf("behind the gap are %d and %d, want 1001, which had no way to go, and 1301", left[700], left[701])
	}
}
