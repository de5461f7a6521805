package store

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Inspection describes the contents of a data directory. It was read without changing the directory.
type Inspection struct {
	Log *seglog.Checked
	// Checkpoint is the file that the manifest names, "" if there is none.
	Checkpoint string
	// Bad lists the parts of the checkpoint and the log that cannot be read, and invalid records.
	Bad       []seglog.BadSpot
	Queues    []*InspectedQueue // sorted by virtual host and name
	Exchanges []Definition
	Bindings  []Definition
	LastID    uint64          // the highest queue id given out
	Entries   []catalog.Entry // the catalogue, in the order of catalog.Catalog.Entries
	// Blobs is the number of files with a large body that messages have, and BlobBytes their size.
	// LeftBlobs is the number of files that no message needs any more. A start removes these.
	Blobs, LeftBlobs int
	BlobBytes        int64

	fs      vfs.FS
	dir     string
	checker *seglog.Checker
	byID    map[queue.ID]*InspectedQueue
	gone    map[queue.ID]bool
	names   map[queue.ID]string // names of all queues, including deleted ones
	topo    map[string]Definition
	catalog *catalog.Catalog
	order   []string // keys of topo
	from    seglog.LSN
	known   map[pageKey]bool // pages that a damaged checkpoint still contained
	partial bool             // the checkpoint is damaged, so the whole log is replayed
	// topology says that the checkpoint contains all definitions, even if other parts are damaged.
	topology      bool
	image         queue.Image // the page being read
	blobs         inspectedBlobs
	endedBindings []Definition // bindings without a destination; see topology.DropUnbound
}

// InspectedQueue is a durable queue as a start would find it.
type InspectedQueue struct {
	Definition
	Orphan      bool  // its definition is lost, and VHost and Name are invented
	Messages    int   // messages that can be read
	BodyBytes   int64 // size of their bodies
	Redelivered int   // how many of them were delivered before
	Unreadable  []Unreadable
	Saved       uint64 // a stream's files contain all messages before this offset

	m *queue.Machine
}

// Unreadable is a message that a queue's index names but that cannot be read.
type Unreadable struct {
	File   string
	Offset int64
}

type pageKey struct {
	q      queue.ID
	level  int
	number uint64
}

// Damaged reports whether any durable data cannot be read.
func (in *Inspection) Damaged() bool {
	for _, q := range in.Queues {
		if len(q.Unreadable) > 0 || q.Orphan {
			return true
		}
	}
	return len(in.Bad) > 0
}

// Inspect reads a data directory. It returns the errors of seglog.OpenChecker. Damage is not an error;
// the Inspection describes it.
func Inspect(fsys vfs.FS, dir string) (*Inspection, error) {
	in := &Inspection{fs: fsys, dir: dir, byID: map[queue.ID]*InspectedQueue{}, gone: map[queue.ID]bool{},
		names: map[queue.ID]string{}, topo: map[string]Definition{}, catalog: catalog.New(), known: map[pageKey]bool{}}
	var err error
	if in.checker, err = seglog.OpenChecker(fsys, dir); err != nil {
		return nil, err
	}
	in.blobs = inspectBlobs(fsys, dir)
	in.readCheckpoint()
	if in.Log, err = in.checker.Scan(in.replay); err != nil {
		in.Close()
		return nil, err
	}
	in.Bad = append(in.Bad, in.Log.Bad...)
	if err := in.verify(); err != nil {
		in.Close()
		return nil, err
	}
	in.Blobs, in.BlobBytes, in.LeftBlobs = in.blobs.sum()
	for _, q := range in.byID {
		in.Queues = append(in.Queues, q)
	}
	slices.SortFunc(in.Queues, func(a, b *InspectedQueue) int {
		// Damage can hide a deletion. Then the newer queue comes first, and a start gives it the name.
		return cmp.Or(strings.Compare(a.VHost+"\x00"+a.Name, b.VHost+"\x00"+b.Name), cmp.Compare(b.ID, a.ID))
	})
	in.Entries = in.catalog.Entries()
	listed := make(map[string]bool, len(in.order)) // a definition that was deleted and declared again is in the list twice
	for _, key := range in.order {
		if d, ok := in.topo[key]; ok && !listed[key] {
			listed[key] = true
			switch {
			case d.Kind == ExchangeDeclared:
				in.Exchanges = append(in.Exchanges, d)
			case d.Name == "":
				in.endedBindings = append(in.endedBindings, d)
			default:
				in.Bindings = append(in.Bindings, d)
			}
		}
	}
	return in, nil
}

