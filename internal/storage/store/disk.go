package store

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/storage/scratch"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// diskRef marks a Ref into the log. The other bits are the place.
const diskRef Ref = 1 << 63

// blobRef marks a place in the log whose record has its body in a blob. Files are too small for an
// offset to need this bit.
const blobRef Ref = 1 << 35

// OnDisk reports whether the record is in the log.
func (r Ref) OnDisk() bool { return r&diskRef != 0 }

// Large reports whether the body of the record is in a blob.
func (r Ref) Large() bool { return r&(diskRef|blobRef) == diskRef|blobRef }

func (r Ref) place() seglog.Place { return seglog.Place(r &^ (diskRef | blobRef)) }

// refAt returns the Ref of a record in the log.
func refAt(p seglog.Place) Ref { return diskRef | Ref(p) }

// File returns the number of the log file that holds the record.
func (r Ref) File() uint32 { return r.place().File() }

// DiskConfig configures a Disk. FS and Dir are required.
type DiskConfig struct {
	FS            vfs.FS
	Dir           string
	FileBytes     int64  // size of a log file; 0: seglog's default; smaller in tests
	ResidentBytes int64  // durable log blocks kept in memory; 0: seglog's default
	ReadFiles     int    // file descriptors for files that are only read; 0: 64
	BacklogBytes  int64  // bytes of log that may wait for the disk; 0: seglog's default
	MinFreeBytes  int64  // free space that the owner wants to keep
	OnFull        func() // see seglog.Config
	OnDurable     func(seglog.LSN)
	OnFailure     func(error)
	Inline        bool // see seglog.Config
	Logger        *slog.Logger
	Now           func() time.Time
}

// Disk keeps messages and facts about them in a log. Its methods are safe for concurrent use.
type Disk struct {
	log    *seglog.Log
	cfg    DiskConfig
	filesM sync.Mutex
	files  atomic.Pointer[[]*fileRefs] // indexed by file number
	image  queue.Image                 // used while a checkpoint is read
	pages  pageFiles
	blobs  *blobs
	// checkpoints is the number of the last checkpoint begun in this run. Guarded by filesM.
	checkpoints int
}

// fileRefs counts the references into a log file.
type fileRefs struct {
	refs  atomic.Int64 // references from messages in queues
	bytes atomic.Int64 // size of all records ever placed in the file
	total atomic.Int64 // references ever made to its records
}

// Restorer receives what recovery reads, in the order in which it happened. It ignores everything about
// queues that it does not know, because they have been deleted.
type Restorer interface {
	// Begin is called first. Until OpenDisk returns, the Restorer may use only the methods of Recovery.
	Begin(d Recovery)
	// Publish puts a message back into its queues. at is the place of its record. Publish returns how
	// many queues took the message, which is the number of references to at.
	Publish(p *Published, at Ref) (references int, err error)
	// Fact receives what happened to messages of a queue.
	Fact(q queue.ID, f queue.Fact) error
	// Define receives a definition.
	Define(d *Definition) error
	// Tails, Page and ColdPage receive a queue's index from a checkpoint. Page and ColdPage report
	// whether the queue took the page. The caller reuses img.
	Tails(q queue.ID, tails []uint64) error
	Page(q queue.ID, img *queue.Image) bool
	ColdPage(q queue.ID, at queue.ColdPage) bool
}

// Recovery is the part of a Disk that a Restorer may use.
type Recovery interface {
	// Release drops references into a log file. ReleasePage drops all references of a cold page.
	// FreePage drops only the page itself, once it is in memory.
	Release(r Ref, n int)
	ReleasePage(c *queue.Cold)
	FreePage(c *queue.Cold)
	LoadPage(q queue.ID, at queue.ColdPage, img *queue.Image) error
}

