package rights

import (
	"slices"
	"testing"
	"unicode/utf8"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
)

// book makes the book of a catalogue with these entries besides two virtual hosts and
// the users a.b and all, of which the latter may do everything.
func book(t *testing.T, entries ...catalog.Entry) *Book {
	t.Helper()
	c := catalog.New()
	for _, e := range append([]catalog.Entry{
		catalog.VHost{}.Entry("/"), catalog.VHost{}.Entry("shop"), catalog.User{Hashing: catalog.SHA256}.Entry("a.b"),
		catalog.User{Hashing: catalog.SHA256, AllVHosts: true}.Entry("all"),
	}, entries...) {
		if err := c.Put(e); err != nil {
			t.Fatal(err)
		}
	}
	return NewBook(c)
}

// text is the text of a refusal, "" for none.
func text(err *amqp.Error) string {
	if err == nil {
		return ""
	}
	return err.ReplyText()
}

func TestPatterns(t *testing.T) {
	const queue, x = exchange.Queue, exchange.Exchange
	b := book(t, catalog.Permission{Configure: "^mine", Write: "^amq\\.default$|logs", Read: ""}.Entry("/", "a.b"))
	mine, all := b.Of("/", "a.b"), b.Of("/", "all")
	for _, c := range []struct {
		err  *amqp.Error
		want string
	}{
		{mine.Configure(queue, "mine.1"), ""},
		{mine.Configure(x, "mine"), ""},
		{mine.Configure(queue, "not.mine"), "ACCESS_REFUSED - configure access to queue 'not.mine' in vhost '/' refused for user 'a.b'"},
		{mine.Write(x, ""), ""},
		{mine.Write(x, "all-logs"), ""}, // found anywhere
		{mine.Write(x, "mine"), "ACCESS_REFUSED - write access to exchange 'mine' in vhost '/' refused for user 'a.b'"},
		{mine.Read(queue, "mine"), "ACCESS_REFUSED - read access to queue 'mine' in vhost '/' refused for user 'a.b'"},
		{mine.Read(x, ""), "ACCESS_REFUSED - read access to exchange 'amq.default' in vhost '/' refused for user 'a.b'"},
		{all.Read(queue, "anything"), ""},
		{b.Of("shop", "a.b").Write(x, "logs"), "ACCESS_REFUSED - write access to exchange 'logs' in vhost 'shop' refused for user 'a.b'"},
		{b.Of("/", "nobody").Read(queue, ""), "ACCESS_REFUSED - read access to queue '' in vhost '/' refused for user 'nobody'"},
	} {
		if got := text(c.err); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
	if b.Of("/", "a.b") != mine {
		t.Error("the same rights were compiled twice")
	}
}

// Variables stand for their value, not for the expression that it would be.
func TestTopics(t *testing.T) {
	b := book(t, catalog.Permission{Write: ".*", Read: ".*"}.Entry("shop", "a.b"),
		catalog.TopicPermission{Write: `^{vhost}\.{username}\.`, Read: ""}.Entry("shop", "a.b", "events"))
	r := b.Of("shop", "a.b")
	for key, want := range map[string]string{
		"shop.a.b.new": "",
		"shop.axb.new": "ACCESS_REFUSED - write access to topic 'shop.axb.new' in exchange 'events' in vhost 'shop' refused for user 'a.b'",
	} {
		if got := text(r.WriteTopic("events", key)); got != want {
			t.Errorf("%s: got %q, want %q", key, got, want)
		}
	}
	if r.ReadTopic("events", "shop.a.b.new") == nil {
		t.Error("an empty pattern allows reading")
	}
	if err := r.WriteTopic("others", "any"); err != nil {
		t.Errorf("an exchange without topic permission: %v", err)
	}
}

func TestPassiveDeclareNeedsAnyRight(t *testing.T) {
	b := book(t, catalog.Permission{Configure: "^c", Write: "^w", Read: "^r"}.Entry("/", "a.b"))
	for name, want := range map[string]string{
		"c": "", "w": "", "r": "", "x": "ACCESS_REFUSED - configure access to queue 'x' in vhost '/' refused for user 'a.b'",
	} {
		if got := text(b.Of("/", "a.b").DeclareQueue(topology.DeclareQueue{Name: name, Passive: true}).Denied.Declare); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}

// Whatever a user is called, a permission for its own name is one for that name only.
func FuzzUserName(f *testing.F) {
	f.Add("a.b", "axb")
	f.Add("[", "")
	f.Fuzz(func(t *testing.T, user, other string) {
		if !utf8.ValidString(user) || len(user) > 255 || len(other) > 255 {
			return
		}
		r := &Rights{user: user}
		rule := newRule(r.expand("^{username}$"))
		if !rule.allows(user) || user != other && rule.allows(other) {
			t.Errorf("user %q: own key %t, key %q %t", user, rule.allows(user), other, rule.allows(other))
		}
	})
}

// A new book keeps what a change does not concern, and nothing else.
func TestBookAfterAChange(t *testing.T) {
	b := book(t, catalog.Permission{Read: "^old"}.Entry("/", "a.b"), catalog.Permission{}.Entry("shop", "a.b"))
	before := map[place]*Rights{}
	for _, at := range []place{{"/", "a.b"}, {"shop", "a.b"}, {"/", "all"}, {"shop", "all"}} {
		before[at] = b.Of(at.vhost, at.user)
	}
	for _, c := range []struct {
		entry catalog.Entry
		fresh []place
	}{
		{catalog.Permission{Read: "^new"}.Entry("/", "a.b"), []place{{"/", "a.b"}}},
		{catalog.TopicPermission{}.Entry("shop", "a.b", "x"), []place{{"shop", "a.b"}}},
		{catalog.User{Hashing: catalog.SHA256}.Entry("all"), []place{{"/", "all"}, {"shop", "all"}}},
		{catalog.VHost{DefaultQueueType: "quorum"}.Entry("shop"), []place{{"shop", "a.b"}, {"shop", "all"}}},
		{catalog.ValueEntry(catalog.Key{Kind: catalog.VHostLimits, VHost: "/", Name: MaxQueues}, int64(1)), []place{{"/", "a.b"}, {"/", "all"}}},
	} {
		next := b.catalog.Clone()
		if err := next.Put(c.entry); err != nil {
			t.Fatal(err)
		}
		after := b.Next(next, []catalog.Key{c.entry.Key})
		for at, old := range before {
			if fresh := after.Of(at.vhost, at.user) != old; fresh != slices.Contains(c.fresh, at) {
				t.Errorf("%s: rights of %v compiled anew: %t", c.entry.Key, at, fresh)
			}
		}
	}
}
