package desk

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// Broker is the part of the engine that the desk uses.
type Broker interface {
	Queues(vhost string) []status.Handle[status.Queue]
	Queue(vhost, name string) status.Handle[status.Queue]
	// Browse shows messages without taking them. It begins at an id and continues until
	// each returns false.
	Browse(vhost, queue string, from status.MessageID, bodyBytes int, each func(*status.Browsed) bool) (next status.MessageID, more bool, err error)
	Catalog() *catalog.Catalog
}

// Mover takes messages, publishes their copies and acknowledges. What it gives back, also by Close,
// has used up no delivery limit.
type Mover interface {
	Take(queue string, id status.MessageID) (m status.Message, tag uint64, ok bool, err error)
	TakeUnread(queue string, id status.MessageID) (tag uint64, ok bool, err error)
	// Publish may wait while the broker has an alarm. After an error, the earlier publishes are still answered.
	Publish(ctx context.Context, m status.Move) (number uint64, err error)
	// Wait waits for the answers to all publishes. If it fails, those without an answer count as refused.
	Wait(ctx context.Context) error
	Outcome(number uint64) status.Result
	Settle(tags ...uint64) error
	GiveBack(tags ...uint64) error
	Close()
}

// Config configures a Desk.
type Config struct {
	Broker Broker
	// NewMover opens a Mover with the permissions of a user.
	NewMover func(vhost string, user rights.User) (Mover, error)
	// KeepsRoutes tells whether a Mover honours Move.Shown, and the broker routes nothing by CC. Nil means yes.
	KeepsRoutes func(vhost string) bool
	// Hold is set if the broker has to take the messages that it shows. A job calls it before it
	// looks at a queue, and release before it ends, so that the broker can give them back.
	Hold func(vhost, queue string) (release func())
	// Start is the id with which Browse begins at the head of a queue.
	Start status.MessageID
	// Jobs has the desk's jobs. Several desks can share it. Nil means that the desk has its own,
	// which end with it.
	Jobs *Jobs
	// Announce publishes an event about a job. Nil means that there are no events.
	Announce func(status.Event)
	Now      func() time.Time
	Logger   *slog.Logger
}

// Desk answers the paths that doc.go lists. Make it with New.
type Desk struct {
	Config
	holdMemory func(ctx context.Context, bytes int64) (release func(), ok bool)
	ctx        context.Context // ends with Close
	cancel     context.CancelFunc
	running    sync.WaitGroup // jobs of this desk
}

// New adds the desk's paths to a router.
func New(r *httpapi.Router, c Config) *Desk {
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	if c.Announce == nil {
		c.Announce = func(status.Event) {}
	}
	if c.KeepsRoutes == nil {
		c.KeepsRoutes = func(string) bool { return true }
	}
	if c.Jobs == nil {
		c.Jobs = &Jobs{}
	}
	d := &Desk{Config: c, holdMemory: r.HoldMemory}
	d.ctx, d.cancel = context.WithCancel(context.Background())
	r.Get("dead-letters", httpapi.Manage, d.listDeadLetterQueues)
	r.Get("queues/*/*/messages", httpapi.Manage, d.listMessages)
	r.Get("queues/*/*/messages/*", httpapi.Manage, d.getMessage)
	r.Get("queues/*/*/dead-letters", httpapi.Manage, d.groupDeadLetters)
	r.Get("queues/*/*/dead-letters/export", httpapi.Manage, d.exportDeadLetters)
	r.Post("queues/*/*/jobs", httpapi.Manage, d.startJob)
	r.Get("jobs", httpapi.Manage, d.listJobs)
	r.Get("jobs/*", httpapi.Manage, d.getJob)
	r.Delete("jobs/*", httpapi.Manage, d.cancelJob)
	return d
}

// holdWithin is how long a request or a job waits for memory.
const holdWithin = 30 * time.Second

// hold counts memory against the broker's limit until release is called. It waits if
// there is none free.
func (d *Desk) hold(ctx context.Context, bytes int64) (release func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, holdWithin)
	defer cancel()
	release, ok := d.holdMemory(ctx, bytes)
	if !ok {
		return nil, &httpapi.Failure{Status: http.StatusServiceUnavailable, Err: "service_unavailable", Reason: errNoMemory.Error()}
	}
	return release, nil
}

var errNoMemory = errors.New("clients hold too much of the broker's memory")

// Close ends all jobs of this desk and waits for them. They can be resumed later.
func (d *Desk) Close() {
	d.Jobs.mu.Lock() // no job begins from now on
	d.cancel()
	d.Jobs.mu.Unlock()
	d.running.Wait()
}

// queue reads the queue that the first two parameters of the path name.
func (d *Desk) queue(q *httpapi.Request) (vhost, name string, err error) {
	vhost, err = q.VHost(0)
	if err != nil {
		return "", "", err
	}
	if d.Broker.Queue(vhost, q.Params[1]) == nil {
		return "", "", httpapi.ErrNotFound()
	}
	return vhost, q.Params[1], nil
}
