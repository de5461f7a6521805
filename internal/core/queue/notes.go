package queue

import (
	"maps"
	"slices"
)

// A queue knows some things that are in no page of its index: which targets have a dead letter that still waits for
// others, where its eras end, and whether messages are parked in it. It logs them as notes, which are Died facts with a
// Note. Versions that know no notes read such a fact as a repeated death, or as one of a message that does not exist.
// Checkpoints contain no notes, so each checkpoint logs them again; see TakeNotes.

// These are the positions of notes that are about no message. No queue ever has that many messages.
const (
	eraNote    = 1 << 55 // plus the number of the era, in each level that it has messages in
	layoutNote = eraNote | 1<<54
	parksNote  = eraNote | 1<<53
)

// NoteBits is the size of Fact.Note.
const NoteBits = 56

// notesAtOnce is for how many dead letters TakeNotes returns notes at a time.
const notesAtOnce = 256

func noteAt(level int, pos, note uint64) Fact {
	return Fact{Kind: Died, Seq: makeSeq(level, pos), Note: note}
}

// Target is a queue that has got a dead letter.
type Target struct {
	ID ID
	// Durable: a restart must not make the queue forget this target.
	Durable bool
}

// arrivals are the targets that have a dead letter which others could not take yet.
type arrivals struct {
	why Reason
	at  []Target
}

// Arrived returns the targets that have a dead letter already. The caller must not change the list.
func (m *Machine) Arrived(s Seq) []Target { return m.arrived[s].at }

// NoteArrival notes that a target has got a dead letter that stays for others, so that it does not get it again.
func (m *Machine) NoteArrival(d *Dead, t Target, out *Output) {
	t.Durable = t.Durable && d.Entry.Flags&Persistent != 0
	m.addArrival(d.Seq, d.Reason, t)
	if t.Durable {
		out.Facts = append(out.Facts, Fact{Kind: Died, Seq: d.Seq, Reason: d.Reason, Note: uint64(t.ID)})
	}
}

func (m *Machine) addArrival(s Seq, why Reason, t Target) {
	if m.arrived == nil {
		m.arrived = make(map[Seq]arrivals)
	}
	if at := m.arrived[s].at; !slices.Contains(at, t) {
		m.arrived[s] = arrivals{why, append(at, t)}
	}
}

// NoteParks notes whether the queue is a parking queue. The machine only keeps this for the host; see ParksRestored.
func (m *Machine) NoteParks(parks bool, out *Output) {
	m.parks = parks
	if m.cfg.Durable {
		out.Facts = append(out.Facts, m.noteOfParks())
	}
}

func (m *Machine) noteOfParks() Fact {
	if m.parks {
		return noteAt(0, parksNote, 1)
	}
	return noteAt(0, parksNote, 0)
}

// RestoreNote takes the note of a Died fact, if it has one, while the queue is rebuilt. It follows RestoreDied.
func (m *Machine) RestoreNote(f Fact) {
	switch level, pos := f.Seq.Split(); {
	case pos == parksNote:
		if m.parks = f.Note != 0; m.ParksRestored != nil {
			m.ParksRestored(m.parks)
		}
	case pos == layoutNote:
		m.backlog = backlog{layout: f.Note, noted: true}
	case pos >= eraNote && pos < eraNote+maxEras:
		m.restoreEra(int(pos-eraNote), level, f.Note)
	case f.Note != 0:
		m.eachLive(f.Seq, f.Seq, func(*list, *page, uint64) { m.addArrival(f.Seq, f.Reason, Target{ID(f.Note), true}) })
	}
}

// NoteCursor is the position of a walk over a queue's notes. The zero value is the beginning.
type NoteCursor struct {
	begun bool
	left  []Seq
}

// TakeNotes continues a walk, and appends notes that still hold. The host has to log them before it unlocks the queue.
// more says that the walk is not finished.
func (m *Machine) TakeNotes(c *NoteCursor, facts []Fact) (_ []Fact, more bool) {
	if !c.begun {
		c.begun, c.left = true, slices.Collect(maps.Keys(m.arrived))
		if m.parks {
			facts = append(facts, m.noteOfParks())
		}
		if m.dropDoneEras(); m.cfg.Layout != "" || len(m.backlog.eras) > 0 {
			facts = m.appendEras(facts)
		}
		return facts, len(c.left) > 0
	}
	part := c.left[:min(len(c.left), notesAtOnce)]
	c.left = c.left[len(part):]
	slices.Sort(part)
	for _, s := range part {
		a := m.arrived[s]
		for _, t := range a.at {
			if t.Durable {
				facts = append(facts, Fact{Kind: Died, Seq: s, Reason: a.why, Note: uint64(t.ID)})
			}
		}
	}
	return facts, len(c.left) > 0
}
