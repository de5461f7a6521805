package demo

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/reliable"
)

const (
	attempts   = 4
	firstDelay = reliable.DelayUnit
	// The two messages of the step. The first one succeeds in the end, the second one
	// never does.
	flakyID       = "mail-flaky"
	hopelessID    = "mail-hopeless"
	flakySucceeds = 3 // on this attempt
)

// plannedDelay is how long a message waits after its nth failure, counted from 1.
func plannedDelay(failure int) time.Duration { return firstDelay << (failure - 1) }

func retryStep() step {
	return step{
		name:  "retries",
		title: "Retries with growing delays, up to a limit",
		why: "What fails now may work later, but retrying at once makes an outage worse. So the consumer publishes a copy " +
			"to a delay queue, which has no consumer. When the copy expires (TTL), the broker " +
			"moves it back to the work queue. Each failure leads to a longer delay. After the last " +
			"attempt, the message becomes a dead letter.",
		run: runRetry,
	}
}

// mail is the body of this step's messages.
type mail struct {
	To string `json:"to"`
}

// errMailServer is the reason for the failures.
var errMailServer = errors.New("the mail server does not answer")

// policy returns the retry policy for mails.
func (s *stage) policy() reliable.RetryPolicy {
	var delays []time.Duration
	for n := 1; n < attempts; n++ {
		delays = append(delays, plannedDelay(n))
	}
	policy := reliable.RetryPolicy{MaxAttempts: attempts, Backoff: reliable.Schedule(delays...)}
	if s.sabotage.flatRetry {
		policy.Backoff = reliable.Schedule(firstDelay)
	}
	if s.sabotage.noLimit {
		policy.MaxAttempts = 1000
	}
	return policy
}

func runRetry(ctx context.Context, s *stage) error {
	p, err := s.connect(ctx)
	if err != nil {
		return err
	}
	queue, err := s.workQueue(p, "mails")
	if err != nil {
		return err
	}
	out, err := publish[mail](ctx, s, p, reliable.ToQueue(queue))
	if err != nil {
		return err
	}
	s.doing = "publishing mails"
	for _, id := range []string{flakyID, hopelessID} {
		if err := out.publish(ctx, id, mail{"ada@example.org"}, 1); err != nil {
			return err
		}
	}
	c, err := consume[mail](ctx, s, p, queue, reliable.Retry(s.policy()))
	if err != nil {
		return err
	}
	m := mailer{stage: s, c: c, failedAt: map[string]time.Time{}, waits: map[string][]wait{}}
	if err := m.run(ctx); err != nil {
		return err
	}
	m.checkWaits(flakyID, flakySucceeds-1)
	m.checkWaits(hopelessID, attempts-1)
	return m.checkDeadLetter(ctx, p.client.DeadLetters(queue))
}

// mailer is the consumer of the retry step. It fails on purpose, and records how long
// each message stays away.
type mailer struct {
	*stage
	c        *consumer[mail]
	failedAt map[string]time.Time
	waits    map[string][]wait
}

// wait is the time that a message stayed away between two attempts.
type wait struct {
	measured time.Duration // time from the failure to the next attempt
	expired  time.Duration // sum of the times to live that expired meanwhile, according to the broker
}

// expired adds up the times to live of the queues in which a message has expired. The
// broker lists these queues in a header. The name of each delay queue contains its time
// to live, as a power of two of the shortest delay.
func expired(headers amqp.Table) (total time.Duration) {
	deaths, _ := headers["x-death"].([]any)
	for _, d := range deaths {
		death, _ := d.(amqp.Table)
		queue, _ := death["queue"].(string)
		count, _ := death["count"].(int64)
		level, err := strconv.Atoi(queue[strings.LastIndexByte(queue, 'L')+1:])
		if err == nil && death["reason"] == "expired" {
			total += time.Duration(count) * (firstDelay << level)
		}
	}
	return total
}

// run handles the deliveries that the plan expects: three of the message that succeeds,
// and one per attempt of the hopeless one.
func (m *mailer) run(ctx context.Context) error {
	for range flakySucceeds + attempts {
		a, err := m.c.awaitDelayed(ctx, m.stage, "the next attempt", plannedDelay(attempts-1))
		if err != nil {
			return err
		}
		m.attempt(a)
	}
	return nil
}

// attempt handles one delivery. The message itself says which attempt it is, so no
// consumer has to remember it.
func (m *mailer) attempt(a *arrival[mail]) {
	n := a.Attempt
	after := ""
	data := map[string]any{"id": a.ID, "attempt": n}
	if failed, ok := m.failedAt[a.ID]; ok {
		measured := a.at.Sub(failed)
		m.waits[a.ID] = append(m.waits[a.ID], wait{measured, expired(a.Headers)})
		planned := plannedDelay(n - 1)
		after = fmt.Sprintf(" after %d ms (planned %d)", measured.Milliseconds(), planned.Milliseconds())
		data["plannedMs"], data["measuredMs"] = planned.Milliseconds(), milliseconds(measured)
	}
	if a.ID == flakyID && n == flakySucceeds {
		data["ok"] = true
		m.note("attempt", data, "%-13s attempt %d%s: works", a.ID, n, after)
		m.c.finish(a)
		return
	}
	data["ok"] = false
	m.note("attempt", data, "%-13s attempt %d%s: fails", a.ID, n, after)
	if m.sabotage.giveUpEarly && n == attempts {
		m.c.decide(a, nil)
		return
	}
	m.failedAt[a.ID] = time.Now() // before the decision, so that the delay cannot appear too short
	m.c.decide(a, errMailServer)
}

// checkWaits compares the waits with the plan. Their number must be right, each must have
// used the planned delay queues, and none may be shorter than planned. How much longer
// they are depends on the machine.
func (m *mailer) checkWaits(id string, want int) {
	got := m.waits[id]
	ok := len(got) == want
	var expired, measured []string
	for i, w := range got {
		expired = append(expired, fmt.Sprint(w.expired.Milliseconds()))
		measured = append(measured, fmt.Sprint(w.measured.Milliseconds()))
		ok = ok && w.expired == plannedDelay(i+1) && w.measured >= w.expired
	}
	planned := make([]string, want)
	for i := range planned {
		planned[i] = fmt.Sprint(plannedDelay(i + 1).Milliseconds())
	}
	m.check(ok, "%s waited for %s ms, in delay queues of %s ms; planned were %s ms", id,
		strings.Join(measured, ", "), strings.Join(expired, ", "), strings.Join(planned, ", "))
}

// checkDeadLetter checks the hopeless message among the dead letters. It must contain its
// whole history.
func (m *mailer) checkDeadLetter(ctx context.Context, dead *reliable.DeadLetters) error {
	d, err := m.scan(ctx, dead, "the hopeless message")
	if err != nil {
		return err
	}
	m.note("dead-lettered", map[string]any{"id": d.ID, "reason": d.Reason, "error": d.Error, "attempts": d.Attempts, "history": d.History},
		"%s is now a dead letter; its history:", d.ID)
	for _, f := range d.History {
		m.note("history", nil, "  attempt %d: %s", f.Number, f.Error)
	}
	waits := len(m.waits[hopelessID])
	m.check(d.ID == hopelessID && d.Reason == reliable.ReasonAttempts && d.Attempts == attempts && len(d.History) == attempts && waits == attempts-1,
		"%s: %d failures in %d attempts, after %d delays, and no further attempt", d.ID, len(d.History), d.Attempts, waits)
	m.doing = "removing a dead letter"
	_, err = dead.Purge(ctx, reliable.Filter{IDs: []string{hopelessID}}, reliable.PurgeOptions{})
	return err
}