// OpenDisk opens the log in a directory and passes its contents to r.
func OpenDisk(c DiskConfig, r Restorer) (*Disk, *seglog.Report, error) {
	if c.ReadFiles == 0 {
		c.ReadFiles = defaultReadFiles
	}
	c.FS = vfs.NewHandles(c.FS, c.ReadFiles, awaitDescriptor)
	d := &Disk{cfg: c}
	d.blobs = newBlobs(c.FS, c.Dir, d.Full)
	d.files.Store(&[]*fileRefs{})
	d.pages.files = map[uint32]*pageFile{}
	r.Begin(d)
	named := "" // name of the checkpoint
	log, report, err := seglog.Open(seglog.Config{
		FS: c.FS, Dir: c.Dir, FileBytes: c.FileBytes, FirstFileBytes: firstFileBytes(c.FileBytes), ResidentBytes: c.ResidentBytes, BacklogBytes: c.BacklogBytes,
		OnDurable: c.OnDurable, OnFailure: c.OnFailure, Logger: c.Logger, Now: c.Now, MinFreeBytes: c.MinFreeBytes, OnFull: c.OnFull, Inline: c.Inline,
		OnCheckpoint: func(m seglog.Checkpoint) error {
			named = m.Name
			return d.loadCheckpoint(m, r)
		},
		OnScanned: func() {
			// Do this first, because there may be no room for anything else.
			scratch.Remove(c.FS, c.Dir)
			d.tidyCheckpoints(named)
			d.pages.tidy(d)
		},
	}, func(e seglog.Entry) error { return d.restore(e, r) })
	if err != nil {
		d.pages.close()
		return nil, nil, err
	}
	d.log = log
	d.tidyBlobs()
	return d, report, nil
}

const (
	defaultReadFiles = 64
	// descriptorPause is the time between two attempts to get a file descriptor, and descriptorTries is
	// their number. Together this is two seconds. The log itself waits longer.
	descriptorPause = 20 * time.Millisecond
	descriptorTries = 100
)

// awaitDescriptor waits a moment for a free file descriptor and reports whether to try again.
func awaitDescriptor(tries int) bool {
	time.Sleep(descriptorPause)
	return tries < descriptorTries
}

// firstFileBytes makes sure that the first file of a run is not larger than the others. 0 means the
// log's default.
func firstFileBytes(fileBytes int64) int64 {
	const usualBytes = 4 << 20
	if fileBytes < usualBytes {
		return fileBytes
	}
	return 0
}

func (d *Disk) restore(e seglog.Entry, r Restorer) error {
	if e.Version != 0 {
		return fmt.Errorf("%w: type %d, version %d", ErrFormat, e.Type, e.Version)
	}
	switch e.Type {
	case recPublish, recPublishLarge:
		p, err := parsePublish(e.Type, e.Payload)
		if err != nil {
			return err
		}
		at := publishRef(e)
		n, err := r.Publish(&p, at)
		d.placed(e.Place.File(), len(e.Payload), n)
		if at.Large() {
			d.blobs.restore(at, p.Blob, n)
		}
		return err
	case recSettled, recDelivered:
		kind := queue.Settled
		if e.Type == recDelivered {
			kind = queue.Delivered
		}
		return parseFacts(e.Payload, func(q queue.ID, a, b uint64) error {
			return r.Fact(q, queue.Fact{Kind: kind, Seq: queue.Seq(a), To: queue.Seq(b)})
		})
	case recReturned:
		return parseFacts(e.Payload, func(q queue.ID, a, b uint64) error {
			return r.Fact(q, queue.Fact{Kind: queue.Returned, Seq: queue.Seq(a), To: queue.Seq(a), ReturnCounts: triesOf(b)})
		})
	case recDied:
		return parseFacts(e.Payload, func(q queue.ID, a, b uint64) error {
			return r.Fact(q, queue.Fact{Kind: queue.Died, Seq: queue.Seq(a), To: queue.Seq(a), Reason: queue.Reason(b), Note: b >> 8})
		})
	}
	def, err := parseDefinition(e.Type, e.Payload)
	if err != nil {
		return err
	}
	return r.Define(&def)
}

// file returns the counters of a log file.
func (d *Disk) file(number uint32) *fileRefs {
	if t := *d.files.Load(); int(number) < len(t) {
		return t[number]
	}
	d.filesM.Lock()
	defer d.filesM.Unlock()
	t := *d.files.Load()
	for int(number) >= len(t) {
		t = append(t, &fileRefs{})
	}
	d.files.Store(&t)
	return t[number]
}

func (d *Disk) placed(file uint32, bytes, references int) {
	f := d.file(file)
	f.refs.Add(int64(references))
	f.total.Add(int64(references))
	f.bytes.Add(int64(bytes))
}

// EndMoveBytes is the payload size of the record that EndMove adds. A group that moves a message
// contains the publish record for its new place and the end of the old one, so both take
// effect or neither.
const EndMoveBytes = factsFixedBytes + factBytes