// Close unlocks the directory.
func (in *Inspection) Close() { in.checker.Close() }

// QueueName returns the name that the queue has or had, "" if it is not known.
func (in *Inspection) QueueName(id queue.ID) string { return in.names[id] }

func (in *Inspection) problem(file string, at int64, format string, args ...any) {
	in.Bad = append(in.Bad, seglog.BadSpot{File: file, Offset: at, Why: fmt.Sprintf(format, args...)})
}

// readCheckpoint reads everything that is readable in the checkpoint.
func (in *Inspection) readCheckpoint() {
	ckpt := in.checker.Checkpoint()
	if in.checker.Rebuilt() {
		ckpt = in.newestCheckpoint()
		in.checker.Assume(ckpt)
	}
	if ckpt.Name == "" {
		return
	}
	in.Checkpoint, in.from = ckpt.Name, ckpt.From
	if !in.readSections(ckpt.Name) {
		in.partial = true
	}
}

// newestCheckpoint looks for the newest complete checkpoint, for use when the manifest is lost.
func (in *Inspection) newestCheckpoint() (ckpt seglog.Checkpoint) {
	names, err := in.fs.List(in.dir)
	if err != nil {
		return ckpt
	}
	newest := 0
	for _, name := range names {
		digits, ok := strings.CutPrefix(name, checkpointPrefix)
		n, err := strconv.Atoi(digits)
		if !ok || err != nil || n <= newest {
			continue
		}
		if from, ok := in.wholeCheckpoint(name); ok {
			newest, ckpt = n, seglog.Checkpoint{Name: name, From: from}
		}
	}
	return ckpt
}

// wholeCheckpoint returns the LSN from which a checkpoint needs the log. ok is false if the file is
// incomplete.
func (in *Inspection) wholeCheckpoint(name string) (from seglog.LSN, ok bool) {
	s, closeFile, err := in.sections(name)
	if err != nil {
		return 0, false
	}
	defer closeFile()
	for {
		typ, payload, err := s.next()
		switch {
		case err != nil:
			return 0, false
		case typ == secBegin && len(payload) == 12:
			r := definitionReader{b: payload[4:]}
			from = seglog.LSN(r.u64())
		case typ == secEnd:
			return from, from > 0
		}
	}
}

func (in *Inspection) sections(name string) (s *sectionReader, closeFile func(), err error) {
	f, err := in.fs.OpenRead(filepath.Join(in.dir, name))
	if err != nil {
		return nil, nil, err
	}
	size, err := f.Size()
	if err != nil {
		f.Close() // read only
		return nil, nil, err
	}
	return &sectionReader{name: name, in: io.NewSectionReader(f, 0, size)}, func() { f.Close() }, nil
}

// readSections applies the sections that can be read. It returns true if these are all sections.
func (in *Inspection) readSections(name string) (whole bool) {
	s, closeFile, err := in.sections(name)
	if err != nil {
		in.problem(name, 0, "the checkpoint cannot be opened: %v", err)
		return false
	}
	defer closeFile()
	whole = true
	for n := uint64(0); ; n++ {
		at := s.at
		typ, payload, err := s.next()
		if err != nil {
			in.problem(name, at, "%v", err)
			whole = false
			if !s.skip() {
				return false
			}
			continue
		}
		if n == 0 && (typ != secBegin || len(payload) != 12 || !knownCheckpoint(payload)) {
			in.problem(name, at, "%v", ErrFormat)
			return false
		}
		if typ == secEnd && whole && (len(payload) != 8 || binary.LittleEndian.Uint64(payload) != n) {
			in.problem(name, at, "sections are missing")
			return false
		}
		if typ == secEnd {
			return whole
		}
		if typ == secDefinition && whole && len(payload) > 0 && payload[0] == recCounters {
			in.topology = true // it is the last definition
		}
		if err := in.section(typ, payload); err != nil {
			in.problem(name, at, "%v", err)
			whole = false
		}
	}
}

