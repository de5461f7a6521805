package durable

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/message"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/topology"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Config configures how a data directory is looked after.
type Config struct {
	Store store.DiskConfig
	// MinFreeBytes is the free space below which publishers are blocked. If it is 0, they are
	// blocked when there is hardly any space left.
	MinFreeBytes uint64
	// CompactSlackBytes is how much of the log has to be dead before messages are moved out of the
	// file with the fewest live bytes; 0 means 1 GiB.
	CompactSlackBytes int64
	// IndexBytes bounds the memory for queues' indexes; 0 means DefaultIndexBytes.
	IndexBytes int64
	// ByHand: the janitor does nothing by itself, and a test calls Janitor.Round.
	ByHand bool
	Logger *slog.Logger
}

// Open recovers the contents of a data directory into an engine, and looks after the directory from
// then on.
func Open(c Config, e Engine) (*Janitor, error) {
	r := &restorer{e: e, queues: make(map[queue.ID]*restored), now: e.Now(), stalePolicies: make(map[string]bool)}
	disk, report, err := store.OpenDisk(c.Store, r)
	if err != nil {
		return nil, err
	}
	e.UseLog(disk, time.UnixMilli(report.LastTimeMillis))
	messages := r.finish(disk)
	e.Restored(r.lastID)
	if !report.Fresh {
		c.Logger.Info("recovered", "queues", len(r.queues), "messages", messages, "records", report.Records,
			"clean_shutdown", report.Clean, "torn_tail_bytes", report.CutBytes, "written_again", report.Reappended)
	}
	j := newJanitor(&c, e, disk)
	j.afterReplay(report)
	if !c.ByHand {
		j.start()
	}
	return j, nil
}

// afterReplay decides when the next checkpoint is due. The log that this start has read counts as
// written since the last checkpoint, because the next start would have to read it again. Otherwise
// a broker that always runs only for a short time would never make a checkpoint.
func (j *Janitor) afterReplay(report *seglog.Report) {
	j.checkpointed.Store(-report.ReadBytes)
	if report.Records > longReplayRecords {
		j.checkpointed.Store(-1 << 60) // due at once: many small records take long to read
	}
	if replayTooLong(report, j.checkpointDueBytes()) && j.fits() {
		// A checkpoint has been due for long, but the broker never ran long enough to make one.
		j.logger.Info("writing a checkpoint first, because much of the log had to be read", "bytes", report.ReadBytes, "files", report.ReadFiles)
		if err := j.checkpointAnyway(j.checkpointBytes(), never); err != nil {
			j.logger.Warn("cannot write a checkpoint; the next start will take longer", "error", err)
		}
		j.dropUnused()
	}
}

func never() bool { return false }

// replayTooLong reports whether this start had to read so much that the broker must not serve
// clients before a checkpoint has shortened the next start. That is twice the amount that makes a
// checkpoint due, or the log files of many starts.
func replayTooLong(report *seglog.Report, dueBytes int64) bool {
	return report.ReadBytes > 2*dueBytes || report.ReadFiles > LongReplayFiles
}

const (
	// longReplayRecords is how many records a start may read before a checkpoint is due at once.
	longReplayRecords = 200_000
	// LongReplayFiles is how many log files a start may read without making a checkpoint before it
	// serves clients. Each start makes a new log file.
	LongReplayFiles = 64
)

// restorer rebuilds queues and topology from the log.
type restorer struct {
	e      Engine
	disk   store.Recovery
	queues map[queue.ID]*restored
	lastID uint64 // the highest id of all queues that ever existed
	now    queue.Time
	// cataloged: the log has defined a virtual host. Everything before that was written by a
	// version without a catalogue, see vhost.
	cataloged bool
	// stalePolicies are the virtual hosts whose policies have changed since they were last applied,
	// see applyPolicies.
	stalePolicies map[string]bool
	// seenValues: an exchange remembers values, which it forgets when its policy ends. So a policy
	// that is deleted and put again is no longer the same as no change.
	seenValues bool
	image      queue.Image
	pages      []queue.ColdPage
}

// restored is a queue with its machine. The machine needs no lock, because nobody else uses it yet.
type restored struct {
	Queue
	m *queue.Machine // nil for a Keeper
}

// seen returns the queue that a record in the log names, nil if it has been deleted.
func (r *restorer) seen(id queue.ID) *restored {
	r.lastID = max(r.lastID, uint64(id))
	return r.queues[id]
}

// Begin implements store.Restorer.
func (r *restorer) Begin(d store.Recovery) { r.disk = d }

