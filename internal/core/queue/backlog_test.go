package queue

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Messages that a job has picked and messages that consumers have both hold up their key, in whatever order they end.
func TestPickedMessagesHoldTheirKey(t *testing.T) {
	for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 0, 2}} {
		cfg := NoLimits()
		cfg.Keyed = true
		m := New(cfg, 0)
		var out Output
		var seqs []Seq
		for ref := range uint64(4) {
			m.Enqueue(0, Message{Entry: Entry{Ref: ref + 1}, Priority: m.Subqueue(7, true), TTLMillis: -1}, &out)
			seqs = append(seqs, out.LastSeq)
		}
		m.Get(0, false, &out)
		m.Pick(0, seqs[1], &out)
		m.Pick(0, seqs[2], &out)
		for _, i := range order {
			if d, ok := m.Get(0, false, &out); ok {
				t.Fatalf("%v: message %d is handed out while message %d is out", order, d.Entry.Ref, i+1)
			}
			m.Return(seqs[i], Undelivered, &out)
		}
		if d, _ := m.Get(0, false, &out); d.Seq != seqs[0] {
			t.Errorf("%v: message %d comes first", order, d.Entry.Ref)
		}
	}
}

// learnBacklog does for a machine what its host does. keys are by reference.
func learnBacklog(m *Machine, keys map[uint64]uint64) {
	if m.fair == nil {
		return
	}
	var page []Held
	for at, more := (Cursor{}), true; more; {
		page, _, more = m.Backlog(&at, page[:0])
		for _, h := range page {
			m.LearnBacklog(h.Seq, keys[h.Entry.Ref], true)
		}
	}
	m.BacklogLearned(true)
}

// In random histories, layouts change while consumers have messages, return them, and the queue restarts. No message is handed out
// while an older one with its value is ready. In a keyed queue, no older one is out either. In the end everything drains.
func TestBacklogKeepsItsOrder(t *testing.T) {
	for seed := range histories() {
		rng := rand.New(rand.NewPCG(seed, 5))
		cfg := NoLimits()
		cfg.Durable, cfg.Ranked = true, seed%2 == 1
		keys, unacked := map[uint64]uint64{}, map[uint64]Seq{} // by reference
		var live []uint64
		var out Output
		keyOf := func(ref uint64, _ []byte) (uint64, bool) { return keys[ref], true }
		m := New(cfg, 0)
		m.KeyOf = keyOf
		get := func() bool {
			d, ok := m.Get(0, false, &out)
			for _, older := range live[:max(slices.Index(live, d.Entry.Ref), 0)] {
				if _, isOut := unacked[older]; keys[older] == keys[d.Entry.Ref] && (!isOut || cfg.Keyed) {
					t.Fatalf("seed %d: message %d is handed out before %d, which is out: %v", seed, d.Entry.Ref, older, isOut)
				}
			}
			if ok {
				unacked[d.Entry.Ref] = d.Seq
			}
			return ok
		}
		end := func(i int, ack bool) {
			s, isOut := unacked[live[i]]
			delete(unacked, live[i])
			if isOut && ack {
				m.Settle(s, &out)
				live = slices.Delete(live, i, i+1)
			} else if isOut {
				m.Return(s, Requeue, &out)
			}
		}
		for ref := uint64(1); ref < 2000; ref++ {
			out.Reset()
			switch what := rng.IntN(200); {
			case what < 4:
				cfg.Layout = []string{"", "fair", "key", "another key"}[what]
				cfg.Fair, cfg.Keyed = what == 1, what > 1
				m.Reconfigure(cfg.Settings, &out)
				learnBacklog(m, keys)
			case what == 4:
				m = restartedWithNotes(cfg, m)
				m.KeyOf = keyOf
				for held, i := unowned(m), 0; i < len(held); i++ {
					m.Own(uint8(held[i].Seq.level()), keys[held[i].Entry.Ref])
				}
				learnBacklog(m, keys)
				clear(unacked)
			case what < 60:
				keys[ref], live = uint64(rng.IntN(12)*100), append(live, ref)
				msg := Message{Entry: Entry{Ref: ref, Flags: Persistent}, Priority: UsualRank, TTLMillis: -1}
				if m.fair != nil {
					msg.Priority = m.Subqueue(keys[ref], true)
				}
				m.Enqueue(0, msg, &out)
			case what < 120:
				get()
			case len(live) > 0:
				end(rng.IntN(min(len(live), 8)), what < 190)
			}
		}
		for len(live) > 0 {
			if !get() && len(unacked) == 0 {
				t.Fatalf("seed %d: %d messages are held for ever", seed, len(live))
			}
			for i := len(live) - 1; i >= 0; i-- {
				end(i, true)
			}
		}
		if m.Get(0, false, &out); m.HasBacklog() {
			t.Errorf("seed %d: an empty queue has a backlog", seed)
		}
	}
}

func unowned(m *Machine) (held []Held) {
	if m.fair != nil {
		held, _ = m.Unowned()
	}
	return held
}

// restartedWithNotes makes a queue from a checkpoint of another one, and from the notes behind that checkpoint.
func restartedWithNotes(cfg Config, old *Machine) *Machine {
	m := New(cfg, 0)
	m.RestoreTails(old.Tails())
	var img Image
	for at := (Cursor{}); old.TakeImage(&at, &img); {
		m.RestoreImage(&img)
	}
	notes, _ := old.TakeNotes(&NoteCursor{}, nil)
	for _, f := range notes {
		m.RestoreDied(f.Seq, f.Reason)
		m.RestoreNote(f)
	}
	var out Output
	m.Restored(0, &out)
	m.ResumeLayout(&out)
	return m
}

// A policy may apply from a start on, without a note: the log got another format, or the broker crashed too early.
func TestLayoutThatBeginsWithAStart(t *testing.T) {
	cfg := NoLimits()
	cfg.Durable = true
	m := New(cfg, 0)
	var out Output
	m.Enqueue(0, Message{Entry: Entry{Ref: 1, Flags: Persistent}, TTLMillis: -1}, &out)
	for ref, layout := range []string{"key", "another key"} {
		cfg.Keyed, cfg.Layout = true, layout
		m = restartedWithNotes(cfg, m)
		m.Enqueue(0, Message{Entry: Entry{Ref: uint64(ref + 2), Flags: Persistent}, Priority: m.Subqueue(uint64(9-ref), true), TTLMillis: -1}, &out)
	}
	for want := uint64(1); want <= 3; want++ {
		if d, _ := m.Get(0, true, &out); d.Entry.Ref != want {
			t.Fatalf("message %d comes instead of %d", d.Entry.Ref, want)
		}
	}
}