// skip skips a section with a wrong checksum if its length is plausible.
func (s *sectionReader) skip() bool {
	if s.need(secHeaderBytes) != nil {
		return false
	}
	r := definitionReader{b: s.buf[s.r:][:4]}
	n := int(r.u8()) | int(r.u8())<<8 | int(r.u8())<<16 | int(r.u8())<<24
	n += secHeaderBytes + secCRCBytes
	if n > maxSectionBytes || s.need(n) != nil {
		return false
	}
	s.r += n
	s.at += int64(n)
	return true
}

func (in *Inspection) section(typ uint8, payload []byte) error {
	switch typ {
	case secTails:
		r := definitionReader{b: payload}
		if q := in.byID[queue.ID(r.u64())]; q != nil {
			q.Saved = r.u64() // means something for streams only
		}
		return nil
	case secBegin, secBlobs: // each record says which blob it names
		return nil
	case secDefinition:
		if len(payload) == 0 {
			return fmt.Errorf("%w: an empty definition", ErrFormat)
		}
		d, err := parseDefinition(payload[0], payload[1:])
		if err != nil {
			return err
		}
		return in.define(&d)
	case secPage:
		id, ok := parsePage(payload, &in.image)
		if !ok {
			return fmt.Errorf("%w: a page of %d bytes", ErrFormat, len(payload))
		}
		in.page(id)
		return nil
	case secColdPage:
		id, at, ok := parseColdSection(payload)
		if !ok {
			return fmt.Errorf("%w: a cold page of %d bytes", ErrFormat, len(payload))
		}
		if err := in.loadPage(id, at); err != nil {
			return err
		}
		in.page(id)
		return nil
	}
	return fmt.Errorf("%w: a section of type %d", ErrFormat, typ)
}

// page restores the page in in.image.
func (in *Inspection) page(id queue.ID) {
	in.known[pageKey{id, in.image.Level, in.image.Number}] = true
	in.queue(id).m.RestoreImage(&in.image)
}

// loadPage reads a cold page into in.image.
func (in *Inspection) loadPage(id queue.ID, at queue.ColdPage) error {
	f, err := in.fs.OpenRead(filepath.Join(in.dir, pageFileName(pagePlaceFile(at.Cold.Place))))
	if err != nil {
		return fmt.Errorf("a page of this queue: %w", err)
	}
	defer f.Close()
	return readColdPage(f, id, at, &in.image)
}

// newInspected makes the machine of a queue. The machine gets the levels that the data name.
func newInspected() *queue.Machine { return queue.New(queue.Config{Durable: true, MaxPriority: -1}, 0) }

// queue returns the queue with this id. If nothing defines the queue, it invents a definition.
func (in *Inspection) queue(id queue.ID) *InspectedQueue {
	q := in.byID[id]
	if q == nil {
		q = &InspectedQueue{Definition: Definition{Kind: QueueDeclared, ID: uint64(id), VHost: "/",
			Name: SalvagedName(uint64(id))}, Orphan: true,
			m: newInspected()}
		in.byID[id] = q
		in.LastID = max(in.LastID, uint64(id))
	}
	return q
}

// SalvagedName is the name of a queue whose own name is lost, or belongs to another queue.
func SalvagedName(id uint64) string { return fmt.Sprintf("salvaged-queue-%d", id) }