// warm loads the pages that a fact is about into memory.
func (r *restorer) warm(q *restored, from, to queue.Seq) error {
	r.pages = q.m.ColdIn(from, to, r.pages[:0])
	for _, at := range r.pages {
		if err := r.disk.LoadPage(q.ID(), at, &r.image); err != nil {
			return fmt.Errorf("the index of queue %q in virtual host %q: %w", q.Name(), q.VHostName(), err)
		}
		q.m.Warm(at, &r.image)
		r.disk.FreePage(at.Cold)
	}
	return nil
}

// Publish implements store.Restorer.
func (r *restorer) Publish(p *store.Published, at store.Ref) (references int, err error) {
	e := queue.Entry{Ref: uint64(at), BodyBytes: uint32(message.Record(p.Message).BodyBytes()), Flags: store.EntryFlags(p.Flags)}
	if at.Large() {
		e.Flags |= queue.Pinned
	}
	if len(r.stalePolicies) > 0 {
		r.applyPolicies()
	}
	p.Queues(func(id queue.ID, seq queue.Seq, count uint32) {
		q := r.seen(id)
		if q == nil || err != nil {
			return
		}
		if q.m == nil {
			var taken bool
			if taken, err = q.Keeper().Restore(seq, p, at); taken {
				references++
			}
			return
		}
		if err = r.warm(q, seq, seq); err != nil {
			return
		}
		if !q.m.Restore(seq, e, p.Time, p.TTLMillis, count) {
			// The message is there already. This copy is from a compaction that was interrupted by
			// a crash. Or another message was there, which was a dead letter and held its key.
			old, ok := q.m.RestoreAgain(seq, e, p.Time, p.TTLMillis, p.IsBack())
			if !ok {
				return
			}
			r.disk.Release(store.Ref(old), 1)
		}
		references++
	})
	return references, err
}

// Fact implements store.Restorer.
func (r *restorer) Fact(id queue.ID, f queue.Fact) error {
	q := r.seen(id)
	if q == nil || q.m == nil {
		return nil
	}
	if err := r.warm(q, f.Seq, f.To); err != nil {
		return err
	}
	switch f.Kind {
	case queue.Settled:
		q.m.RestoreSettled(f.Seq, f.To, func(e queue.Entry) { r.disk.Release(store.Ref(e.Ref), 1) })
	case queue.Delivered:
		q.m.RestoreDelivered(f.Seq, f.To)
	case queue.Returned:
		q.m.RestoreReturned(f.Seq, f.ReturnCounts)
	case queue.Died:
		q.m.RestoreDied(f.Seq, f.Reason)
		q.m.RestoreNote(f)
	}
	return nil
}

// Tails implements store.Restorer.
func (r *restorer) Tails(id queue.ID, tails []uint64) error {
	q := r.seen(id)
	if q == nil {
		return nil
	}
	if q.m == nil {
		return q.Keeper().Saved(queue.Seq(tails[0]))
	}
	q.m.RestoreTails(tails)
	return nil
}

// Page implements store.Restorer.
func (r *restorer) Page(id queue.ID, img *queue.Image) bool {
	q := r.seen(id)
	if q == nil || q.m == nil {
		return false
	}
	q.m.RestoreImage(img)
	return true
}

// ColdPage implements store.Restorer.
func (r *restorer) ColdPage(id queue.ID, at queue.ColdPage) bool {
	q := r.seen(id)
	return q != nil && q.m != nil && q.m.RestoreCold(at)
}

// finish puts the queues into operation and returns how many messages they hold.
func (r *restorer) finish(disk *store.Disk) (messages int) {
	r.applyPolicies()
	var out queue.Output
	now := r.e.Now() // UseLog may have changed it
	for _, q := range r.queues {
		if q.m == nil {
			continue
		}
		q.m.Restored(now, &out)
		if len(out.Facts) > 0 {
			disk.Facts(q.ID(), out.Facts)
		}
		for _, e := range out.Released {
			disk.Release(store.Ref(e.Ref), 1)
		}
		out.Reset()
		messages += q.m.ReadyCount()
	}
	return messages
}

// policyChanged remembers that a virtual host's queues were restored with policies that have
// changed.
func (r *restorer) policyChanged(k catalog.Key) {
	if k.IsPolicy() {
		r.stalePolicies[k.VHost] = true
		if r.seenValues {
			r.applyPolicies()
		}
	}
}

// applyPolicies makes queues use the policies that held at this place in the log. Messages that
// follow depend on them, because their time to live can come from their queue's policy.
func (r *restorer) applyPolicies() {
	for name := range r.stalePolicies {
		r.e.ApplyPolicies(name)
	}
	clear(r.stalePolicies)
}

func errDefinition(d *store.Definition, err error) error {
	return fmt.Errorf("the data directory defines %q in virtual host %q: %w", d.Name, d.VHost, err)
}

