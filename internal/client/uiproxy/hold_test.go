package uiproxy

import (
	"testing"

	"github.com/warrenmq/warren/internal/core/status"
)

// TestRoomAgain: once a job has ended most of what is held, the next look at the queue has room for more.
func TestRoomAgain(t *testing.T) {
	h := &hold{byID: map[status.MessageID]int{}}
	for i := range maxHeld {
		h.byID[status.MessageID(i)] = i
		h.messages = append(h.messages, &held{id: status.MessageID(i), gone: i != maxHeld-1})
		h.bytes += 500
	}
	var seen []status.MessageID
	if _, _, err := h.browse(start, func(m *status.Browsed) bool { seen = append(seen, m.ID); return false }); err != nil {
		t.Fatal(err)
	}
	if len(seen) != 1 || seen[0] != maxHeld-1 || h.full() || h.byID[maxHeld-1] != 0 {
		t.Errorf("%v are seen, %d are remembered", seen, len(h.messages))
	}
}

// TestLargeMessages: not a thousand at once are fetched of messages that are large.
func TestLargeMessages(t *testing.T) {
	h := &hold{messages: make([]*held, 100), bytes: 100 << 20}
	if n := h.room(); n < 100 || n > 156 {
		t.Errorf("room for %d messages of 1 MiB", n)
	}
	if h.bytes = maxHeldBytes + 1; h.room() != 1 {
		t.Errorf("room for %d messages", h.room())
	}
}
