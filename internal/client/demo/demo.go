package demo

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Options says which broker the lesson uses, and how it is presented.
type Options struct {
	// URL is the URL of the broker. Empty means amqp://guest:guest@localhost:5672/, which
	// an embedded broker behind Dial expects.
	URL string
	// Dial opens the transport; nil means TCP. Closing the returned connection must end
	// all reads and writes in progress, because that is how waits are bounded.
	Dial func(network, addr string) (net.Conn, error)
	// Out receives the text of the lesson; nil discards it.
	Out io.Writer
	// Kill kills the broker as if its process had crashed, and restarts it with the data
	// that is on disk. All connections are cut. If Kill is nil, the last step is left
	// out.
	Kill func(ctx context.Context) error
	// Hold holds back publisher confirms until Kill, as if the disk were slow at that
	// moment. This makes sure that the kill falls between publishes and their confirms.
	// Hold is needed if Kill is set.
	Hold func()
	// JSON writes events as JSON objects, one per line, instead of text.
	JSON bool
	// Color uses terminal colours in the text. It is ignored with JSON.
	Color bool
	// Broker describes the broker in the first line. Empty means its address, and the
	// product and version that it gives itself.
	Broker string

	limits   limits
	limitsAt map[int]limits // for single steps, used by tests in which something is missing
	sabotage sabotage
}

// limits are the time limits of a run. Zero fields mean the defaults. They end a run that
// would never continue. A run that works needs not even a tenth of them, even on a slow
// and busy machine.
type limits struct {
	connect  time.Duration // TCP, TLS and AMQP handshake together
	step     time.Duration // one step from beginning to end
	patience time.Duration // how long a step waits for a single event
	cleanup  time.Duration // deleting everything at the end
}

func (l limits) withDefaults() limits {
	set := func(d *time.Duration, value time.Duration) {
		if *d == 0 {
			*d = value
		}
	}
	set(&l.connect, 15*time.Second)
	set(&l.step, 2*time.Minute)
	set(&l.patience, 30*time.Second)
	set(&l.cleanup, 30*time.Second)
	return l
}

// defaultURL works for a broker with its default user.
const defaultURL = "amqp://guest:guest@localhost:5672/"

// lesson is the state of one run of the demo.
type lesson struct {
	limits   limits
	limitsAt map[int]limits
	sabotage sabotage
	kill     func(ctx context.Context) error
	hold     func()
	tell     *narrator
	dial     *dialer
	names    *names
	control  *link // declares and inspects; the programs of the steps have their own connections
	report   Report
}

// Run presents the lesson once. It returns an error if the broker cannot be reached or
// stops answering, if ctx ends, or if something could not be deleted. If the numbers do
// not add up, the error is a [*MismatchError]. In any case the report contains what was
// counted until then.
func Run(ctx context.Context, o Options) (Report, error) {
	l, err := newLesson(o)
	if err != nil {
		return Report{}, err
	}
	started := time.Now()
	err = l.run(ctx)
	l.report.Elapsed = time.Since(started)
	l.tell.summary(&l.report, err)
	if err == nil {
		err = l.tell.failure()
	}
	return l.report, err
}

func newLesson(o Options) (*lesson, error) {
	o.URL = cmp.Or(o.URL, defaultURL)
	if o.Out == nil {
		o.Out = io.Discard
	}
	prefix, err := randomPrefix()
	if err != nil {
		return nil, err
	}
	limits := o.limits.withDefaults()
	return &lesson{
		limits:   limits,
		limitsAt: o.limitsAt,
		sabotage: o.sabotage,
		kill:     o.Kill,
		hold:     o.Hold,
		tell:     &narrator{out: o.Out, json: o.JSON, color: o.Color && !o.JSON},
		dial:     &dialer{url: o.URL, dial: o.Dial, connectWithin: limits.connect},
		names:    &names{prefix: prefix, known: map[string]bool{}},
		report:   Report{Broker: o.Broker, Prefix: prefix},
	}, nil
}

// randomPrefix makes sure that two runs on the same broker use different names.
func randomPrefix() (string, error) {
	var b [4]byte
	if _, err := rand.Read(b[:]); err != nil {
		return "", fmt.Errorf("choose a random prefix: %w", err)
	}
	return "warren-demo-" + hex.EncodeToString(b[:]) + ".", nil
}

// run connects, does the steps, cleans up in any case, and checks the results.
func (l *lesson) run(ctx context.Context) error {
	control, err := l.dial.open(ctx)
	if err != nil {
		return err
	}
	l.control = control
	if l.report.Broker == "" {
		l.report.Broker = describe(control.conn, l.dial)
	}
	l.tell.header(l.report.Broker, l.report.Prefix, len(l.steps()))

	err = l.takeSteps(ctx)
	l.control.close() // not always control, because a step may have replaced it
	control.close()
	err = errors.Join(err, l.cleanUp(ctx))
	l.report.addTotals()
	if err != nil {
		return err
	}
	if len(l.report.Mismatches) > 0 {
		return &MismatchError{Mismatches: l.report.Mismatches}
	}
	return nil
}

// takeSteps does the steps of the lesson. A mismatch does not end it: the steps share
// nothing, so the later ones are still meaningful. An error does end it.
func (l *lesson) takeSteps(ctx context.Context) error {
	for i, st := range l.steps() {
		s := &stage{lesson: l, limits: l.limits, number: i + 1, step: st, ledger: &ledger{}}
		if at, ok := l.limitsAt[s.number]; ok {
			s.limits = at.withDefaults()
		}
		started := time.Now()
		err := s.play(ctx)
		l.report.Steps = append(l.report.Steps, StepResult{
			Number: s.number, Name: st.name, OK: err == nil && len(s.mismatches) == 0,
			Elapsed: time.Since(started), Counts: s.ledger.snapshot(),
		})
		l.report.Mismatches = append(l.report.Mismatches, s.mismatches...)
		if err != nil {
			return err
		}
	}
	return nil
}

// describe describes a broker by its address and the name that it gives itself.
func describe(conn *amqp.Connection, d *dialer) string {
	text := func(key string) string { s, _ := conn.Properties[key].(string); return s }
	name, version := text("product"), text("version")
	if own := text("warren_version"); own != "" {
		name, version = "WarrenMQ", own // even if it is configured to claim another product
	}
	name = cmp.Or(name, "an AMQP 0-9-1 broker")
	if version != "" {
		name += " " + version
	}
	return name + " at " + d.shown()
}
