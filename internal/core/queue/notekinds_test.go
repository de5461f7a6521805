package queue

import "testing"

func TestNotesOfLaterVersionsAreSkipped(t *testing.T) {
	const version1 = 1 << 45
	for name, f := range map[string]Fact{
		"kind":    noteAt(0, layoutNote|parksNote, 1),
		"parking": noteAt(0, parksNote|version1, 1),
		"layout":  noteAt(0, layoutNote|version1, 1),
		"era":     noteAt(3, eraNote|version1, 1),
		"arrival": {Kind: Died, Reason: Rejected, Note: 1<<arrivalBits | 7},
	} {
		m := New(NoLimits(), 0)
		m.Restore(0, Entry{Ref: 1, Flags: Persistent}, 0, -1, 0)
		m.RestoreDied(f.Seq, f.Reason)
		m.RestoreNote(f)
		kept, more := m.TakeNotes(new(NoteCursor), nil)
		if f.NoteKind() != UnknownNote || len(kept) > 0 || more || m.ReadyCount() != 1 {
			t.Errorf("%s: taken for %q; the queue has %d messages and the notes %v, %t", name, f.NoteKind(), m.ReadyCount(), kept, more)
		}
	}
}
