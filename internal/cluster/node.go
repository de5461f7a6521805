package cluster

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/cluster/mirror"
	"github.com/warrenmq/warren/internal/cluster/replica"
	"github.com/warrenmq/warren/internal/cluster/tree"
	"github.com/warrenmq/warren/internal/platform/loglimit"
	"github.com/warrenmq/warren/internal/platform/version"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// Config configures a Node. All fields but those with a default are required.
type Config struct {
	Name string
	// Nodes are addresses of nodes by name, this one included. A new cluster has exactly these nodes. Later they are
	// only how this node finds the others.
	Nodes map[string]string
	// Dir is the directory of the node. The broker believes that it works there, too.
	Dir string
	// Listener takes the connections of other nodes.
	Listener net.Listener
	// Server and Client are for the connections between nodes. Client is called for each new one. Nil means without TLS.
	Server *tls.Config
	Client func() *tls.Config
	// Tick is the time between two heartbeats. An election begins after 10 to 20 of them without a
	// leader. 0 means 100 ms.
	Tick time.Duration
	// CopyRate is how many bytes this node sends in a second to nodes that need all files. 0 means 64 MiB.
	CopyRate int64
	FS       vfs.FS       // nil: the machine's
	Logger   *slog.Logger // nil: discarded

	speaks versions // for tests of upgrades; the zero value is what this program speaks
}

// ReplicaDir is where a node has its data, below Config.Dir.
const ReplicaDir = "cluster"

const (
	defaultTick = 100 * time.Millisecond
	// stuckTicks is how long the replica may be busy before its broker is cut off. By then another
	// node leads.
	stuckTicks = 4 * replica.ElectionTicks
	// mostEvents is how many events the replica takes before it works on them.
	mostEvents = 256
)

// Node is a running node. Start returns one, and Close ends it.
type Node struct {
	cfg     Config
	names   []string
	replica *replica.Replica // only the goroutine of run uses it
	lead    *Lead            // likewise
	writing bool             // likewise: beginWriting has not ended
	events  chan func() error
	wake    chan struct{} // the lead's file system has something to replicate
	leads   chan *Lead    // the newest one that Lead has not returned
	links   links
	id      uint64
	data    bool         // at the start, see replica.HasData
	began   time.Time    // with a monotonic clock, which does not jump
	round   atomic.Int64 // when the replica last had nothing to do, in ns since began
	clients clients
	reports reports
	intake  intake
	door    door
	remarks loglimit.Limiter
	pace    pace

	membership atomic.Pointer[replica.Membership]

	stopping context.Context
	stop     context.CancelFunc
	running  sync.WaitGroup
	failed   chan struct{}
	err      error // set before failed is closed
}

