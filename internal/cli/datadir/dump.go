package datadir

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/inspect"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
)

// dumping is the dump command with its flags.
type dumping struct {
	asJSON, bodies bool
	queue          string
	types          []string
	in             *inspect.Inspection
	out            *bufio.Writer
}

// RecordTypes returns the values of --type.
func RecordTypes() []string {
	return []string{"publish", "publish-large", "settled", "delivered", "returned", "died", "note", "queue", "queue-gone", "exchange", "exchange-gone",
		"binding", "binding-gone", "counters", "entry", "entry-gone", "seen"}
}

// DumpCommand is "warren dump".
func DumpCommand() *cobra.Command {
	d := &dumping{}
	cmd := &cobra.Command{
		Use:   "dump DIR",
		Short: "Print the records of a data directory, one per line",
		Long: `Dump prints the records in the log of a data directory, one per line, oldest first.
That includes records that no longer matter. It skips records that cannot be read;
"warren check" lists those. It changes nothing. Stop the broker that uses the
directory first.

The types of records are ` + strings.Join(RecordTypes(), ", ") + `.`,
		Example: `  warren dump ./warren-data --queue orders
  warren dump ./warren-data --type publish --json --bodies | jq -r .body`,
		Args: command.ExactArgs("DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, t := range d.types {
				if !slices.Contains(RecordTypes(), t) {
					return command.Usagef(cmd, "--type: there are no records of type %q", t)
				}
			}
			in, err := open(args[0])
			if err != nil {
				return err
			}
			defer in.Close()
			n, err := d.run(cmd.Context(), in, cmd.OutOrStdout())
			if err == nil && n == 0 {
				fmt.Fprintln(cmd.ErrOrStderr(), "no records, or none that match")
			}
			return err
		},
	}
	f := cmd.Flags()
	f.BoolVar(&d.asJSON, "json", false, "print each record as a JSON object")
	f.BoolVar(&d.bodies, "bodies", false, "print message bodies too")
	f.StringVar(&d.queue, "queue", "", "only records of the queues with this `NAME`")
	f.StringSliceVar(&d.types, "type", nil, "only records of this `TYPE`; repeat for more")
	return stdio.Streaming(cmd)
}

// run prints the selected records, and returns how many there were.
func (d *dumping) run(ctx context.Context, in *inspect.Inspection, w io.Writer) (printed int, err error) {
	d.in, d.out = in, bufio.NewWriterSize(w, 64<<10)
	err = in.Records(func(e seglog.Entry) error {
		if ctx.Err() != nil {
			return command.ErrInterrupted
		}
		l, ok := d.line(e)
		if !ok {
			return nil
		}
		printed++
		if !d.asJSON {
			_, err := d.out.WriteString(stdio.Visible(l.text()) + "\n")
			return err
		}
		return stdio.JSONEncoder(d.out).Encode(l)
	})
	if ferr := d.out.Flush(); err == nil {
		err = ferr
	}
	return printed, err
}

// DumpLine is one record. Fields that do not apply to its type are left out.
type DumpLine struct {
	LSN        uint64      `json:"lsn"`
	File       string      `json:"file"`
	Offset     int64       `json:"offset"`
	Time       time.Time   `json:"time"` // of the batch in which it was written
	Type       string      `json:"type"`
	VHost      *string     `json:"vhost,omitempty"`
	Name       *string     `json:"name,omitempty"`
	ID         uint64      `json:"id,omitempty"`
	Kind       string      `json:"exchange_type,omitempty"`
	Source     *string     `json:"source,omitempty"`
	Key        *string     `json:"routing_key,omitempty"`
	Exchange   *string     `json:"exchange,omitempty"`
	Arguments  []string    `json:"arguments,omitempty"`
	Queues     []dumpQueue `json:"queues,omitempty"`
	Notes      []dumpNote  `json:"notes,omitempty"`
	MessageID  string      `json:"message_id,omitempty"`
	BodyBytes  *uint64     `json:"body_bytes,omitempty"`
	Blob       string      `json:"blob,omitempty"` // the file that contains the body
	Body       *string     `json:"body,omitempty"`
	BodyBase64 []byte      `json:"body_base64,omitempty"`
	Error      string      `json:"error,omitempty"`
}

// dumpQueue is the part of a record that belongs to one queue: a message, or a range of
// messages.
type dumpQueue struct {
	ID       uint64 `json:"id"`
	Name     string `json:"queue,omitempty"`
	Priority int    `json:"priority,omitempty"`
	From     uint64 `json:"from"` // positions within the priority level
	To       uint64 `json:"to"`
	Returned uint32 `json:"returned,omitempty"`
	Failed   uint32 `json:"failed,omitempty"` // failed deliveries
	Died     string `json:"died,omitempty"`   // the reason
}

