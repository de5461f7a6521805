package rights

import (
	"regexp"
	"strings"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/platform/pattern"
)

// Rights is what one user may do in one virtual host. The methods that check something
// return nil if it is allowed, and otherwise RabbitMQ's error 403.
type Rights struct {
	queues                 VHostSettings
	vhost, user            string
	open, impersonator     bool
	configure, write, read rule
	topics                 map[string]topicRules // by exchange; every key is allowed at an exchange that is not in it
	access                 Access                // decides instead of the rules, if it is not nil
}

type topicRules struct{ write, read rule }

// rule is the pattern of one permission. The zero value allows nothing.
type rule struct {
	all     bool
	pattern pattern.Pattern
}

// everything is the pattern that most users have. It needs no matching.
const everything = ".*"

// newRule compiles a pattern. An empty pattern allows only the empty name. An invalid
// pattern allows nothing; the catalogue refuses such patterns, but another version may
// have written it.
func newRule(text string) rule {
	switch text {
	case everything:
		return rule{all: true}
	case "":
		text = "^$"
	}
	p, err := pattern.Compile(text)
	if err != nil {
		return rule{}
	}
	return rule{pattern: p}
}

func (r *rule) allows(name string) bool { return r.all || r.pattern.Matches(name) }

func compile(c *catalog.Catalog, at place, topics []catalog.Entry) *Rights {
	r := &Rights{vhost: at.vhost, user: at.user, queues: SettingsOf(c, at.vhost)}
	p, ok := c.Permission(at.vhost, at.user)
	if !ok {
		return r
	}
	u, _ := c.User(at.user)
	r.open, r.impersonator = true, Impersonates(u.Tags)
	r.configure, r.write, r.read = newRule(p.Configure), newRule(p.Write), newRule(p.Read)
	r.topics = make(map[string]topicRules, len(topics))
	for _, e := range topics {
		t := catalog.TopicPermissionOf(e.Value)
		r.topics[e.Part] = topicRules{write: newRule(r.expand(t.Write)), read: newRule(r.expand(t.Read))}
	}
	return r
}

// expand replaces the variables in a topic permission with the user's values. The values
// are quoted, so that a user called "a.b" does not get the keys of "axb".
func (r *Rights) expand(text string) string {
	return strings.NewReplacer(
		"{username}", regexp.QuoteMeta(r.user),
		"{vhost}", regexp.QuoteMeta(r.vhost),
	).Replace(text)
}

// defaultExchange is the name of the default exchange in permissions.
const defaultExchange = "amq.default"

func (r *Rights) check(rule *rule, what Permission, kind exchange.DestKind, name string) *amqp.Error {
	if kind == exchange.Exchange && name == "" {
		name = defaultExchange
	}
	if r.access != nil && r.access.Allows(what, kind, name) || r.access == nil && rule.allows(name) {
		return nil
	}
	return amqp.ChannelError(amqp.AccessRefused, "%s access to %s '%s' in vhost '%s' refused for user '%s'",
		what, kind, name, r.vhost, r.user)
}

// Open reports whether the user may open the virtual host at all.
func (r *Rights) Open() bool { return r.open }

// SendAs checks the user-id property of a message.
func (r *Rights) SendAs(user string) *amqp.Error {
	if user == r.user || r.impersonator {
		return nil
	}
	return amqp.ChannelError(amqp.PreconditionFailed,
		"user_id property set to '%s' but authenticated user was '%s'", user, r.user)
}

// Configure checks declaring and deleting a queue or an exchange.
func (r *Rights) Configure(kind exchange.DestKind, name string) *amqp.Error {
	return r.check(&r.configure, Configure, kind, name)
}

// Write checks publishing to an exchange, and being the destination of a binding.
func (r *Rights) Write(kind exchange.DestKind, name string) *amqp.Error {
	return r.check(&r.write, Write, kind, name)
}

// Read checks taking messages from a queue, and being the source of a binding.
func (r *Rights) Read(kind exchange.DestKind, name string) *amqp.Error {
	return r.check(&r.read, Read, kind, name)
}

// WriteTopic checks publishing with a routing key to a topic exchange.
func (r *Rights) WriteTopic(name, key string) *amqp.Error {
	t, limited := r.topics[name]
	return r.checkTopic(Write, !limited || t.write.allows(key), name, key)
}

// ReadTopic checks binding with a routing key to a topic exchange.
func (r *Rights) ReadTopic(name, key string) *amqp.Error {
	t, limited := r.topics[name]
	return r.checkTopic(Read, !limited || t.read.allows(key), name, key)
}

// checkTopic checks one routing key. allowed is what the catalogue says; the user's
// Access overrides it.
func (r *Rights) checkTopic(what Permission, allowed bool, name, key string) *amqp.Error {
	if r.access != nil {
		allowed = r.access.AllowsTopic(what, name, key)
	}
	if allowed {
		return nil
	}
	return amqp.ChannelError(amqp.AccessRefused, "%s access to topic '%s' in exchange '%s' in vhost '%s' refused for user '%s'",
		what, key, name, r.vhost, r.user)
}
