package benchsuite

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/client/loadgen"
)

// Options says what to measure.
type Options struct {
	Brokers []*loadgen.Broker
	// Encrypted are the same brokers over TLS. Without them, the suite leaves out the rows that need them.
	Encrypted []*loadgen.Broker
	Only      []string      // rows by name, or by the beginning of their names; empty means all
	Rounds    int           // of each row
	Duration  time.Duration // of each run
	Scale     float64       // of counts, such as the million queued messages; 1 if 0
	Out       string        // folder for the records
	Disk      string        // folder on the disk that the brokers use; "" means Out
	Resume    bool          // skip the rounds that are already in Out; otherwise rows are recorded again
	Progress  func(line string)
}

// ErrFailedRuns is returned if some runs failed. Their records contain the error.
var ErrFailedRuns = errors.New("runs failed")

// choose returns the selected rows.
func (o *Options) choose() ([]Row, error) {
	rows, err := o.named()
	if err != nil || len(o.Encrypted) > 0 {
		return rows, err
	}
	if rows = slices.DeleteFunc(rows, func(r Row) bool { return r.tls }); len(rows) == 0 {
		return nil, errors.New("these rows need the brokers' addresses for TLS")
	}
	return rows, nil
}

// named returns the rows that Only names.
func (o *Options) named() ([]Row, error) {
	all := Rows()
	if len(o.Only) == 0 {
		return all, nil
	}
	var names []string
	for _, r := range all {
		names = append(names, r.Name)
	}
	for _, want := range o.Only {
		if !slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(n, want) }) {
			return nil, fmt.Errorf("there is no row %q; the rows are %s", want, strings.Join(names, ", "))
		}
	}
	return slices.DeleteFunc(all, func(r Row) bool {
		// A complete name selects only that row, even if other names begin with it.
		return !slices.ContainsFunc(o.Only, func(want string) bool {
			return r.Name == want || strings.HasPrefix(r.Name, want) && !slices.Contains(names, want)
		})
	}), nil
}

// Check returns what is wrong with the options.
func (o *Options) Check() error {
	switch {
	case len(o.Brokers) == 0:
		return errors.New("there must be a broker")
	case len(o.Encrypted) > 0 && len(o.Encrypted) != len(o.Brokers):
		return errors.New("either every broker needs an address for TLS, or none")
	case o.Rounds < 1 || o.Rounds > 1000:
		return fmt.Errorf("%d rounds: it must be 1 to 1000", o.Rounds)
	case o.Duration < 100*time.Millisecond:
		return errors.New("a run must last at least 100ms")
	case o.Scale < 0 || o.Scale > 1:
		return errors.New("the scale must be between 0 and 1")
	}
	_, err := o.choose()
	return err
}

// suite is the state while the matrix is measured.
type suite struct {
	Options
	disk    *Disk
	machine Machine
	names   []string // of the brokers
	commits []string // commits that they were built from, "" if not known
	failed  int
}

// Run measures the matrix. A run that fails is recorded, and the others continue; Run
// then returns ErrFailedRuns. When ctx ends, the current run is not recorded.
func Run(ctx context.Context, o Options) (err error) {
	if err := o.Check(); err != nil {
		return err
	}
	rows, err := o.choose()
	if err != nil {
		return err
	}
	s := &suite{Options: o, machine: thisMachine()}
	s.Scale = cmp.Or(s.Scale, 1)
	s.Disk = cmp.Or(s.Disk, s.Out)
	if err := os.MkdirAll(s.Out, 0o755); err != nil {
		return err
	}
	for i, b := range s.Brokers {
		name, err := loadgen.Server(ctx, b)
		if err != nil {
			return err
		}
		if slices.Contains(s.names, name) {
			name = fmt.Sprintf("%s (%d)", name, i+1)
		}
		s.names = append(s.names, name)
		s.commits = append(s.commits, brokerCommit(b.PID))
	}
	p, err := s.makePlan(rows)
	if err != nil {
		return err
	}
	s.announce(p)
	if slices.ContainsFunc(p.rows, func(r planned) bool { return r.disk && len(r.missing) > 0 }) {
		if s.disk, err = OpenDisk(s.Disk); err != nil {
			return fmt.Errorf("measuring the disk: %w", err)
		}
		defer func() { err = errors.Join(err, s.disk.Close()) }()
	}
	for i := range p.rows {
		if err := p.rows[i].clear(); err != nil {
			return err
		}
		for _, round := range p.rows[i].missing {
			if err := s.round(ctx, p, &p.rows[i], round); err != nil {
				return err
			}
		}
	}
	if s.failed > 0 {
		return fmt.Errorf("%d %w", s.failed, ErrFailedRuns)
	}
	return nil
}