// dumpNote is an item of a died record that is no death.
type dumpNote struct {
	ID       uint64  `json:"id"`
	Name     string  `json:"queue,omitempty"`
	Kind     string  `json:"kind"`
	Priority int     `json:"priority,omitempty"`
	Position *uint64 `json:"position,omitempty"` // of the dead letter, or of a note that is unknown
	Era      *int    `json:"era,omitempty"`
	Value    uint64  `json:"value,string"`     // as a text, because a hash has too many digits for some readers
	Target   string  `json:"target,omitempty"` // the queue that has the dead letter

	text string
}

func (d *dumping) note(id queue.ID, f queue.Fact) dumpNote {
	level, pos := f.Seq.Split()
	n := dumpNote{ID: uint64(id), Name: d.in.QueueName(id), Kind: f.NoteKind().String(), Priority: level, Value: f.Note}
	switch f.NoteKind() {
	case queue.ArrivalNote:
		n.Position, n.Target = &pos, d.in.QueueName(queue.ID(f.Note))
		n.text = fmt.Sprintf("#%d arrived-in=%s", pos, nameOrID(n.Target, f.Note))
	case queue.ParksNote:
		n.text = fmt.Sprintf(" parking=%t", f.Note != 0)
	case queue.LayoutNote:
		n.text = fmt.Sprintf(" layout=%x", f.Note)
	case queue.EraNote:
		era := f.Era()
		n.Era, n.text = &era, fmt.Sprintf(" era=%d ends-before=%d", era, f.Note)
	default:
		n.Position, n.text = &pos, fmt.Sprintf(" unknown=%x:%x", pos, f.Note)
	}
	if level > 0 {
		n.text += fmt.Sprintf(" priority=%d", level)
	}
	return n
}

func nameOrID(name string, id uint64) string {
	if name == "" {
		return fmt.Sprintf("(queue %d)", id)
	}
	return name
}

// facts describes a record about messages of one queue. A died record that has only notes gets the type "note".
func (d *dumping) facts(l *DumpLine, f *store.Facts) {
	for _, x := range f.Ranges {
		if l.Type == "died" && x.Death().NoteKind() != queue.NoNote {
			l.Notes = append(l.Notes, d.note(f.Queue, x.Death()))
			continue
		}
		part := d.part(f.Queue, x.From, x.To, x.ReturnCounts)
		if x.Died == queue.Holding { // it has no name among the reasons that clients see
			part.Died = "holding"
		} else if x.Died != 0 {
			part.Died = x.Died.String()
		}
		l.Queues = append(l.Queues, part)
	}
	if len(l.Notes) > 0 && len(l.Queues) == 0 {
		l.Type = "note"
	}
}

// selects reports whether --type asks for records of this type.
func (d *dumping) selects(typ string) bool { return len(d.types) == 0 || slices.Contains(d.types, typ) }

func (d *dumping) part(id queue.ID, from, to queue.Seq, t queue.ReturnCounts) dumpQueue {
	level, first := from.Split()
	_, last := to.Split()
	return dumpQueue{ID: uint64(id), Name: d.in.QueueName(id), Priority: level, From: first, To: last, Returned: t.Returned, Failed: t.Failed}
}

// line converts a record to a line. ok is false if the record is not selected.
func (d *dumping) line(e seglog.Entry) (l DumpLine, ok bool) {
	l = DumpLine{LSN: uint64(e.LSN), File: fmt.Sprintf("log-%08d", e.Place.File()), Offset: e.Place.Offset(),
		Time: time.UnixMilli(e.TimeMillis).UTC(), Type: store.TypeName(e.Type)}
	if !d.selects(l.Type) && (l.Type != "died" || !d.selects("note")) {
		return l, false
	}
	r, err := store.Decode(e)
	if err != nil {
		l.Error = err.Error()
		return l, d.queue == ""
	}
	switch r := r.(type) {
	case *store.Published:
		d.message(&l, r)
	case *store.Facts:
		d.facts(&l, r)
		if !d.selects(l.Type) && (len(l.Notes) == 0 || !d.selects("note")) {
			return l, false
		}
	case *store.Definition:
		d.definition(&l, r)
	}
	if d.queue == "" {
		return l, true
	}
	named := l.Exchange == nil && l.Kind == "" && l.Name != nil && *l.Name == d.queue || len(l.Notes) > 0 && l.Notes[0].Name == d.queue
	return l, named || slices.ContainsFunc(l.Queues, func(q dumpQueue) bool { return q.Name == d.queue })
}

