package ledger

import (
	"fmt"
	"slices"
	"strings"
)

// job is a job of the management API that moves or redrives messages. It outlasts its step if an alarm blocks it.
type job struct {
	id, action, source string
	hasTarget          bool
	exchange, key      string
	only               *entry   // nil: all
	orphans            []*entry // it had them when its queue was deleted, and may still publish them
	progress
}

type progress struct {
	State    string
	Problems []string
}

func (w *world) startJob(j *job) {
	order, what := table{"action": j.action}, j.action+" "+j.source
	if j.hasTarget {
		order["target"], what = table{"exchange": j.exchange, "routing_key": j.key}, fmt.Sprintf("%s to %q with the key %s", what, j.exchange, j.key)
	}
	if j.only != nil {
		order["filter"], what = table{"ids": []string{j.only.id}}, fmt.Sprint(what, ", only ", j.only.message)
	}
	var started struct{ ID string }
	refusal := w.request("POST", "queues/"+vhost+"/"+j.source+"/jobs", order, &started)
	if refusal == "" {
		j.id, w.job = started.ID, j
	}
	w.did(step{}, "job: %s %s", what, refusal)
}

// checkJob forgets the job when it has ended.
func (w *world) checkJob() {
	if w.job != nil && !w.jobRuns() {
		w.note("                 -> the job is %s %q", w.job.State, w.job.Problems)
		w.job = nil
	}
}

func (w *world) jobRuns() bool {
	j := w.job
	return j != nil && w.request("GET", "jobs/"+j.id, nil, &j.progress) == "" && (j.State == "running" || j.State == "counting")
}

// followOrphans follows the messages that a job has taken from a queue that is gone.
func (a *audit) followOrphans() {
	j := a.w.job
	if j == nil {
		return
	}
	for _, e := range j.orphans {
		a.followJob(e, &queue{Name: j.source}, false)
	}
	if was := a.before.queues[j.source]; was != nil && a.changed[j.source] {
		j.orphans = append(j.orphans, was.entries...)
	}
}

// followJob explains an entry that a job may have moved. If the entry stays, there may be copies only if
// a queue has refused the message, so that the job could not know who else has it.
func (a *audit) followJob(e *entry, q *queue, stays bool) verdict {
	j := a.w.job
	if j == nil || j.source != q.Name || j.only != nil && !j.only.same(e) || j.action == "redrive" && e.diedIn == "" {
		return verdict{}
	}
	f, to, key := e.flight, j.exchange, j.key
	if j.action == "move" {
		f.original = e
	} else {
		if f.cycle = nil; !j.hasTarget {
			key = e.diedIn
		}
	}
	// The copy may keep the routing key that it has, or get back one that it had.
	f.kind, f.keys = moving, slices.Concat(f.keys, [][]string{{key}, {f.keys[0][0]}, {e.firstKeys[0]}, e.firstKeys, with(e.firstKeys[1:], key)})
	f.parked = false
	routes := a.routes(f, to, [][]string{{key}})
	if stays && !a.crash && !slices.ContainsFunc(routes, func(r route) bool { return a.mayTurnDown(r, f) }) {
		for _, r := range routes {
			a.passes(f, r) // x-recent-history also remembers what it cannot route
		}
		return verdict{}
	}
	v, _, _ := a.send(f, to, [][]string{{key}})
	if !stays && v.ok {
		a.sighted(f, routes)
	}
	for at, fresh := range a.fresh {
		for _, o := range fresh {
			if at.message == e.message && strings.HasPrefix(at.queue, delayPrefix) {
				o.movedWith = key
			}
		}
	}
	return v
}

// mayTurnDown reports whether a queue of a route may refuse a job's copy, because it is full or would drop it at once.
func (a *audit) mayTurnDown(r route, f flight) bool {
	return slices.ContainsFunc(r.queues, func(name string) bool {
		q := a.queue(name)
		return q != nil && (a.exceeds(q, q.settings, 1, int64(f.bytes)) || q.ttl(f) == 0)
	})
}
