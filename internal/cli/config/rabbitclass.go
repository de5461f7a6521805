package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// rabbitSetting gives a key of rabbitmq.conf its class: it is honoured (set), has no meaning
// here (why), or stops the start (refuse). A key that restricts access or protects data always
// has set or refuse. A key that ends with a star stands for all keys with that prefix.
type rabbitSetting struct {
	key string
	// set applies the value; rest is the part of the key that the star stands for. For a value
	// of another class it returns a refusal or a noEffect.
	set    setRabbit
	why    string // why it has no meaning
	refuse string // what is missing, and what to do instead
	// ours: the key could also be a mistake in a TOML file of ours, so it does not prove
	// that a file is RabbitMQ's.
	ours bool
}

type setRabbit = func(r *rabbitConf, rest, value string) error

// refusal says that a valid value asks for something that the broker cannot keep, and what to
// do instead. Unlike other errors, it gives way to ignore_keys.
type refusal string

func (r refusal) Error() string { return string(r) }

// noEffect says why a valid value changes nothing here. It goes to the log.
type noEffect string

func (n noEffect) Error() string { return string(n) }

// rabbitEntry is one setting from any of RabbitMQ's files, as rabbitmq.conf would have it.
type rabbitEntry struct {
	place string // such as rabbitmq.conf:12
	key   string // a dot within a word is a zero byte
	value string
}

// applyRabbit applies the entries of all of RabbitMQ's files, in their order. It is called once,
// because settings of several files combine. source names the files in errors about such
// combinations.
func (c *Config) applyRabbit(source string, entries []rabbitEntry) error {
	r, known := newRabbitConf(c, source), rabbitSettings()
	for _, e := range entries {
		key := strings.ReplaceAll(e.key, "\x00", ".")
		r.place, r.key, r.places[key] = e.place+": "+key, key, e.place
		if err := c.classify(e.place, key, r.apply(known, e)); err != nil {
			return fmt.Errorf("%s: %w", r.place, err)
		}
	}
	return r.finish()
}

func (r *rabbitConf) apply(known []rabbitSetting, e rabbitEntry) error {
	k := findRabbit(known, e.key)
	switch {
	case k == nil, k.key != e.key && !r.schema.has(e.key):
		return unknownRabbitKey(e.key, len(r.c.refused) < maxRefusalsShown)
	case k.refuse != "":
		return refusal(k.refuse)
	case k.set == nil:
		return noEffect(k.why)
	case strings.HasPrefix(e.value, "encrypted:"):
		// Not a refusal: without the value, a password would be the default one.
		return errors.New("warren does not decrypt values: write $(NAME), and put the value into the environment variable NAME")
	}
	rest := strings.TrimPrefix(e.key, strings.TrimSuffix(k.key, "*"))
	return k.set(r, strings.ReplaceAll(rest, "\x00", "."), e.value)
}

// classify records a refusal or a noEffect, and returns any other error.
func (c *Config) classify(place, key string, err error) error {
	var refused refusal
	var idle noEffect
	switch {
	case errors.As(err, &refused):
		c.refuse(place, key, string(refused))
	case errors.As(err, &idle):
		c.Ignored = append(c.Ignored, Ignored{place, key, string(idle)})
	default:
		return err
	}
	return nil
}

// refuse stops the start, unless ignore_keys names the key. That is known only when all
// sources have been read.
func (c *Config) refuse(place, key, why string) {
	c.refused = append(c.refused, Ignored{place, key, why})
}

// maxRefusalsShown bounds the error about a file that is full of mistakes.
const maxRefusalsShown = 20

// checkRefused names the refused keys at once, so that one start shows all that is to do.
func (c *Config) checkRefused() error {
	var texts, keys []string
	for _, r := range c.refused {
		if slices.ContainsFunc(c.ignoreKeys, func(pattern string) bool { return matchesKey(pattern, r.Key) }) {
			c.Ignored = append(c.Ignored, Ignored{r.Place, r.Key, "ignore_keys names it; " + r.Reason})
			continue
		}
		switch {
		case c.Cluster.On() && strings.HasPrefix(r.Key, "cluster_formation."):
			c.Ignored = append(c.Ignored, Ignored{r.Place, r.Key, ownCluster})
		case len(texts) < maxRefusalsShown:
			texts, keys = append(texts, fmt.Sprintf("%s: %s: %s", r.Place, r.Key, r.Reason)), append(keys, r.Key)
		}
	}
	c.refused = nil
	if len(texts) == 0 {
		return nil
	}
	return fmt.Errorf("%s. To start without what this asks for, set %sIGNORE_KEYS=%s", strings.Join(texts, ". "), envPrefix, strings.Join(keys, ","))
}

// matchesKey reports whether a key is the pattern, or has the prefix before its final star.
func matchesKey(pattern, key string) bool {
	begin, open := strings.CutSuffix(pattern, "*")
	return key == pattern || open && len(key) > len(begin) && strings.HasPrefix(key, begin)
}

// findRabbit finds a setting by its key, or returns nil if it is unknown. The longest pattern
// wins, and among equal ones the first.
func findRabbit(known []rabbitSetting, key string) (found *rabbitSetting) {
	for i, s := range known {
		switch {
		case s.key == key:
			return &known[i]
		case matchesKey(s.key, key) && (found == nil || len(s.key) > len(found.key)):
			found = &known[i]
		}
	}
	return found
}

func ignoreKeysSetting() Setting {
	s := listSetting("ignore_keys", "KEY", "key of RabbitMQ's files that would stop the start, to ignore knowingly; PREFIX.* names several; repeat for more",
		func(c *Config) *[]string { return &c.ignoreKeys }, func(v string) error {
			if strings.Contains(strings.TrimSuffix(v, ".*"), "*") {
				return fmt.Errorf("%.60q is neither a key nor PREFIX.*", v)
			}
			return nil
		})
	s.Flag = "ignore-key"
	return s
}
