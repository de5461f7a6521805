package migrate

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/cli/stdio"
	"github.com/warrenmq/warren/internal/client/migrate"
)

const (
	// atOnce is how many queues are moved at the same time.
	atOnce = 4
	// progressEvery is the interval of the progress messages, and with --follow of the looks for new queues.
	progressEvery = 5 * time.Second
	// maxRounds is how often a queue is moved. Messages become ready meanwhile: delays end, dead letters arrive, keys are
	// released. A source that is still in use never becomes empty.
	maxRounds = 5
)

// task is a place that has or had messages. While it runs, its goroutine owns err.
type task struct {
	place
	before  int    // messages when it was first counted
	now     stock  // the latest count
	why     string // why its messages cannot be moved
	running bool   // with --follow: it has been started
	result  migrate.Result
	err     error
}

// migration is one run of the command. It belongs to the command's goroutine.
type migration struct {
	*options
	stderr io.Writer // for any goroutine
	tasks  []*task
	others struct{ places, messages int } // what --queue has left out
}

// update takes over a count of the source.
func (m *migration) update(all []stock) {
	known := make(map[place]*task, len(m.tasks))
	for _, t := range m.tasks {
		known[t.place], t.now = t, stock{place: t.place}
	}
	m.others.places, m.others.messages = 0, 0
	for _, q := range all {
		t := known[q.place]
		switch chosen := len(m.queues) == 0 || !q.exchange && slices.Contains(m.queues, q.name); {
		case !chosen && !q.empty():
			m.others.places++
			m.others.messages += q.total()
		case t != nil:
			t.now = q
		case chosen && (!q.empty() || m.follow):
			m.tasks = append(m.tasks, &task{place: q.place, before: q.total(), now: q, why: m.whyNot(&q)})
		}
	}
}

// list returns the tasks that there is something to say about.
func (m *migration) list() []*task {
	return slices.DeleteFunc(slices.Clone(m.tasks), func(t *task) bool {
		return t.before == 0 && t.now.empty() && t.result.Moved.Load() == 0 && t.err == nil
	})
}

// due returns the tasks that can be started. With --follow these include empty queues, except auto-delete ones: those
// come and go with their consumers.
func (m *migration) due() (list []*task) {
	for _, t := range m.tasks {
		if !t.running && !t.exchange && t.why == "" && t.err == nil && (t.now.ready > 0 || m.follow && !t.now.autoDelete) {
			list = append(list, t)
		}
	}
	return list
}

// plan looks at the target. It returns how to move each task that can be started, and notes in the others why not.
func (m *migration) plan(ctx context.Context) (map[*task]*migrate.Queue, error) {
	plans, layouts := map[*task]*migrate.Queue{}, map[string]*layout{}
	for _, t := range m.due() {
		l := layouts[t.vhost]
		if l == nil {
			var err error
			if l, err = m.to.layout(ctx, t.vhost); err != nil {
				return nil, err
			}
			layouts[t.vhost] = l
		}
		if t.why = m.whyNotInto(ctx, l, &t.now); t.why == "" {
			plans[t] = &migrate.Queue{Name: t.name, AutoDelete: t.now.autoDelete, Routes: &l.routes, Room: m.to.room(l.queues[t.name]),
				Follow: m.follow, Patience: m.patience, Waits: func(why error) { m.say(t, "waiting: "+text(why)) }}
		} else if m.follow && !m.dryRun {
			m.say(t, "not moved: "+t.why)
		}
	}
	return plans, nil
}

// run moves messages until the source has no more that can be moved, and leaves the last count in the tasks.
func (m *migration) run(ctx context.Context) error {
	counting := context.WithoutCancel(ctx) // an interrupted run still says what is left
	for round := 1; ; round++ {
		if err := m.round(ctx); err != nil && ctx.Err() == nil {
			return err
		}
		ended, last := time.Now(), round == maxRounds || m.follow || ctx.Err() != nil
		all, err := m.from.count(counting, m.vhost, false)
		if err == nil {
			if m.update(all); !last && len(m.due()) > 0 {
				continue
			}
			all, err = m.from.settled(counting, m.vhost, ended)
		}
		if err != nil {
			moved, _ := m.totals()
			return fmt.Errorf("%s moved, but what is left cannot be counted: %w", stdio.Count(moved, "message"), err)
		}
		if m.update(all); last || len(m.due()) == 0 {
			return nil
		}
	}
}

// round moves the queues that are due, several at a time. With --follow it moves all of them at once, because none of them
// ends, and also those that appear later.
func (m *migration) round(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, atOnce)
	if err := m.start(ctx, &running, slots); err != nil {
		return err
	}
	ended := ctx.Done()
	if !m.follow {
		done := make(chan struct{})
		go func() { running.Wait(); close(done) }()
		ended = done
	}
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	for {
		select {
		case <-ended:
			return nil
		case <-tick.C:
		}
		if moved, all := m.totals(); moved > all { // more have been published since
			fmt.Fprintf(m.stderr, "%d messages moved\n", moved)
		} else {
			fmt.Fprintf(m.stderr, "%d of %d messages moved\n", moved, all)
		}
		if !m.follow {
			continue
		}
		all, err := m.from.count(ctx, m.vhost, false)
		if err == nil {
			m.update(all)
			err = m.start(ctx, &running, slots)
		}
		if err != nil && ctx.Err() == nil {
			fmt.Fprintf(m.stderr, "cannot look for new queues: %s\n", printable(stdio.OneLine(err.Error())))
		}
	}
}

func (m *migration) start(ctx context.Context, running *sync.WaitGroup, slots chan struct{}) error {
	plans, err := m.plan(ctx)
	for t, q := range plans {
		t.running = m.follow
		running.Go(func() {
			if !m.follow {
				slots <- struct{}{}
				defer func() { <-slots }()
			}
			if ctx.Err() != nil {
				return
			}
			if t.err = m.moveOne(ctx, t, q); t.err != nil && m.follow {
				m.say(t, "no longer moved: "+text(t.err))
			}
		})
	}
	return err
}

// say tells the user at once what cannot wait for the report. Any goroutine may call it.
func (m *migration) say(t *task, what string) {
	fmt.Fprintln(m.stderr, printable(t.String()+": "+stdio.OneLine(what)))
}

func (m *migration) moveOne(ctx context.Context, t *task, q *migrate.Queue) (err error) {
	if q.Source, err = m.from.dial(t.vhost); err != nil {
		return err
	}
	defer hangUp(q.Source)
	q.Target = func() (*amqp.Connection, error) { return m.to.dial(t.vhost) }
	return q.Move(ctx, &t.result)
}

func (m *migration) totals() (moved, before int) {
	for _, t := range m.tasks {
		moved += int(t.result.Moved.Load())
		before += t.before
	}
	return moved, before
}