// round measures one round on every broker. Each round begins with another broker.
func (s *suite) round(ctx context.Context, p *plan, row *planned, round int) error {
	for turn := range s.Brokers {
		i := (turn + round) % len(s.Brokers)
		for _, v := range row.Loads {
			began := time.Now()
			r := Record{Row: row.Name, Variant: v.name, Round: round + 1, Broker: s.names[i], Commit: s.commits[i], Order: i + 1,
				Started: time.Now().UTC().Truncate(time.Second), Length: s.Duration, Scale: s.Scale, Machine: s.machine}
			if err := s.measure(ctx, &row.Row, &v, i, &r); err != nil {
				return err
			}
			if r.Report != nil && r.Report.Interrupted {
				return context.Canceled
			}
			if err := r.write(s.Out); err != nil {
				return err
			}
			p.took(s.estimateRun(&row.Row, &v), time.Since(began))
			if s.Progress != nil {
				s.Progress(fmt.Sprintf("%*d/%d %8s left  %s", len(strconv.Itoa(p.runs)), p.done, p.runs, roughly(p.remaining()), r.line(row.rounds)))
			}
		}
	}
	return nil
}

// measure does one run. If the run fails, the record contains the error. measure returns
// only errors that end the whole suite.
func (s *suite) measure(ctx context.Context, row *Row, v *variant, i int, r *Record) error {
	b := s.Brokers[i]
	if row.tls {
		b = s.Encrypted[i]
	}
	if err := loadgen.Calm(ctx, b); err != nil {
		return err
	}
	if row.disk {
		n, took, err := s.disk.Syncs(s.Duration / diskShare)
		if err != nil {
			return fmt.Errorf("measuring the disk: %w", err)
		}
		r.Syncs = float64(n) / took.Seconds()
	}
	p := s.runParams()
	var err error
	switch {
	case v.load != nil:
		c := v.load(p)
		r.Load = &c
		r.Report, err = loadgen.Run(ctx, b, &c)
	case v.churn != nil:
		c := *v.churn
		c.Duration = s.Duration
		r.Churn = &c
		r.Report, err = loadgen.RunChurn(ctx, b, &c)
	default:
		r.Idle = p.count(v.idle)
		r.Report, err = loadgen.RunIdle(ctx, b, r.Idle, p.settle())
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil {
		r.Error = err.Error()
		s.failed++
	}
	return nil
}

// runParams returns the parameters of one run, with new queue names.
func (s *suite) runParams() runParams {
	prefix := "warren-bench-" + rand.Text()[:8]
	return runParams{duration: s.Duration, scale: s.Scale, queue: func(n int) []string {
		list := make([]string, n)
		for i := range list {
			list[i] = fmt.Sprintf("%s-%d", prefix, i+1)
		}
		return list
	}}
}

// line describes a run in one line.
func (r *Record) line(rounds int) string {
	name := r.Row
	if r.Variant != "" {
		name += " " + r.Variant
	}
	text := fmt.Sprintf("%-24s %d/%d  %-20s ", name, r.Round, rounds, r.Broker)
	if r.Error != "" {
		return text + "failed: " + r.Error
	}
	rep := r.Report
	switch {
	case rep.Operations > 0:
		text += fmt.Sprintf("%s/s", short(rep.OperationRate))
	default:
		text += fmt.Sprintf("in %s/s  out %s/s", short(rep.PublishRate), short(rep.ReceiveRate))
	}
	if rep.Broker != nil {
		text += fmt.Sprintf("  cpu/M %s  %s MB", short(rep.Broker.CPUPerMillion), short(float64(rep.Broker.RSSMax)/1e6))
	}
	if rep.StalledSeconds > 0 {
		text += fmt.Sprintf("  stalled for %d s", rep.StalledSeconds)
	}
	if r.Syncs > 0 {
		text += fmt.Sprintf("  raw fdatasync %s/s", short(r.Syncs))
	}
	return text
}
