package desk

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// startJob reads an order and starts the job. The answer describes the job.
func (d *Desk) startJob(q *httpapi.Request) error {
	vhost, name, err := d.queue(q)
	if err != nil {
		return err
	}
	for parameter := range q.HTTP.URL.Query() {
		if strings.HasPrefix(strings.ToLower(parameter), "dry") {
			return httpapi.BadRequest(`a dry run has "dry_run": true in the body, not in the query`)
		}
	}
	body, err := q.Body("action")
	if err != nil {
		return err
	}
	raw, err := q.ReadBody()
	if err != nil {
		return err
	}
	o := order{vhost: vhost, name: name, user: q.Caller.User, anyUserID: d.keepsUserIDs(&q.Caller, vhost)}
	if body["action"] == "resume" {
		if raw, err = d.resume(&q.Caller, &o, raw); err != nil {
			return err
		}
	}
	if err := o.read(raw); err != nil {
		return err
	}
	o.keep(raw)
	if o.action == "undo" {
		if err := d.undo(&q.Caller, &o); err != nil {
			return err
		}
	}
	if !d.mayRead(&q.Caller, vhost, name) {
		return errMayNotRead(name)
	}
	j, err := d.Jobs.start(d, o)
	if err != nil {
		return err
	}
	q.Send(http.StatusCreated, j.object())
	return nil
}

// undo completes an order that takes back what a job has redriven into this queue. Only
// messages that are still ready are taken back. They go to the queue from which the job
// took them. The job's record names that queue, not the message, which anybody could have
// published.
func (d *Desk) undo(c *httpapi.Caller, o *order) error {
	for _, j := range d.Jobs.seen(c) {
		if j.id == o.job && j.action == "redrive" && j.vhost == o.vhost && j.name != o.name {
			o.filter.job = j.id
			o.target = &target{key: j.name}
			return nil
		}
	}
	return httpapi.BadRequest("there is no such job that has redriven messages to this queue")
}

// resume returns the order of a job that has ended early. The new job does the rest of it.
// Only the rate can be changed.
func (d *Desk) resume(c *httpapi.Caller, o *order, raw []byte) ([]byte, error) {
	var asked order
	given, err := asked.decode(raw)
	if err != nil {
		return nil, err
	}
	for _, name := range given {
		if !slices.Contains([]string{"action", "job", "rate", "dry_run"}, name) {
			return nil, httpapi.BadRequest(fmt.Sprintf("resume has no %q: it takes everything but the rate from the job", name))
		}
	}
	for _, j := range d.Jobs.seen(c) {
		if j.id != asked.job || j.vhost != o.vhost || j.name != o.name {
			continue
		}
		p := j.now()
		if !j.resumable(&p) {
			return nil, httpapi.BadRequest("this job cannot be resumed: its field resumable is false")
		}
		o.resumes, o.after = j, p.copied
		return rewritten(j.body, func(members map[string]json.RawMessage) {
			members["dry_run"] = httpapi.AppendJSON(nil, asked.dryRun)
			if slices.Contains(given, "rate") {
				members["rate"] = httpapi.AppendJSON(nil, asked.rate)
			}
		}), nil
	}
	return nil, httpapi.BadRequest("there is no such job for the messages of this queue")
}

func (d *Desk) listJobs(q *httpapi.Request) error {
	rows := []httpapi.Object{}
	for _, j := range slices.Backward(d.Jobs.seen(&q.Caller)) {
		rows = append(rows, j.object())
	}
	return q.Reply(rows)
}

func (d *Desk) job(q *httpapi.Request) (*job, error) {
	for _, j := range d.Jobs.seen(&q.Caller) {
		if j.id == q.Params[0] {
			return j, nil
		}
	}
	return nil, httpapi.ErrNotFound()
}

func (d *Desk) getJob(q *httpapi.Request) error {
	j, err := d.job(q)
	if err != nil {
		return err
	}
	return q.Reply(j.object())
}

// cancelJob ends a job after its current batch.
func (d *Desk) cancelJob(q *httpapi.Request) error {
	j, err := d.job(q)
	if err != nil {
		return err
	}
	j.cancel()
	return q.NoContent()
}