// Start starts a node.
func Start(c Config) (*Node, error) {
	if c.Tick == 0 {
		c.Tick = defaultTick
	}
	if c.FS == nil {
		c.FS = vfs.OS{}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.CopyRate == 0 {
		c.CopyRate = defaultCopyRate
	}
	if c.speaks == (versions{}) {
		c.speaks = versions{oldestVersion, newestVersion}
	}
	n := &Node{cfg: c, began: time.Now(), names: slices.Sorted(maps.Keys(c.Nodes)), events: make(chan func() error, mostEvents),
		wake: make(chan struct{}, 1), leads: make(chan *Lead, 1), failed: make(chan struct{})}
	n.stopping, n.stop = context.WithCancel(context.Background())
	n.clients.init(n)
	n.links.init()
	n.reports.init()
	r, err := replica.Open(replica.Config{FS: c.FS, Dir: filepath.Join(c.Dir, ReplicaDir), Data: c.Dir, Name: c.Name, Nodes: c.Nodes, Format: replica.NewestFormat, Random: random, Logger: c.Logger, Applied: n.applied})
	if err != nil {
		return nil, err
	}
	n.replica, n.id, n.data = r, r.ID(), r.HasData()
	n.membership.Store(r.Membership())
	n.round.Store(int64(time.Since(n.began)))
	n.connect()
	n.running.Go(n.accept)
	n.running.Go(n.measure)
	n.running.Go(n.run)
	n.running.Go(n.watch)
	return n, nil
}

func random() uint64 {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}

// Close ends the node. The broker has to be closed before.
func (n *Node) Close() error {
	n.stop()
	n.cfg.Listener.Close() // its error would say only that it is closed
	n.clients.close()
	n.running.Wait()
	if n.err != nil {
		n.replica.Abandon()
		return n.err
	}
	return n.replica.Close()
}

// Failed is closed when the node cannot go on, for example because its disk has failed. Err says why.
func (n *Node) Failed() <-chan struct{} { return n.failed }

// Err returns why the node has failed. It may be called after Failed is closed.
func (n *Node) Err() error { return n.err }

// do lets the replica's goroutine call f. It does nothing if the node ends.
func (n *Node) do(f func() error) {
	select {
	case n.events <- f:
	case <-n.failed:
	case <-n.stopping.Done():
	}
}

// errBusy is why a connection of another node ends while the disk of this one hangs. The other node has given it up by then.
var errBusy = errors.New("this node is busy for too long")

// offer is like do, but does not wait for ever. Use it while serving a connection: if the replica hangs, the
// other nodes connect again and again, and each of these connections would wait.
func (n *Node) offer(f func() error) error {
	select {
	case n.events <- f:
		return nil
	default:
	}
	late := time.NewTimer(silence)
	defer late.Stop()
	select {
	case n.events <- f:
		return nil
	case <-late.C:
		return errBusy
	case <-n.failed:
		return n.err
	case <-n.stopping.Done():
		return n.stopping.Err()
	}
}

// ask lets the replica's goroutine call f, and returns the answer. It waits until ctx ends.
func ask[T any](ctx context.Context, n *Node, f func() T) (answer T, err error) {
	answers := make(chan T, 1)
	select {
	case n.events <- func() error { answers <- f(); return nil }:
	case <-n.failed:
		return answer, n.err
	case <-n.stopping.Done():
		return answer, n.stopping.Err()
	case <-ctx.Done():
		return answer, ctx.Err()
	}
	select {
	case answer = <-answers:
		return answer, nil
	case <-n.failed:
		return answer, n.err
	case <-n.stopping.Done():
		return answer, n.stopping.Err()
	case <-ctx.Done():
		return answer, ctx.Err()
	}
}

// run runs the replica.
func (n *Node) run() {
	tick := time.NewTicker(n.cfg.Tick)
	defer tick.Stop()
	defer n.endLead(replica.ErrNotLeader)
	for {
		var err error
		select {
		case <-n.stopping.Done():
			return
		case <-tick.C:
			err = n.replica.Tick()
		case <-n.wake:
		case f := <-n.events:
			err = f()
		}
		for range mostEvents {
			select {
			case f := <-n.events:
				err = errors.Join(err, f())
				continue
			default:
			}
			break
		}
		if err == nil {
			err = n.work()
		}
		if err != nil {
			n.err = fmt.Errorf("node %s has left the cluster: %w", n.cfg.Name, err)
			n.cfg.Logger.Error("cluster: this node has to stop", "error", err)
			close(n.failed)
			return
		}
		n.round.Store(int64(time.Since(n.began)))
	}
}

// work does what the events of a round have made necessary.
func (n *Node) work() error {
	if n.lead != nil {
		for b := n.lead.files.Take(); b != nil; b = n.lead.files.Take() {
			if err := n.replica.Propose(n.lead.term, n.lead.writer, b); err != nil {
				n.endLead(err)
				break
			}
		}
	}
	if err := n.replica.Work(); err != nil {
		return err
	}
	n.checkMembership()
	n.send()
	n.checkLead()
	n.beginWriting()
	save, err := n.replica.BeginSave()
	if save != nil {
		n.running.Go(func() {
			_ = save.Run() // EndSave returns its error
			n.do(func() error { return n.replica.EndSave(save) })
		})
	}
	return err
}

// beginWriting lets the system write files to the disk evenly. Otherwise a save would write much at once, and the confirms of
// all clients would wait for it.
func (n *Node) beginWriting() {
	if n.writing {
		return
	}
	if begin := n.replica.Files().BeginWriting(); begin != nil {
		n.writing = true
		n.running.Go(func() {
			err := begin() // a busy disk lets it wait
			n.do(func() error { n.writing = false; return err })
		})
	}
}

// send passes messages on to those who send them.
func (n *Node) send() {
	for _, s := range n.replica.Sends {
		l := n.links.to(n.replica.NameOf(s.GetTo()))
		switch {
		case l == nil && s.Files != nil:
			n.replica.SnapshotSent(s.GetTo(), false) // so that it tries again
		case l == nil:
		case s.Files != nil:
			n.running.Go(func() {
				err := l.sendFiles(s)
				if err == nil {
					n.reports.copies.Add(1)
				} else {
					n.cfg.Logger.Warn("cluster: could not send all files to a node", "node", l.name, "error", err)
				}
				n.do(func() error { n.replica.SnapshotSent(s.GetTo(), err == nil); return nil })
			})
		case !l.put(s.Message):
			n.replica.Unreachable(s.GetTo())
		}
	}
	clear(n.replica.Sends)
	n.replica.Sends = n.replica.Sends[:0]
}

// checkMembership does what a change of the nodes has made necessary. It comes before send, so that a replica that
// has just founded a cluster says so before anything else.
func (n *Node) checkMembership() {
	now, before := n.replica.Membership(), n.membership.Load()
	if now == before {
		return
	}
	n.membership.Store(now)
	if now.Identity != before.Identity || len(before.Members) == 0 {
		n.links.renew(nil)
	} else {
		n.links.renew(now)
	}
	n.connect()
}

// checkLead begins or ends a Lead if the replica leads now or does not any more.
func (n *Node) checkLead() {
	term, leads := n.replica.Leads()
	if n.lead != nil && (!leads || n.lead.term != term || n.lead.ended()) {
		n.endLead(replica.ErrNotLeader)
	}
	if leads && n.lead == nil {
		l := &Lead{term: term, writer: random() | 1, done: make(chan struct{}), leaving: make(chan struct{}), outlets: map[string]*outlet{}}
		l.files = mirror.New(mirror.Config{Files: n.replica.Files(), Root: n.cfg.Dir, Local: leastFree{n.cfg.FS, n}, LocalDir: filepath.Join(n.cfg.Dir, "scratch"),
			HeadBytes: replica.HeadBytes, Wake: n.wakeUp})
		n.lead = l
		select {
		case <-n.leads: // nobody has begun to use it
		default:
		}
		n.leads <- l
		n.reports.lead(term)
		n.cfg.Logger.Info("cluster: this node leads now", "node", n.cfg.Name, "term", term)
	}
	n.clients.follow(n.replica.Leader(), n.lead)
}

func (n *Node) endLead(err error) {
	if n.lead != nil {
		n.lead.fail(err)
		n.lead = nil
	}
}

// wakeUp says that there is something to replicate.
func (n *Node) wakeUp() {
	select {
	case n.wake <- struct{}{}:
	default:
	}
}

// applied receives the results of batches.
func (n *Node) applied(writer uint64, results []tree.Result) {
	if n.lead != nil && n.lead.writer == writer {
		n.lead.files.Applied(results)
	}
}

// errStuck is why a leader whose disk does not answer loses its clients.
var errStuck = errors.New("the disk of this node does not answer, so it does not lead the cluster any more")

// watch ends the lead if the replica hangs, because then it does not learn that another node leads.
func (n *Node) watch() {
	tick := time.NewTicker(stuckTicks * n.cfg.Tick / 4)
	defer tick.Stop()
	for {
		select {
		case <-n.stopping.Done():
			return
		case <-tick.C:
			if time.Since(n.began)-time.Duration(n.round.Load()) > stuckTicks*n.cfg.Tick {
				n.clients.stuck()
			}
		}
	}
}

// Lead waits until this node leads.
func (n *Node) Lead(ctx context.Context) (*Lead, error) {
	select {
	case l := <-n.leads:
		return l, nil
	case <-n.failed:
		return nil, n.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Status returns what this node knows of the cluster.
func (n *Node) Status(ctx context.Context) (s replica.Status, err error) {
	s, err = ask(ctx, n, n.replica.Status)
	n.reports.fill(n, &s)
	s.Program = version.Number()
	return s, err
}

// Lead is the time during which a node leads.
type Lead struct {
	term, writer uint64
	files        *mirror.FS
	once         sync.Once
	done         chan struct{}
	leaving      chan struct{}
	successor    string // who should lead next, "" for any node; it belongs to the replica's goroutine

	mu      sync.Mutex
	outlets map[string]*outlet
}

// Files returns the file system for the broker. It waits until everything has taken effect that earlier
// leaders have done.
func (l *Lead) Files() (vfs.FS, error) { return l.files, l.files.Begin() }

// Done is closed when the node does not lead any more.
func (l *Lead) Done() <-chan struct{} { return l.done }

// End ends the lead because its broker has ended. The node may then lead again.
func (l *Lead) End() { l.fail(replica.ErrNotLeader) }

func (l *Lead) fail(err error) {
	l.once.Do(func() {
		l.files.Fail(err)
		close(l.done)
	})
}

func (l *Lead) ended() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}