func (d *dumping) message(l *DumpLine, p *store.Published) {
	m := message.Record(p.Message)
	exchange, key, size := string(m.Exchange()), string(m.Key()), m.BodyBytes()
	l.Exchange, l.Key, l.BodyBytes, l.Blob = &exchange, &key, &size, p.BlobName()
	if props, err := m.Properties(); err == nil {
		l.MessageID = props.MessageID
	}
	p.Queues(func(id queue.ID, seq queue.Seq, times uint32) {
		l.Queues = append(l.Queues, d.part(id, seq, seq, queue.ReturnCounts{Returned: times}))
	})
	if !d.bodies {
		return
	}
	body, err := d.in.Body(nil, p)
	if err != nil {
		l.Error = err.Error()
		return
	}
	if utf8.Valid(body) {
		text := string(body)
		l.Body = &text
	} else {
		l.BodyBase64 = body
	}
}

func (d *dumping) definition(l *DumpLine, def *store.Definition) {
	l.ID = def.ID
	for _, f := range def.Args {
		l.Arguments = append(l.Arguments, fmt.Sprintf("%s=%s", f.Key, argument(f.Value)))
	}
	switch def.Kind {
	case store.Counters:
		return
	case store.QueueDeleted:
		name := d.in.QueueName(queue.ID(def.ID))
		l.Name = &name
		return
	case store.EntryPut, store.EntryDeleted:
		d.entry(l, &def.Entry)
		return
	case store.ExchangeDeclared, store.ExchangeDeleted:
		l.Kind = def.Type
	case store.Bound, store.Unbound:
		l.Source, l.Key = &def.Source, &def.Key
		if def.ToExchange {
			l.Kind = "to an exchange"
		} else if def.Name == "" {
			l.Kind = "to something that does not survive a restart"
		}
	}
	l.VHost, l.Name = &def.VHost, &def.Name
}

// entry describes an entry of the catalogue. It leaves out password hashes, because a
// dump is often shown to other people.
func (d *dumping) entry(l *DumpLine, e *catalog.Entry) {
	l.Kind, l.Name = e.Kind.String(), &e.Name
	if e.VHost != "" {
		l.VHost = &e.VHost
	}
	if e.Part != "" {
		l.Key = &e.Part
	}
	for _, f := range e.Value {
		if f.Key == "password_hash" {
			f.Value = "(not shown)"
		}
		l.Arguments = append(l.Arguments, fmt.Sprintf("%s=%s", f.Key, argument(f.Value)))
	}
}

func argument(v any) string {
	if t, ok := v.(amqp.Table); ok {
		return fmt.Sprintf("a table of %d", len(t))
	}
	return fmt.Sprint(v)
}

// text returns the line in a readable form.
func (l *DumpLine) text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d %s:%d %s", l.LSN, l.File, l.Offset, l.Type)
	for _, q := range l.Queues {
		fmt.Fprintf(&b, " %s#%d", nameOrID(q.Name, q.ID), q.From)
		if q.To != q.From {
			fmt.Fprintf(&b, "-%d", q.To)
		}
		if q.Priority > 0 {
			fmt.Fprintf(&b, " priority=%d", q.Priority)
		}
		if q.Returned > 0 {
			fmt.Fprintf(&b, " returned=%d", q.Returned)
		}
		if q.Failed > 0 {
			fmt.Fprintf(&b, " failed=%d", q.Failed)
		}
		if q.Died != "" {
			fmt.Fprintf(&b, " died=%s", q.Died)
		}
	}
	for _, n := range l.Notes {
		b.WriteString(" " + nameOrID(n.Name, n.ID) + n.text)
	}
	for _, f := range []struct {
		name  string
		value *string
	}{{"vhost", l.VHost}, {"source", l.Source}, {"name", l.Name}, {"exchange", l.Exchange}, {"key", l.Key}} {
		if f.value != nil {
			fmt.Fprintf(&b, " %s=%q", f.name, *f.value)
		}
	}
	if l.ID > 0 {
		fmt.Fprintf(&b, " id=%d", l.ID)
	}
	if l.Kind != "" {
		fmt.Fprintf(&b, " %s", l.Kind)
	}
	for _, a := range l.Arguments {
		b.WriteString(" " + a)
	}
	if l.MessageID != "" {
		fmt.Fprintf(&b, " id=%q", l.MessageID)
	}
	if l.BodyBytes != nil {
		fmt.Fprintf(&b, " %d bytes", *l.BodyBytes)
	}
	if l.Blob != "" {
		b.WriteString(" in " + l.Blob)
	}
	if l.Body != nil {
		fmt.Fprintf(&b, " %q", *l.Body)
	}
	if l.BodyBase64 != nil {
		fmt.Fprintf(&b, " %x", l.BodyBase64)
	}
	if l.Error != "" {
		b.WriteString(" ERROR " + l.Error)
	}
	return b.String()
}
