package queues

import (
	"github.com/warrenmq/warren/internal/engine/policy"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Withheld returns the policy key of a feature that the queue would have with these policies, and
// does not get because the version before must be able to read the data directory. It returns "" if
// there is none.
func (q *Queue) Withheld(p policy.Applied) string {
	if !q.def.Durable || !q.rt.Log.Keeps() || q.rt.logFormat >= store.FormatWithSubqueues {
		return ""
	}
	asked, given := q.def.EffectiveConfig(q.InEffect(p).Definitions()), q.effective(p)
	switch {
	case asked.Key != given.Key:
		return "key"
	case asked.FairBy != given.FairBy:
		return "fair-by"
	case asked.HoldKeysBy != given.HoldKeysBy:
		return "key-on-dead"
	}
	return ""
}

// warnWithheld is called whenever the queue begins to use policies. A start does that several times,
// and calls WarnRestored at its end.
func (q *Queue) warnWithheld(p policy.Applied) {
	if !q.rt.restoring {
		q.logWithheld(p)
	}
}

// WarnRestored logs what is withheld from a queue that a start has found. Called before other
// goroutines can see q.
func (q *Queue) WarnRestored() { q.logWithheld(q.policies) }

func (q *Queue) logWithheld(p policy.Applied) {
	if key := q.Withheld(p); key != "" {
		q.rt.Logger.Warn("a setting has no effect in a data directory of this format: "+store.UpgradeAdvice,
			"setting", key, "queue", q.def.Name, "vhost", q.vh.Name(), "policy", p.Names().User)
	}
}