// EndMove adds a record which says that a dead letter has left its queue. If holds is set, its entry stays there and
// holds its key.
func (g *Group) EndMove(q queue.ID, seq queue.Seq, holds bool) {
	f := queue.Fact{Kind: queue.Settled, Seq: seq, To: seq}
	if holds {
		f = queue.Fact{Kind: queue.Died, Seq: seq, Reason: queue.Holding}
	}
	g.Facts(q, []queue.Fact{f})
}

// FactsBytes returns how many records Group.Facts adds for the facts of one queue, and the sum of their
// payloads.
func FactsBytes(facts []queue.Fact) (records, payloadBytes int) {
	for _, n := range factRecords(facts) {
		if n > 0 {
			records++
			payloadBytes += factsFixedBytes + n*factBytes
		}
	}
	return records, payloadBytes
}

// Facts adds what happened to messages of one queue. No message may occur twice, because the records
// are sorted by kind and not by time.
func (g *Group) Facts(q queue.ID, facts []queue.Fact) {
	for typ, n := range factRecords(facts) {
		if n > 0 {
			b, _, _ := g.r.Add(factTypes[typ], factsFixedBytes+n*factBytes)
			putFacts(b, q, facts, typ)
		}
	}
}

// Group is reserved space for records that become durable together.
type Group struct {
	d *Disk
	r seglog.Region
}

// Reserve reserves space for records. payloadBytes is the sum of PublishBytes, EndMoveBytes and
// FactsBytes. force says that somebody waits for the records: the caller must then call Commit or
// WaitDurable soon.
func (d *Disk) Reserve(records, payloadBytes int, force bool) Group {
	return Group{d, d.log.Reserve(records, payloadBytes+records*seglog.RecordOverhead, force)}
}

// Add begins a publish record with this many references. It returns the record's payload, for
// PutPublish and PutQueue, and its place.
func (g *Group) Add(payloadBytes, references int) ([]byte, Ref) {
	b, at, _ := g.r.Add(recPublish, payloadBytes)
	g.d.placed(at.File(), payloadBytes, references)
	return b, refAt(at)
}

// PublishedBytes returns the payload size of a message's publish record. b is the blob with its body,
// or nil if the record contains the body.
func PublishedBytes(queues, messageBytes int, b *Blob) int {
	n := PublishBytes(queues, messageBytes)
	if b != nil {
		n += blobIDBytes
	}
	return n
}

// Publish adds the publish record of a message with this many references. blob is the durable blob with
// its body, or nil if the record contains the body. Publish returns the payload, for PutQueue, and the
// place.
func (g *Group) Publish(p *Published, queues, references int, blob *Blob) ([]byte, Ref) {
	bytes := PublishedBytes(queues, len(p.Message), blob)
	if blob == nil {
		p.Blob = 0
		b, at := g.Add(bytes, references)
		PutPublish(b, p, queues)
		return b, at
	}
	p.Blob = blob.id
	b, place, _ := g.r.Add(recPublishLarge, bytes)
	at := refAt(place) | blobRef
	g.d.placed(place.File(), bytes, references)
	g.d.blobs.name(at, blob, references)
	PutPublish(b, p, queues)
	return b, at
}

// Done ends the group and returns the position at which it is durable.
func (g *Group) Done() seglog.LSN { return g.r.Done() }

// Facts appends what happened to persistent messages of a durable queue, and returns the position at
// which this is durable. It skips enqueued facts, because the publish record contains them. It does not
// force a sync.
func (d *Disk) Facts(q queue.ID, facts []queue.Fact) seglog.LSN {
	counts := factRecords(facts)
	if counts[factType(queue.Delivered)] > 0 && counts[factType(queue.Returned)] > 0 {
		return d.factsInOrder(q, facts)
	}
	records, bytes := FactsBytes(facts)
	if records == 0 {
		return 0
	}
	g := d.Reserve(records, bytes, false)
	g.Facts(q, facts)
	return g.Done()
}

// factsInOrder appends facts in their order. This matters if a message was taken back and handed out
// again: the last fact decides whether it counts as delivered.
func (d *Disk) factsInOrder(q queue.ID, facts []queue.Fact) (p seglog.LSN) {
	for len(facts) > 0 {
		n := 1
		for n < len(facts) && factType(facts[n].Kind) == factType(facts[0].Kind) {
			n++
		}
		p = max(p, d.Facts(q, facts[:n]))
		facts = facts[n:]
	}
	return p
}

