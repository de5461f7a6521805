package desk

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/platform/clock"
)

const (
	// maxJobMessages is the maximum number of messages of a job.
	maxJobMessages = 1_000_000
	// batchMessages and batchBytes limit how many messages a job has taken and not yet
	// removed. These may exist twice if the broker is killed.
	batchMessages = 100
	batchBytes    = 16 << 20
	// jobBytes is the maximum memory of a job: a batch that ends with a large message,
	// both as it was taken and as it is published.
	jobBytes = 2 * (batchBytes + wholeBytes)
	// maxProblems is how many problems a job remembers, and maxReached how many queues.
	maxProblems = 20
	maxReached  = 100
)

// progress says how far a job has got.
type progress struct {
	state      string // counting, running, done, cancelled, interrupted or failed
	matched    int    // messages that it has selected
	done       int
	duplicates int // of those that are done: not sent, because a copy of them was
	skipped    int // messages that have gone meanwhile, or that no queue accepted; the latter are still in place
	problems   []string
	notes      []string  // how copies differ from their originals
	reached    []reached // of a redrive: where the messages went, if it names queues and no exchange
	copied     string    // of a copy: the id of the last message that it has published, "" at first
	changes    string    // of a dry run with an edit: what it changes in the first message
	resumed    string    // the id of the job that does the rest, or ""
	began      time.Time
	ended      time.Time // zero while the job runs
}

// reached is a queue to which a job has sent messages.
type reached struct {
	queue    string
	messages int
}

type job struct {
	order
	id     string
	desk   *Desk
	cancel context.CancelFunc

	// These belong to the job's goroutine.
	deduplicates bool                         // the queue drops duplicates
	keepsRoutes  bool                         // what Config.KeepsRoutes says
	rights       *rights.Rights               // of the user, as of the current batch
	sent         map[deadletter.Identity]bool // with skip_duplicates: the letters of which a queue has stored a copy

	mu sync.Mutex
	progress
}

func (j *job) update(f func(p *progress)) {
	j.mu.Lock()
	defer j.mu.Unlock()
	f(&j.progress)
}

func (j *job) now() progress {
	j.mu.Lock()
	defer j.mu.Unlock()
	p := j.progress
	p.problems, p.notes, p.reached = slices.Clone(p.problems), slices.Clone(p.notes), slices.Clone(p.reached)
	return p
}

func (j *job) object() httpapi.Object {
	p := j.now()
	o := httpapi.Object{{"id", j.id}, {"action", j.action}, {"vhost", j.vhost}, {"queue", j.name}, {"user", j.user.Name}, {"dry_run", j.dryRun},
		{"rate", j.rate}, {"target", nil}, {"state", p.state}, {"matched", p.matched}, {"done", p.done}, {"skipped", p.skipped},
		{"began", stamp(p.began)}, {"ended", stamp(p.ended)}}
	if t := j.target; t != nil {
		o[7].Value = httpapi.Object{{"exchange", t.exchange}, {"routing_key", t.key}}
	}
	o = o.With("filter", j.filter.object()).With("chosen", len(j.filter.ids))
	if j.skipCopies {
		o = o.With("duplicates", p.duplicates)
	}
	if len(p.notes) > 0 {
		o = o.With("notes", p.notes)
	}
	queues := []any{}
	for _, r := range p.reached {
		queues = append(queues, httpapi.Object{{"queue", r.queue}, {"messages", r.messages}})
	}
	if p.changes != "" {
		o = o.With("changes", p.changes)
	}
	return append(o, httpapi.Member{"problems", p.problems}, httpapi.Member{"redriven_to", queues}, httpapi.Member{"resumable", j.resumable(&p)})
}

// resumable tells whether another job can do the rest of this one.
func (j *job) resumable(p *progress) bool {
	early := p.state == "interrupted" || p.state == "cancelled" || p.state == "failed"
	return early && p.resumed == "" && !j.dryRun && !j.shortened
}

// run works until the job is done or ctx ends.
func (j *job) run(ctx context.Context) {
	err := j.work(ctx)
	state := "done"
	switch {
	case errors.Is(err, context.Canceled) && j.desk.ctx.Err() != nil:
		state = "interrupted"
	case errors.Is(err, context.Canceled):
		state = "cancelled"
	case err != nil:
		state = "failed"
		j.problem(err.Error())
	}
	j.update(func(p *progress) { p.state, p.ended = state, j.desk.Now() })
	if !j.dryRun {
		j.desk.Jobs.save()
	}
	p := j.now()
	j.announce("job.ended", state)
	j.desk.Logger.Info("job ended", "job", j.id, "action", j.action, "vhost", j.vhost, "queue", j.name, "user", j.user.Name,
		"state", p.state, "messages", p.matched, "done", p.done, "skipped", p.skipped)
}

// announce publishes an event about the job.
func (j *job) announce(key, state string) {
	j.desk.Announce(status.Event{Key: key, At: j.desk.Now(), VHost: j.vhost, User: j.user.Name, Fields: amqp.Table{
		{Key: "id", Value: j.id}, {Key: "action", Value: j.action}, {Key: "queue", Value: j.name}, {Key: "state", Value: state}}})
}

// reach counts a message that has arrived in a queue.
func (p *progress) reach(queue string) {
	for i := range p.reached {
		if p.reached[i].queue == queue {
			p.reached[i].messages++
			return
		}
	}
	if len(p.reached) < maxReached {
		p.reached = append(p.reached, reached{queue, 1})
	}
}

func (j *job) problem(text string) {
	j.update(func(p *progress) {
		if len(p.problems) < maxProblems && !slices.Contains(p.problems, text) {
			p.problems = append(p.problems, text)
		}
	})
}

