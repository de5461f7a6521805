package dlq

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/command"
	"github.com/warrenmq/warren/internal/cli/fieldjson"
	"github.com/warrenmq/warren/reliable"
)

// chosen has the flags that select dead letters. A flag that is not given does not
// restrict anything. If several are given, a dead letter has to match all of them.
type chosen struct {
	ids                      []string
	reason, text, kind       string
	queue, exchange, key     string
	headers                  []string
	minAttempts, maxAttempts int
	olderThan, newerThan     time.Duration
	scanned                  int             // how many dead letters the filter has checked
	seen                     map[string]bool // ids that were selected with --id
}

// filterFlags are the names of these flags.
var filterFlags = [...]string{"id", "reason", "error", "type", "from-queue", "from-exchange", "from-key", "header",
	"min-attempts", "max-attempts", "older-than", "newer-than"}

func (c *chosen) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringArrayVar(&c.ids, "id", nil, "only the message with this id; repeat for more")
	f.StringVar(&c.reason, "reason", "", "only those with this reason, such as permanent, attempts, rejected, expired, maxlen, delivery_limit, no-queue")
	f.StringVar(&c.text, "error", "", "only those whose last error contains this text")
	f.StringVar(&c.kind, "type", "", "only messages of this type")
	f.StringVar(&c.queue, "from-queue", "", "only those from this work queue")
	f.StringVar(&c.exchange, "from-exchange", "", `only those that were published to this exchange; "" for the default one`)
	f.StringVar(&c.key, "from-key", "", "only those that were published with this routing key")
	f.StringArrayVar(&c.headers, "header", nil, "only those with the header `NAME`, or NAME=VALUE; repeat to require several")
	f.IntVar(&c.minAttempts, "min-attempts", 0, "only those that were tried at least this often")
	f.IntVar(&c.maxAttempts, "max-attempts", 0, "only those that were tried at most this often")
	f.DurationVar(&c.olderThan, "older-than", 0, "only those that were dead-lettered longer ago than this")
	f.DurationVar(&c.newerThan, "newer-than", 0, "only those that were dead-lettered more recently than this")
}

// any tells whether one of these flags was given.
func (c *chosen) any(cmd *cobra.Command) bool {
	return slices.ContainsFunc(filterFlags[:], cmd.Flags().Changed)
}

// need refuses a command that has neither a filter nor --all. So nobody changes all dead
// letters of a queue by forgetting a flag.
func (c *chosen) need(cmd *cobra.Command, what, example string, all bool) error {
	switch {
	case all && c.any(cmd):
		return command.Usagef(cmd, "give either --all or a filter, not both")
	case !all && !c.any(cmd):
		return command.Usagef(cmd, "%s what? Give a filter such as %s, or --all", what, example)
	}
	return nil
}

// missing returns an error that lists the ids that were not found. matched is how many
// dead letters were found. It returns nil if a limit has ended the search.
func (c *chosen) missing(queue string, matched, limit int) error {
	var ids []string
	for _, id := range c.ids {
		if !c.seen[id] && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	switch {
	case len(ids) == 0 || limit > 0 && matched >= limit:
		return nil
	case matched == 0:
		return fmt.Errorf("%w in %s", errNoLetters, inLine(queue))
	}
	slices.Sort(ids)
	return fmt.Errorf("%s has no matching dead letter with the id %s", queue, strings.Join(ids, ", "))
}

// filter builds the filter from the flags. A dead letter without a time of death matches
// neither --older-than nor --newer-than.
func (c *chosen) filter(cmd *cobra.Command) (reliable.Filter, error) {
	var none reliable.Filter
	c.seen = map[string]bool{}
	if c.minAttempts < 0 || c.maxAttempts < 0 {
		return none, command.Usagef(cmd, "--min-attempts and --max-attempts cannot be negative")
	}
	if c.olderThan < 0 || c.newerThan < 0 {
		return none, command.Usagef(cmd, "--older-than and --newer-than cannot be negative")
	}
	given := cmd.Flags().Changed
	for _, name := range filterFlags {
		// An empty value is probably an unset variable in a script, and must not select
		// everything.
		if f := cmd.Flags().Lookup(name); name != "from-exchange" && name != "from-key" && f.Changed && f.Value.Type() == "string" && f.Value.String() == "" {
			return none, command.Usagef(cmd, "--%s is empty", name)
		}
	}
	var tests []func(*reliable.DeadLetter) bool
	need := func(is bool, test func(*reliable.DeadLetter) bool) {
		if is {
			tests = append(tests, test)
		}
	}
	now := time.Now()
	shared := reliable.Filter{IDs: c.ids, Reason: c.reason, ErrorContains: c.text, Type: c.kind, Queue: c.queue, MinAttempts: c.minAttempts}
	need(given("from-exchange"), func(d *reliable.DeadLetter) bool { return d.Exchange == c.exchange })
	need(given("from-key"), func(d *reliable.DeadLetter) bool { return d.Key == c.key })
	need(given("max-attempts"), func(d *reliable.DeadLetter) bool { return d.Attempts <= c.maxAttempts })
	need(given("older-than"), func(d *reliable.DeadLetter) bool { return !d.Died.IsZero() && now.Sub(d.Died) > c.olderThan })
	need(given("newer-than"), func(d *reliable.DeadLetter) bool { return !d.Died.IsZero() && now.Sub(d.Died) < c.newerThan })
	for _, h := range c.headers {
		name, value, valued := strings.Cut(h, "=")
		if name == "" {
			return none, command.Usagef(cmd, "--header: %q is not NAME or NAME=VALUE", h)
		}
		need(true, func(d *reliable.DeadLetter) bool {
			is, there := d.Headers[name]
			return there && (!valued || headerText(is) == value)
		})
	}
	return reliable.Filter{Match: func(d *reliable.DeadLetter) bool {
		c.scanned++
		if !shared.Matches(d) || slices.ContainsFunc(tests, func(test func(*reliable.DeadLetter) bool) bool { return !test(d) }) {
			return false
		}
		if len(c.ids) > 0 {
			c.seen[d.ID] = true
		}
		return true
	}}, nil
}

// headerText returns a header's value as a person would write it.
func headerText(v any) string {
	switch v := v.(type) {
	case string:
		return v
	case time.Time:
		return fmt.Sprint(fieldjson.FromTime(v))
	case []byte, []any, amqp.Table, amqp.Decimal:
		text, err := json.Marshal(fieldjson.FromField(v))
		if err != nil {
			return fmt.Sprint(v)
		}
		return string(text)
	case nil:
		return "null"
	}
	return fmt.Sprint(v) // numbers, booleans
}
