package ledger

import "slices"

// checkOrder checks that no message has been delivered while one that comes first was waiting.
func (a *audit) checkOrder() {
	for _, name := range sorted(a.after.queues) {
		q, was := a.after.queues[name], a.before.queues[name]
		timesOut := q.had["x-consumer-timeout"] && (a.policy || a.after.at.After(a.before.at)) // so that one is delivered and comes back
		if a.restart || a.changed[name] || timesOut || a.w.job != nil && a.w.job.source == name {
			continue
		}
		for _, out := range q.entries {
			if old := was.has(out); out.state != "unacked" || old != nil && old.state == "unacked" {
				continue
			}
			if key := out.headers[q.keyedBy(a.w.oldFormat)]; slices.Contains(was.held, key) && slices.Contains(q.held, key) && len(a.rejected) == 0 {
				a.w.fault("order", "%s has delivered %s while a dead letter holds its key", name, out.describe())
			}
			for _, other := range q.entries {
				if why := a.comesFirst(q, other, out, was.has(other)); why != "" {
					a.w.fault("order", "%s has delivered %s before %s, which %s", name, out.describe(), other.describe(), why)
					break
				}
			}
		}
	}
}

// comesFirst says why the entry e has to be delivered before out, or returns "". was is e before the step.
func (a *audit) comesFirst(q *queue, e, out, was *entry) string {
	if e == out || e.step == 0 || out.step == 0 || e.state == "dead" || e.expired(a.after.at) {
		return ""
	}
	if q.had["x-key-on-dead"] && out.life != "" {
		return "" // a dead letter that comes back takes its old place
	}
	if e.step < 0 && e.headers[e.keyedBy] != out.headers[e.keyedBy] {
		return ""
	}
	older := e.step < out.step || e.step == out.step && e.published && out.published && e.n < out.n
	if by := q.keyedBy(a.w.oldFormat); older && by != "" && e.keyedBy == by && out.keyedBy == by && e.headers[by] != "" && e.headers[by] == out.headers[by] {
		return "is older and has the same key"
	}
	if e.state != "ready" || was != nil && was.state != "ready" || was == nil && !older {
		return "" // it has not been waiting all the time
	}
	if q.had["x-key"] || q.had["x-fair-by"] {
		if older && q.rank(e) == q.rank(out) && e.headers["k"] == out.headers["k"] && e.headers["t"] == out.headers["t"] {
			return "is older and has the same headers"
		}
		return ""
	}
	switch mine, others := q.rank(e), q.rank(out); {
	case mine > others:
		return "has a higher priority"
	case mine == others && older:
		return "is older"
	}
	return ""
}

// rank returns the priority that an entry has in the queue.
func (q *queue) rank(e *entry) int64 {
	switch {
	case q.Type == "classic":
		return max(min(int64(e.priority), limit(q.Arguments, "x-max-priority")), 0)
	case e.priority == 0 || e.unranked:
		return 4
	}
	return int64(e.priority)
}