// define applies a definition. The error says why a start would refuse it.
func (in *Inspection) define(d *Definition) error {
	if err := checkType(d); err != nil {
		return fmt.Errorf("%q in virtual host %q: %w", d.Name, d.VHost, err)
	}
	switch d.Kind {
	case Counters:
		in.LastID = max(in.LastID, d.ID)
	case QueueDeclared:
		in.defineQueue(d)
	case QueueDeleted:
		in.gone[queue.ID(d.ID)] = true
		if q := in.byID[queue.ID(d.ID)]; q != nil {
			delete(in.byID, queue.ID(d.ID))
			in.unbind(func(b *Definition) bool { return !b.ToExchange && b.VHost == q.VHost && b.Name == q.Name })
		}
	case ExchangeDeclared, Bound:
		key := topologyKey(d)
		if _, ok := in.topo[key]; !ok {
			in.order = append(in.order, key)
		}
		in.topo[key] = *d
	case ExchangeDeleted:
		x := *d
		x.Kind = ExchangeDeclared
		delete(in.topo, topologyKey(&x))
		in.unbind(func(b *Definition) bool {
			return b.VHost == d.VHost && (b.Source == d.Name || b.ToExchange && b.Name == d.Name)
		})
	case Unbound:
		b := *d
		b.Kind = Bound
		delete(in.topo, topologyKey(&b))
	case EntryPut:
		return in.catalog.Restore(d.Entry)
	case EntryDeleted:
		in.catalog.Delete(d.Entry.Key)
		if d.Entry.Kind == catalog.VHosts {
			in.dropVHost(d.Entry.Name)
		}
	}
	return nil
}

// checkType returns an error for a queue or an exchange of a type that this version does not know.
func checkType(d *Definition) (err error) {
	switch d.Kind {
	case QueueDeclared:
		_, err = topology.CheckStoredQueue(d.Args)
	case ExchangeDeclared:
		_, err = topology.CheckStoredExchange(d.Name, d.Type, d.Args)
	}
	return err
}

// dropVHost removes everything that belonged to a deleted virtual host.
func (in *Inspection) dropVHost(name string) {
	for id, q := range in.byID {
		if q.VHost == name {
			delete(in.byID, id)
			in.gone[id] = true
		}
	}
	for key, d := range in.topo {
		if d.VHost == name {
			delete(in.topo, key)
		}
	}
}

func (in *Inspection) defineQueue(d *Definition) {
	id := queue.ID(d.ID)
	in.LastID = max(in.LastID, d.ID)
	in.names[id] = d.Name
	if q := in.byID[id]; q != nil {
		if q.Orphan { // its messages came first, because the log before them is gone
			q.Definition, q.Orphan = *d, false
		}
		return
	}
	in.byID[id] = &InspectedQueue{Definition: *d, m: newInspected()}
}

func (in *Inspection) unbind(gone func(*Definition) bool) {
	for key, d := range in.topo {
		if d.Kind == Bound && gone(&d) {
			delete(in.topo, key)
		}
	}
}

func topologyKey(d *Definition) string {
	return fmt.Sprintf("%d\x00%s\x00%s\x00%s\x00%s\x00%t\x00%x", d.Kind, d.VHost, d.Name, d.Source, d.Key, d.ToExchange,
		amqp.AppendTable(nil, bindingArgs(d)))
}

func bindingArgs(d *Definition) amqp.Table {
	if d.Kind == Bound {
		return d.Args
	}
	return nil
}

// replay applies a record as a start would. If the checkpoint is damaged, it also applies the records
// before the checkpoint.
func (in *Inspection) replay(e seglog.Entry) error {
	r, err := Decode(e)
	if err != nil {
		in.problem(logFileName(refAt(e.Place)), e.Place.Offset(), "LSN %d: %v", e.LSN, err)
		return nil
	}
	before := e.LSN < in.from
	if before && !in.partial {
		return nil
	}
	switch r := r.(type) {
	case *Definition:
		if before && in.topology {
			break
		}
		if err := in.define(r); err != nil {
			in.problem(logFileName(refAt(e.Place)), e.Place.Offset(), "LSN %d: %v", e.LSN, err)
		}
	case *Published:
		in.publish(r, publishRef(e), before)
	case *Facts:
		in.facts(r, before)
	}
	return nil
}

// passed reports whether a record from before the checkpoint is outdated, because the checkpoint has the
// message's page.
func (in *Inspection) passed(q queue.ID, s queue.Seq, before bool) bool {
	level, pos := s.Split()
	return before && in.known[pageKey{q, level, pos / queue.PageLen}]
}