// Keeps returns true: messages are in the log.
func (d *Disk) Keeps() bool { return true }

// Message returns the message at a place if it is in memory.
func (d *Disk) Message(r Ref) ([]byte, bool) {
	rec, ok := d.log.Resident(r.place())
	if !ok || rec.Type != recPublish && rec.Type != recPublishLarge {
		return nil, false
	}
	return messageOf(rec.Type, rec.Payload), true
}

// Resident reports whether a message can be handed out: Message finds it, and its blob, if it has one,
// has been verified.
func (d *Disk) Resident(r Ref) bool {
	_, ok := d.log.Resident(r.place())
	return ok && (!r.Large() || d.blobs.verified(r))
}

// Load makes a message Resident. It reads the record and the block around it into memory, and verifies
// its blob. It blocks on the disk. An error means that the message cannot be read.
func (d *Disk) Load(r Ref) error {
	if err := d.LoadRecord(r); err != nil {
		return err
	}
	if r.Large() {
		return d.blobs.load(r)
	}
	return nil
}

// LoadRecord is like Load, but does not read the blob. It is for callers that only move the message.
func (d *Disk) LoadRecord(r Ref) error {
	if err := d.log.Load(r.place()); err != nil {
		return err
	}
	if rec, ok := d.log.Resident(r.place()); ok && rec.Type != recPublish && rec.Type != recPublishLarge {
		return fmt.Errorf("%w: %s at %d: no message", seglog.ErrDamaged, logFileName(r), r.place().Offset())
	}
	return nil
}

// Blob returns the blob of a Large message to which the caller has a reference. It is nil if recovery
// did not find out which blob it is.
func (d *Disk) Blob(r Ref) *Blob {
	b, _ := d.blobs.of(r)
	return b
}

// Release drops n references to a message.
func (d *Disk) Release(r Ref, n int) {
	d.file(r.File()).refs.Add(int64(-n))
	if r.Large() {
		d.blobs.drop(r, n)
	}
}

// Durable returns the position below which everything survives a crash.
func (d *Disk) Durable() seglog.LSN { return d.log.Durable() }

// End returns the position behind everything appended so far.
func (d *Disk) End() seglog.LSN { return d.log.End() }

// Commit makes sure that everything reserved with force gets written. If here is set and it is quicker,
// this happens in the caller's goroutine; see seglog.Log.Commit.
func (d *Disk) Commit(here bool) { d.log.Commit(here) }

// WaitDurable waits until everything below the position is durable.
func (d *Disk) WaitDurable(p seglog.LSN) error { return d.log.WaitDurable(p) }

// WaitWritten waits until everything below the position survives the end of this process.
func (d *Disk) WaitWritten(p seglog.LSN) error { return d.log.WaitWritten(p) }

// HasRoom reports whether WaitRoom would return at once.
func (d *Disk) HasRoom() bool { return d.log.HasRoom() }

// MemoryBytes returns how much memory the log uses: blocks that are not durable yet, and blocks kept
// because they may be read soon.
func (d *Disk) MemoryBytes() int64 { return d.log.MemoryBytes() }

// WaitRoom waits while too much log is waiting for the disk.
func (d *Disk) WaitRoom() error { return d.log.WaitRoom() }

// Err returns the reason why the log accepts nothing more: it has failed or been closed.
func (d *Disk) Err() error { return d.log.Err() }

// Format returns the format of the data directory; see seglog.Log.
func (d *Disk) Format() int { return d.log.Format() }

// Free returns the free space on the disk in bytes.
func (d *Disk) Free() (uint64, error) { return d.cfg.FS.Free(d.cfg.Dir) }

// Close writes everything that is left and marks the log as closed in order.
func (d *Disk) Close() error {
	idle, dead := d.blobs.takeUnused()
	if d.Err() == nil && d.WaitDurable(d.End()) == nil {
		d.blobs.discard(idle, dead)
	}
	err := d.log.Close()
	d.pages.close()
	return err
}

// Abandon ends the log as a crash would.
func (d *Disk) Abandon() {
	d.log.Abandon()
	d.pages.close()
}
