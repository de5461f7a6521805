package checks

import (
	"encoding/json"
	"maps"
	"strings"

	"github.com/warrenmq/warren/internal/mgmt/rows"
	"github.com/warrenmq/warren/internal/platform/suggest"
)

// deadLetterKeyPolicy is the policy key that names the queue for dead letters. It is only
// wanted if that queue should be declared too.
const deadLetterKeyPolicy = "dead-letter-routing-key"

// settings are the settings that queues lack, as policy keys, by queue.
type settings map[Place]map[string]any

// give adds settings to the command that mends a queue. It returns a placeholder, which is
// replaced by the command when all checks are done. Only one policy applies to a queue,
// so two findings must not suggest policies that replace each other.
func (x *examination) give(q *rows.Queue, keys map[string]any) (placeholder string) {
	p := placeOf(q)
	if x.wanted[p] == nil {
		x.wanted[p] = map[string]any{}
	}
	maps.Copy(x.wanted[p], keys)
	return placeholderFor(p)
}

// placeholderFor returns a text that cannot occur in a name.
func placeholderFor(p Place) string { return "\x00" + p.VHost + "\x00" + p.Name + "\x00" }

// writeCommands replaces the placeholders by the commands.
func (x *examination) writeCommands() {
	for i := range x.Findings {
		f := &x.Findings[i]
		if parts := strings.Split(f.Mend, "\x00"); len(parts) == 4 { // a finding has at most one placeholder
			f.Mend = parts[0] + x.command(Place{parts[1], parts[2]}) + parts[3]
		}
	}
}

// command returns the command that gives a queue everything it lacks, by a policy. Only
// one policy applies to a queue, so the new one includes the settings of the present one.
func (x *examination) command(p Place) string {
	q, first := x.queues[p], ""
	if key, isNew := x.wanted[p][deadLetterKeyPolicy].(string); isNew {
		first = x.declareForDeadLetters(q, key) + " && "
	}
	definition := map[string]any{}
	maps.Copy(definition, q.Policy)
	maps.Copy(definition, x.wanted[p])
	text, err := json.Marshal(definition)
	if err != nil {
		text = []byte("{}") // this cannot fail, because the values were read from JSON
	}
	return first + x.setPolicy(p, string(text))
}

func (x *examination) setPolicy(p Place, definition string) string {
	return x.o.Broker.Command(p.VHost, "ctl set_policy", []string{"mend-" + p.Name, "^" + escapeRegexp(p.Name) + "$", definition},
		"--priority=100", "--apply-to=queues")
}

// declareForDeadLetters returns the command that declares a queue for the dead letters of q. A policy that limits q may match
// that queue too, and would drop them there. So it gets a policy of its own, whose only key has no effect without a limit.
func (x *examination) declareForDeadLetters(q *rows.Queue, name string) string {
	declare := x.suggest(q.VHost, "declare queue", name)
	for _, key := range []string{"max-length", "max-length-bytes", "message-ttl", "expires"} {
		if q.Policy[key] != nil {
			return x.setPolicy(Place{q.VHost, name}, `{"overflow":"reject-publish"}`) + " && " + declare
		}
	}
	return declare
}

// suggest returns a command about one queue or exchange.
func (x *examination) suggest(vhost, verb, name string, flags ...string) string {
	return x.o.Broker.Command(vhost, verb, []string{name}, flags...)
}

func (x *examination) suggestBind(vhost, exchange, queue, key string) string {
	return x.o.Broker.Command(vhost, "bind", []string{exchange, queue}, "--routing-key="+key)
}

// ApplyTopology is the advice for a delay network that lacks something.
func ApplyTopology(b suggest.Broker, vhost string) string {
	return b.Command(vhost, "topology apply", []string{"QUEUE"}) + " (with the name of any work queue)"
}

func escapeRegexp(s string) string {
	var b strings.Builder
	for _, r := range s {
		if strings.ContainsRune(`\.+*?()|[]{}^$`, r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}