func (in *Inspection) publish(p *Published, at Ref, before bool) {
	e := queue.Entry{Ref: uint64(at), BodyBytes: uint32(message.Record(p.Message).BodyBytes()), Flags: queue.Persistent}
	p.Queues(func(id queue.ID, seq queue.Seq, count uint32) {
		if in.gone[id] || in.passed(id, seq, before) || before && in.topology && in.byID[id] == nil {
			return // the queue has been deleted, or the checkpoint knows better
		}
		q := in.queue(id)
		if !q.m.Restore(seq, e, p.Time, p.TTLMillis, count) {
			q.m.RestoreAgain(seq, e, p.Time, p.TTLMillis, p.IsBack())
		}
	})
}

func (in *Inspection) facts(f *Facts, before bool) {
	q := in.byID[f.Queue]
	if q == nil {
		return
	}
	for _, r := range f.Ranges {
		if in.passed(f.Queue, r.From, before) {
			continue
		}
		switch f.Type {
		case recSettled:
			q.m.RestoreSettled(r.From, r.To, func(queue.Entry) {})
		case recDelivered:
			q.m.RestoreDelivered(r.From, r.To)
		case recReturned:
			q.m.RestoreReturned(r.From, r.ReturnCounts)
		case recDied:
			q.m.RestoreDied(r.From, r.Died)
			q.m.RestoreNote(r.Death())
		}
	}
}

// verify reads the log again and compares it with the queues: each message must be where its queue's
// index says.
func (in *Inspection) verify() error {
	_, err := in.checker.Scan(func(e seglog.Entry) error {
		return in.eachHeld(e, func(p *Published, holders []holder) error {
			for _, h := range holders {
				h.q.Messages++
				h.q.BodyBytes += int64(message.Record(p.Message).BodyBytes())
			}
			return nil
		})
	})
	for _, q := range in.byID {
		var at queue.Cursor
		for more := true; more; {
			more = q.m.Walk(&at, func(h queue.Held) {
				if h.Entry.Flags&queue.Redelivered != 0 {
					q.Redelivered++
				}
			})
		}
		if q.Messages < q.m.ReadyCount() {
			in.findUnreadable(q)
		}
	}
	return err
}

// holder is a queue that holds a message.
type holder struct {
	q     *InspectedQueue
	seq   queue.Seq
	count uint32
}

// eachHeld calls f for a publish record if some queue still needs it.
func (in *Inspection) eachHeld(e seglog.Entry, f func(p *Published, holders []holder) error) error {
	if e.Type != recPublish && e.Type != recPublishLarge {
		return nil
	}
	p, err := parsePublish(e.Type, e.Payload)
	if err != nil {
		return nil // replay has reported it
	}
	var holders []holder
	p.Queues(func(id queue.ID, seq queue.Seq, count uint32) {
		if q := in.byID[id]; q != nil && q.m.Holds(seq, uint64(publishRef(e))) {
			holders = append(holders, holder{q, seq, count})
		}
	})
	if len(holders) == 0 || !in.blobs.whole(&p, publishRef(e)) {
		return nil
	}
	return f(&p, holders)
}

// findUnreadable lists the messages of a queue that cannot be read.
func (in *Inspection) findUnreadable(q *InspectedQueue) {
	have := map[uint64]bool{}
	_, err := in.checker.Scan(func(e seglog.Entry) error {
		return in.eachHeld(e, func(_ *Published, holders []holder) error {
			for _, h := range holders {
				if h.q == q {
					have[uint64(publishRef(e))] = true
				}
			}
			return nil
		})
	})
	if err != nil {
		return // cannot happen: the visitor returns no errors
	}
	var at queue.Cursor
	for more := true; more; {
		more = q.m.Walk(&at, func(h queue.Held) {
			r := Ref(h.Entry.Ref)
			if u, ok := in.blobs.lost[r]; ok {
				q.Unreadable = append(q.Unreadable, u)
			} else if !have[uint64(r)] {
				q.Unreadable = append(q.Unreadable, Unreadable{logFileName(r), r.place().Offset()})
			}
		})
	}
}