func (j *job) note(text string) {
	j.update(func(p *progress) {
		if !slices.Contains(p.notes, text) {
			p.notes = append(p.notes, text)
		}
	})
}

func (j *job) work(ctx context.Context) error {
	j.keepsRoutes, j.rights, j.sent = j.desk.KeepsRoutes(j.vhost), j.desk.rightsOf(j.user, j.vhost), map[deadletter.Identity]bool{}
	defer func() { j.rights, j.sent = nil, nil }() // the job stays on the list
	if j.desk.Hold != nil {
		defer j.desk.Hold(j.vhost, j.name)()
	}
	ids, err := j.choose(ctx)
	if err != nil {
		return err
	}
	if j.dryRun {
		return j.preview(ctx, ids)
	}
	if j.action != "delete" {
		release, err := j.desk.hold(ctx, jobBytes)
		if err != nil {
			return errNoMemory
		}
		defer release()
	}
	m, err := j.desk.NewMover(j.vhost, j.user)
	if err != nil {
		return err
	}
	defer m.Close()
	j.update(func(p *progress) { p.state = "running" })
	j.desk.Jobs.save()
	began := time.Now()
	for done := 0; done < len(ids); {
		if err := ctx.Err(); err != nil {
			return err
		}
		most := batchMessages
		if j.rate > 0 { // ten batches per second, so that consumers see an even flow
			most = max(1, min(most, j.rate/10))
		}
		// Check this here, because a copy only looks at the messages, and the broker does
		// not check that.
		if j.rights = j.desk.rightsOf(j.user, j.vhost); j.rights.Read(exchange.Queue, j.name) != nil {
			return errors.New("the permission to read from the queue has been taken away")
		}
		n, err := j.batch(ctx, m, ids[done:min(len(ids), done+most)])
		if err != nil {
			return err
		}
		done += n
		if j.action == "copy" {
			j.update(func(p *progress) { p.copied = status.FormatMessageID(ids[done-1]) })
		}
		j.desk.Jobs.saveNowAndThen()
		if j.rate > 0 {
			if err := clock.Sleep(ctx, time.Duration(done)*time.Second/time.Duration(j.rate)-time.Since(began)); err != nil {
				return err
			}
		}
	}
	return nil
}

// preview finds out what an edit changes in the first message.
func (j *job) preview(ctx context.Context, ids []status.MessageID) error {
	if j.edit == nil || len(ids) == 0 {
		return nil
	}
	release, err := j.desk.hold(ctx, jobBytes)
	if err != nil {
		return errNoMemory
	}
	defer release()
	m, ok, err := j.read(ids[0])
	if err != nil || !ok {
		return err
	}
	c, _ := j.outgoing(&m)
	header, _ := c.Properties.Headers.Get(hdrEdited)
	j.update(func(p *progress) { p.changes, _ = header.(string) })
	return nil
}

// choose selects the messages of the job from those that are ready now.
func (j *job) choose(ctx context.Context) (ids []status.MessageID, err error) {
	h := j.desk.Broker.Queue(j.vhost, j.name)
	if h == nil {
		return nil, errors.New("the queue does not exist any more")
	}
	s := h.Status()
	j.deduplicates = s.Deduplicates
	if j.desk.Hold != nil && j.dryRun && j.filter.selectsAll() && j.edit == nil && j.after == "" {
		// Taking the messages would mark them as redelivered, and their number is known without that.
		j.update(func(p *progress) { p.matched = min(s.Ready, maxJobMessages) })
		if j.action != "delete" && !j.keepsRoutes && (j.target == nil || j.target.exchange == "") {
			j.note(noteOtherBroker)
		}
		return nil, nil
	}
	left := s.Ready + s.Unacked + s.Delayed + s.DeadLettering // do not select messages that arrive later
	from, err := j.desk.start(j.after)
	if err != nil {
		return nil, err
	}
	scanned := 0
	_, more, err := j.desk.Broker.Browse(j.vhost, j.name, from, j.bodyBytes(), func(m *status.Browsed) bool {
		scanned++
		if m.ID == from {
			return true // it is copied already
		}
		if m.State == queue.Ready && m.Unreadable == "" && j.filter.matches(m, letterOf(j.name, m)) {
			if j.action != "delete" && m.BodyBytes > wholeBytes {
				j.problem(fmt.Sprintf("messages of more than %d MiB stay where they are", wholeBytes>>20))
			} else {
				ids = append(ids, m.ID)
				j.update(func(p *progress) { p.matched++ })
				if j.dryRun && j.action != "delete" {
					j.previewMessage(m)
				}
			}
		}
		left--
		return left > 0 && len(ids) < maxJobMessages && ctx.Err() == nil
	})
	if err == nil && more && left > 0 && ctx.Err() == nil {
		j.problem(fmt.Sprintf("there are more than %d messages: start another job for the rest", len(ids)))
	}
	if err == nil && j.after != "" && scanned == 0 && left > 0 {
		j.problem("the message at which the copy stopped has gone, and none is behind it: if messages are missing, start a new copy")
	}
	return ids, errors.Join(err, ctx.Err())
}

// bodyBytes is how much of each body choose needs.
func (j *job) bodyBytes() int {
	if j.dryRun && j.skipCopies {
		return wholeBytes
	}
	return j.filter.bodyBytes()
}

// previewMessage notes in a dry run what the job would report about a message.
func (j *job) previewMessage(m *status.Browsed) {
	if id, ok := j.identityOf(m); ok {
		if j.sent[id] {
			j.update(func(p *progress) { p.duplicates++ })
		}
		j.sent[id] = true
	}
	if _, ok := j.outgoing(m); !ok && j.action == "redrive" {
		j.problem(problemNoOrigin)
	}
}
