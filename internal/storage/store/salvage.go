package store

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/storage/seglog"
)

// Records calls f for every record that can be read.
func (in *Inspection) Records(f func(seglog.Entry) error) error {
	_, err := in.checker.Scan(f)
	return err
}

// ErrNotEmpty says that the target directory of a salvage is not empty.
var ErrNotEmpty = errors.New("the directory is not empty")

// Salvage writes everything that could be read to a new directory.
func (in *Inspection) Salvage(dir string) error {
	names, err := in.fs.List(dir)
	if err == nil && len(names) > 0 {
		return fmt.Errorf("%s: %w", dir, ErrNotEmpty)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d, _, err := OpenDisk(DiskConfig{FS: in.fs, Dir: dir}, nothing{})
	if err != nil {
		return err
	}
	defs := slices.Concat(in.salvagedEntries(), in.Exchanges)
	for _, q := range in.Queues {
		defs = append(defs, q.Definition)
	}
	defs = append(defs, in.Bindings...)
	damaged := in.Damaged()
	if !damaged { // or an exchange would go at the next start because its other bindings are lost
		defs = append(defs, in.endedBindings...)
	}
	d.Define(append(defs, Definition{Kind: Counters, ID: in.LastID})...)
	// The notes about a queue as a whole come before its messages: they decide whether a policy's time to live applies.
	notes := make([]queue.NoteCursor, len(in.Queues))
	for i, q := range in.Queues {
		if facts, _ := q.m.TakeNotes(&notes[i], nil); len(facts) > 0 && err == nil {
			d.Facts(queue.ID(q.ID), facts)
			err = d.WaitRoom()
		}
	}
	if err == nil {
		err = in.copyMessages(d)
	}
	for i, q := range in.Queues {
		if err == nil {
			err = copyFacts(d, q)
		}
		if err == nil && !damaged { // a target may have lost its copy, and two are better than none
			err = in.copyArrivals(d, q, &notes[i])
		}
	}
	if err == nil {
		err = d.WaitDurable(d.End())
	}
	if err != nil {
		d.Abandon()
		return err
	}
	return d.Close()
}

// copyMessages writes the messages that some queue holds.
func (in *Inspection) copyMessages(d *Disk) error {
	copied := map[uint64]*Blob{}
	return in.Records(func(e seglog.Entry) error {
		return in.eachHeld(e, func(p *Published, holders []holder) error {
			if p.Blob != 0 && copied[p.Blob] == nil {
				b, err := in.copyBlob(d, p)
				if err != nil {
					return err
				}
				copied[p.Blob] = b
			}
			if err := copyHeld(d, p, holders, copied[p.Blob], false); err != nil {
				return err
			}
			// The log says that a message has come back to its held key by a record for a place that is taken.
			back := slices.DeleteFunc(holders, func(h holder) bool {
				e, _ := h.q.m.At(h.seq)
				return !e.Flags.CameBack()
			})
			if len(back) == 0 {
				return nil
			}
			return copyHeld(d, p, back, copied[p.Blob], true)
		})
	})
}

// copyArrivals writes which targets have the dead letters that wait in a queue. It leaves out streams,
// because nothing here says whether their files are whole.
func (in *Inspection) copyArrivals(d *Disk, q *InspectedQueue, at *queue.NoteCursor) error {
	for more := true; more; {
		var facts []queue.Fact
		facts, more = q.m.TakeNotes(at, nil)
		facts = slices.DeleteFunc(facts, func(f queue.Fact) bool {
			target := in.byID[queue.ID(f.Note)]
			if target == nil {
				return false
			}
			typ, _ := target.Args.Get("x-queue-type")
			return typ == topology.Stream.String()
		})
		if err := d.WaitRoom(); err != nil {
			return err
		}
		d.Facts(queue.ID(q.ID), facts)
	}
	return nil
}

// salvagedEntries returns the catalogue. It adds every virtual host of which anything was found,
// because the definition of the virtual host may be in the unreadable part. If the directory comes from
// a version without a catalogue, the result is empty: then the virtual hosts are in the configuration.
func (in *Inspection) salvagedEntries() (defs []Definition) {
	if len(in.Entries) > 0 {
		found := slices.Concat(in.Exchanges, in.Bindings)
		for _, q := range in.Queues {
			found = append(found, q.Definition)
		}
		for _, d := range found {
			if _, ok := in.catalog.Get(catalog.Key{Kind: catalog.VHosts, Name: d.VHost}); !ok {
				_ = in.catalog.Put(catalog.VHost{}.Entry(d.VHost))
			}
		}
	}
	for _, e := range in.catalog.Entries() {
		defs = append(defs, Definition{Kind: EntryPut, Entry: e})
	}
	return defs
}

// copyHeld writes a message for the queues that hold it. back is as in PutBack.
func copyHeld(d *Disk, p *Published, holders []holder, blob *Blob, back bool) error {
	if err := d.WaitRoom(); err != nil {
		return err
	}
	g := d.Reserve(1, PublishedBytes(len(holders), len(p.Message), blob), false)
	b, _ := g.Publish(p, len(holders), len(holders), blob)
	for i, h := range holders {
		PutQueue(b, i, queue.ID(h.q.ID), h.seq, true, h.count)
	}
	if back {
		PutBack(b)
	}
	g.Done()
	return nil
}

// copyFacts writes which messages were delivered before, came back or died.
func copyFacts(d *Disk, q *InspectedQueue) error {
	var at queue.Cursor
	for more := true; more; {
		var facts []queue.Fact
		more = q.m.Walk(&at, func(h queue.Held) {
			if h.ReturnCounts.Returned > 0 {
				facts = append(facts, queue.Fact{Kind: queue.Returned, Seq: h.Seq, ReturnCounts: h.ReturnCounts})
			}
			if h.Unsettled || h.Entry.Flags&queue.Redelivered != 0 && h.ReturnCounts.Returned == 0 {
				facts = append(facts, queue.Fact{Kind: queue.Delivered, Seq: h.Seq, To: h.Seq})
			}
			if h.Died != 0 {
				facts = append(facts, queue.Fact{Kind: queue.Died, Seq: h.Seq, Reason: h.Died})
			}
		})
		if err := d.WaitRoom(); err != nil {
			return err
		}
		d.Facts(queue.ID(q.ID), facts)
	}
	return nil
}

// nothing is a Restorer for an empty directory.
type nothing struct{}

func (nothing) Begin(Recovery)                         {}
func (nothing) Publish(*Published, Ref) (int, error)   { return 0, nil }
func (nothing) Fact(queue.ID, queue.Fact) error        { return nil }
func (nothing) Define(*Definition) error               { return nil }
func (nothing) Tails(queue.ID, []uint64) error         { return nil }
func (nothing) Page(queue.ID, *queue.Image) bool       { return false }
func (nothing) ColdPage(queue.ID, queue.ColdPage) bool { return false }
