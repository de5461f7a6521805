package queue

import (
	"maps"
	"slices"
)

// A queue knows some things that are in no page of its index: which targets have a dead letter that still waits for
// others, where its eras end, and whether messages are parked in it. It logs them as notes, which are Died facts with a
// Note. Versions that know no notes read such a fact as a repeated death, or as one of a message that does not exist.
// Checkpoints contain no notes, so each checkpoint logs them again; see TakeNotes.

// These are the positions of notes that are about no message. No queue ever has that many messages. Bits 53
// and 54 are the kind, and bits 45 to 52 the version of its encoding, which is 0; see docs/internals/format/store.md.
const (
	eraNote    = 1 << 55 // plus the number of the era, in each level that it has messages in
	layoutNote = eraNote | 1<<54
	parksNote  = eraNote | 1<<53
)

// NoteBits is the size of Fact.Note.
const NoteBits = 56

// arrivalBits is the size of the ID in a note about a dead letter. The bits above it are the version, which is 0.
const arrivalBits = 48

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

// NoteKind says what a note is about.
type NoteKind uint8

// The kinds of notes. Fact.Note is their value.
const (
	NoNote      NoteKind = iota // a death and nothing more
	ArrivalNote                 // the ID of a target that has the dead letter
	ParksNote                   // 1 in a parking queue, else 0
	LayoutNote                  // see layoutID
	EraNote                     // where an era ends in the level of Fact.Seq; see Fact.Era
	UnknownNote                 // a kind or a version that only a later program knows
)

// String returns the name that the documentation uses.
func (k NoteKind) String() string {
	return [...]string{"", "arrival", "parking", "layout", "era", "unknown"}[k]
}

// NoteKind returns what kind of note a Died fact has.
func (f Fact) NoteKind() NoteKind {
	switch pos := f.Seq.pos(); {
	case pos == parksNote:
		return ParksNote
	case pos == layoutNote:
		return LayoutNote
	case pos >= eraNote && pos < eraNote+maxEras:
		return EraNote
	case pos >= eraNote || f.Note>>arrivalBits != 0:
		return UnknownNote
	case f.Note != 0:
		return ArrivalNote
	}
	return NoNote
}

// Era returns the era of an EraNote. The oldest is 0.
func (f Fact) Era() int { return int(f.Seq.pos() - eraNote) }

// RestoreNote takes the note of a Died fact, if it knows it, while the queue is rebuilt. It follows RestoreDied.
func (m *Machine) RestoreNote(f Fact) {
	switch f.NoteKind() {
	case ParksNote:
		if m.parks = f.Note != 0; m.ParksRestored != nil {
			m.ParksRestored(m.parks)
		}
	case LayoutNote:
		m.backlog = backlog{layout: f.Note, noted: true}
	case EraNote:
		m.restoreEra(f.Era(), f.Seq.level(), f.Note)
	case ArrivalNote:
		m.eachLive(f.Seq, f.Seq, func(*list, *page, uint64) { m.addArrival(f.Seq, f.Reason, Target{ID(f.Note), true}) })
	}
}

// NoteCursor is the position of a walk over a queue's notes. The zero value is the beginning.
type NoteCursor struct {
	begun bool
	left  []Seq
}

// TakeNotes continues a walk, and appends notes that still hold. The host has to log them before it unlocks the queue.
// more says that the walk is not finished. The first call returns the notes that are about no message, and only these.
func (m *Machine) TakeNotes(c *NoteCursor, facts []Fact) (_ []Fact, more bool) {
	if !c.begun {
		c.begun, c.left = true, slices.Collect(maps.Keys(m.arrived))
		if m.parks {
			facts = append(facts, m.noteOfParks())
		}
		if m.dropDoneEras(); m.cfg.Layout != "" || m.backlog.layout != 0 || len(m.backlog.eras) > 0 {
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
