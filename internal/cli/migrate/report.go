package migrate

import (
	"fmt"
	"io"
	"text/tabwriter"

	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/client/migrate"
)

// notes says why a task has left messages behind, and what has changed in those that it has moved.
func (t *task) notes() (parts []string) {
	switch {
	case t.why != "" && !t.now.empty():
		parts = append(parts, t.why)
	case t.err != nil:
		parts = append(parts, stdio.OneLine(text(t.err)))
	}
	parts = append(parts, t.now.notReady()...)
	if t.result.StandIn.Load() {
		parts = append(parts, "consumers see the exchange "+migrate.StandIn(t.name))
	}
	if n := t.result.WithoutUserID.Load(); n > 0 {
		parts = append(parts, fmt.Sprintf("%d without their user_id", n))
	}
	return parts
}

// preview prints what a run would do.
func (m *migration) preview(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "to move\t  queue")
	for _, t := range m.list() {
		movable, notes := t.now.ready, t.notes()
		if t.why != "" && movable > 0 {
			movable, notes[0] = 0, fmt.Sprintf("%d would stay: %s", t.now.ready, t.why)
		}
		if t.now.heldKeys > 0 && t.now.waiting == 0 && movable > 0 { // such messages count as ready until a consumer asks for them
			notes = append(notes, "some may stay, because dead letters hold their keys (redrive those before you move them, or release the keys)")
		}
		fmt.Fprintf(w, "%d\t  %s\n", movable, printable(t.String()+joinNotes(notes)))
	}
	return w.Flush()
}

// report prints the result for each queue. It returns an error if one of them still has messages.
func (m *migration) report(out io.Writer) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "before\tmoved\tredelivered\tleft\t  queue")
	unfinished := 0
	for _, t := range m.list() {
		// After an error, an empty queue proves nothing: it may have been deleted with its messages.
		if !t.now.empty() || t.err != nil {
			unfinished++
		}
		fmt.Fprintf(w, "%d\t%d\t%d\t%d\t  %s\n", t.before, t.result.Moved.Load(), t.result.Redelivered.Load(), t.now.total(), printable(t.String()+joinNotes(t.notes())))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	moved, _ := m.totals()
	if unfinished > 0 {
		return fmt.Errorf("%s moved, %s not moved completely; the remaining messages are still on the source",
			stdio.Count(moved, "message"), stdio.Count(unfinished, "queue"))
	}
	_, err := fmt.Fprintf(out, "%s moved, %s\n", stdio.Count(moved, "message"), printable(m.verdict()))
	return err
}

// verdict says what is known about the source when the chosen queues are empty.
func (m *migration) verdict() string {
	switch {
	case m.others.places > 0:
		return fmt.Sprintf("the chosen queues are empty; the source still has %s in %s", stdio.Count(m.others.messages, "message"), stdio.Count(m.others.places, "other queue"))
	case m.vhost != "":
		return "nothing is left in virtual host " + m.vhost
	case !m.from.administers():
		return fmt.Sprintf("the queues that user %q can see are empty; only an administrator sees all virtual hosts", m.from.who.Name)
	}
	return "nothing is left"
}
