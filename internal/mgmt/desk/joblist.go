package desk

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/mgmt/desk/jobfile"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

const (
	// maxRunning limits how many jobs run at the same time, and maxOfUser how many of
	// them belong to one user, so that nobody occupies all places with slow jobs.
	// maxRemembered limits the list of jobs.
	maxRunning    = 8
	maxOfUser     = 6
	maxRemembered = 100
	// saveEvery is how often a running job saves its progress.
	saveEvery = time.Second
)

// Jobs has the jobs that are running, and the latest ones that have ended. With a file, it
// remembers them across restarts. The zero value has no file. Any goroutine may use it.
type Jobs struct {
	fs     vfs.FS
	path   string // "" without a file
	logger *slog.Logger

	mu   sync.Mutex
	last int
	list []*job // oldest first

	saving sync.Mutex // held while the file is written; taken before mu
	saved  time.Time  // when it was last written
	failed bool       // the last attempt to write it has failed
}

// OpenJobs reads the file of an earlier process, if there is one. The jobs that were running
// when that process ended are now interrupted. If the file cannot be read, the log says so, and
// the list begins empty.
func OpenJobs(fsys vfs.FS, path string, logger *slog.Logger) *Jobs {
	logger = cmp.Or(logger, slog.New(slog.DiscardHandler))
	s := &Jobs{fs: fsys, path: path, logger: logger}
	list, err := jobfile.Read(fsys, path)
	if err != nil {
		logger.Warn("the list of earlier jobs cannot be read, so the page Jobs begins empty; no message is affected", "file", path, "error", err)
	}
	for i := range list {
		j, err := s.restore(&list[i])
		if err != nil {
			logger.Warn("an earlier job cannot be read and is left out of the list; no message is affected", "job", list[i].ID, "file", path, "error", err)
			continue
		}
		s.list = append(s.list, j)
	}
	return s
}

// restore makes a job of what the file says about it.
func (s *Jobs) restore(f *jobfile.Job) (*job, error) {
	o := order{vhost: f.VHost, name: f.Queue, user: rights.User{Name: f.User}, body: f.Order, shortened: f.Shortened}
	if err := o.restore(); err != nil {
		return nil, err
	}
	for _, j := range s.list {
		if o.job != "" && j.id == o.job {
			o.target = &target{key: j.name}
		}
	}
	p := progress{state: f.State, matched: f.Matched, done: f.Done, skipped: f.Skipped, problems: f.Problems, copied: f.Copied,
		resumed: f.ResumedBy, began: f.Began, ended: f.Updated}
	for _, r := range f.Reached {
		p.reached = append(p.reached, reached{r.Queue, r.Messages})
	}
	if f.Running() {
		p.state = "interrupted"
		s.logger.Warn("a job was interrupted when the process ended; it can be resumed on the page Jobs", "job", f.ID, "action", o.action,
			"vhost", f.VHost, "queue", f.Queue, "user", f.User, "messages", f.Matched, "done", f.Done)
	}
	_, number, _ := strings.Cut(f.ID, "-")
	if n, err := strconv.Atoi(number); err == nil {
		s.last = max(s.last, n)
	}
	return &job{order: o, id: f.ID, cancel: func() {}, progress: p}, nil
}

// start begins a job, unless too many are running. The job is in the file before it does
// anything.
func (s *Jobs) start(d *Desk, o order) (*job, error) {
	j, ctx, err := s.add(d, o)
	if err != nil {
		return nil, err
	}
	if !o.dryRun {
		s.save()
	}
	j.announce("job.started", "counting")
	go func() {
		defer d.running.Done()
		defer j.cancel()
		j.run(ctx)
	}()
	return j, nil
}

// add puts a new job on the list, and counts it in d.running.
func (s *Jobs) add(d *Desk, o order) (*job, context.Context, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	running, ofUser := 0, 0
	for _, j := range s.list {
		if !j.now().ended.IsZero() {
			continue
		}
		running++
		if j.user.Name == o.user.Name {
			ofUser++
		}
	}
	if running >= maxRunning || ofUser >= maxOfUser || d.ctx.Err() != nil {
		return nil, nil, &httpapi.Failure{Status: http.StatusServiceUnavailable, Err: "service_unavailable",
			Reason: fmt.Sprintf("%d jobs are running: wait until one has ended, or cancel one", running)}
	}
	if len(s.list) >= maxRemembered {
		// Nobody needs a count again, but other jobs can be resumed or undone.
		oldest := slices.IndexFunc(s.list, func(j *job) bool { return j.dryRun && !j.now().ended.IsZero() })
		if oldest < 0 {
			oldest = slices.IndexFunc(s.list, func(j *job) bool { return !j.now().ended.IsZero() })
		}
		s.list = slices.Delete(s.list, oldest, oldest+1)
	}
	s.last++
	began := d.Now()
	j := &job{order: o, id: fmt.Sprintf("%d-%d", began.Unix(), s.last), desk: d, progress: progress{state: "counting", copied: o.after, began: began}}
	if o.resumes != nil && !o.dryRun {
		taken := false
		o.resumes.update(func(p *progress) {
			if taken = p.resumed != ""; !taken {
				p.resumed = j.id
			}
		})
		if taken {
			return nil, nil, httpapi.BadRequest("another job does the rest of this one already")
		}
	}
	ctx, cancel := context.WithCancel(d.ctx)
	j.cancel = cancel
	s.list = append(s.list, j)
	d.running.Add(1)
	return j, ctx, nil
}

// seen returns the jobs of the caller. An administrator sees all jobs.
func (s *Jobs) seen(c *httpapi.Caller) []*job {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.list), func(j *job) bool { return j.user.Name != c.Name && !c.Administers() })
}

// saveNowAndThen saves the progress of the jobs, but not more often than every saveEvery.
func (s *Jobs) saveNowAndThen() {
	s.saving.Lock()
	due := time.Since(s.saved) >= saveEvery
	s.saving.Unlock()
	if due {
		s.save()
	}
}

// save writes the file. A job goes on if that fails, because only its progress is lost.
func (s *Jobs) save() {
	if s.path == "" {
		return
	}
	s.saving.Lock()
	defer s.saving.Unlock()
	s.mu.Lock()
	jobs := slices.Clone(s.list)
	s.mu.Unlock()
	var list []jobfile.Job
	for _, j := range jobs {
		if !j.dryRun {
			list = append(list, j.entry())
		}
	}
	err := jobfile.Write(s.fs, s.path, list)
	s.saved = time.Now()
	if err != nil && !s.failed {
		s.logger.Warn("the progress of jobs cannot be saved; they go on, but a restart will not know how far they were", "file", s.path, "error", err)
	}
	s.failed = err != nil
}

// entry returns what the file says about a job.
func (j *job) entry() jobfile.Job {
	p := j.now()
	f := jobfile.Job{ID: j.id, User: j.user.Name, VHost: j.vhost, Queue: j.name, Order: j.body, Shortened: j.shortened, State: p.state,
		Matched: p.matched, Done: p.done, Skipped: p.skipped, Copied: p.copied, Problems: p.problems, ResumedBy: p.resumed, Began: p.began, Updated: p.ended}
	if p.ended.IsZero() {
		f.Updated = j.desk.Now()
	}
	for _, r := range p.reached {
		f.Reached = append(f.Reached, jobfile.Reached{Queue: r.queue, Messages: r.messages})
	}
	return f
}