// Define implements store.Restorer.
func (r *restorer) Define(d *store.Definition) error {
	switch d.Kind {
	case store.Counters:
		r.lastID = max(r.lastID, d.ID)
		return nil
	case store.QueueDeleted:
		r.deleteQueue(queue.ID(d.ID))
		return nil
	case store.ValuesSeen:
		r.applyPolicies() // a policy can make exchanges remove duplicates
		r.e.Seen(d)
		r.seenValues = true
		return nil
	case store.EntryPut:
		return r.putEntry(d.Entry)
	case store.EntryDeleted:
		r.deleteEntry(d.Entry.Key)
		return nil
	}
	if err := r.defineIn(d); err != nil {
		return errDefinition(d, err)
	}
	return nil
}

// defineIn restores a change of a virtual host's topology. It was accepted once, and is not judged
// again: an error means that a newer version wrote it, or that files cannot be read.
func (r *restorer) defineIn(d *store.Definition) error {
	switch d.Kind {
	case store.QueueDeclared:
		return r.declareQueue(r.vhost(d.VHost), d)
	case store.ExchangeDeclared:
		return r.vhost(d.VHost).RestoreExchange(topology.DeclareExchange{
			Name: d.Name, Type: d.Type, AutoDelete: d.AutoDelete, Internal: d.Internal, Args: d.Args})
	case store.Bound:
		b := topology.Binding{Source: d.Source, Kind: exchange.Queue, Dest: d.Name, Key: d.Key, Args: d.Args}
		if d.ToExchange {
			b.Kind = exchange.Exchange
		}
		return r.vhost(d.VHost).RestoreBinding(b)
	}
	// These calls refuse only what cannot have been stored.
	switch vh := r.e.VHost(d.VHost); {
	case vh == nil:
	case d.Kind == store.ExchangeDeleted:
		vh.DeleteExchange(d.Name, false)
	case d.Kind == store.Unbound && d.ToExchange:
		vh.UnbindExchange(d.Name, d.Source, d.Key, d.Args)
	case d.Kind == store.Unbound:
		vh.UnbindQueue(d.Name, d.Source, d.Key, d.Args, 0)
	}
	return nil
}

func (r *restorer) declareQueue(vh *topology.VHost, d *store.Definition) error {
	if r.seen(queue.ID(d.ID)) != nil {
		return nil // a checkpoint repeats what is known
	}
	name := d.Name
	if vh.Queue(name) != nil { // salvage has found two queues, and not the deletion between them
		name = store.SalvagedName(d.ID)
	}
	def, err := vh.RestoreQueue(topology.DeclareQueue{Name: name, AutoDelete: d.AutoDelete, Args: d.Args, ID: d.ID, User: d.User})
	if err != nil {
		return err
	}
	q, m := r.e.AddQueue(d.VHost, def, r.now)
	r.queues[q.ID()] = &restored{q, m}
	if m == nil {
		return q.Keeper().Recover()
	}
	return nil
}

func (r *restorer) deleteQueue(id queue.ID) {
	q := r.seen(id)
	if q == nil {
		return
	}
	delete(r.queues, id)
	if q.m == nil {
		q.Keeper().Forget(func(at store.Ref) { r.disk.Release(at, 1) })
		r.e.DropQueue(q.Queue)
		return
	}
	rest := q.m.Close()
	r.e.DropQueue(q.Queue)
	var out queue.Output
	for more := true; more; out.Reset() {
		more = rest.Next(&out)
		for _, e := range out.Released {
			r.disk.Release(store.Ref(e.Ref), 1)
		}
		for _, c := range out.Cold {
			r.disk.ReleasePage(c)
		}
	}
}

// vhost returns the virtual host that a definition names, and makes it if there is none. Versions
// without a catalogue did not log their virtual hosts; the engine adds those to the catalogue.
func (r *restorer) vhost(name string) *topology.VHost {
	if vh := r.e.VHost(name); vh != nil {
		return vh
	}
	if r.cataloged {
		_ = r.e.Catalog().Restore(catalog.VHost{}.Entry(name)) // cannot fail: the kind is known
	}
	return r.e.AddVHost(name)
}

// putEntry restores a new or changed entry of the catalogue. deleteEntry restores a deletion.
func (r *restorer) putEntry(entry catalog.Entry) error {
	if err := r.e.Catalog().Restore(entry); err != nil {
		return err
	}
	r.policyChanged(entry.Key)
	if entry.Kind == catalog.VHosts {
		r.cataloged = true
		if r.e.VHost(entry.Name) == nil {
			r.e.AddVHost(entry.Name)
		}
	}
	return nil
}

func (r *restorer) deleteEntry(k catalog.Key) {
	r.e.Catalog().Delete(k)
	r.policyChanged(k)
	if k.Kind != catalog.VHosts || r.e.VHost(k.Name) == nil {
		return
	}
	for id, q := range r.queues {
		if q.VHostName() == k.Name {
			r.deleteQueue(id)
		}
	}
	r.e.DropVHost(k.Name)
}
