package catalog

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/warrenmq/warren/internal/core/amqp"
)

func user(hash byte, tags ...string) User {
	return User{PasswordHash: append([]byte{1, 2, 3, 4}, slices.Repeat([]byte{hash}, 32)...), Hashing: SHA256, Tags: tags}
}

func TestValuesRoundTrip(t *testing.T) {
	v := VHost{Description: "d", Tags: []string{"a", "b"}, DefaultQueueType: "quorum", Tracing: true, Protected: true}
	if got := VHostOf(v.Entry("v").Value); fmt.Sprint(got) != fmt.Sprint(v) {
		t.Errorf("virtual host %+v, want %+v", got, v)
	}
	u := user(7, "administrator")
	u.AllVHosts = true
	if got := UserOf(u.Entry("u").Value); fmt.Sprint(got) != fmt.Sprint(u) {
		t.Errorf("user %+v, want %+v", got, u)
	}
	p := Permission{"^a", ".*", ""}
	if got := PermissionOf(p.Entry("v", "u").Value); got != p {
		t.Errorf("permission %+v, want %+v", got, p)
	}
	if len((VHost{}).Entry("v").Value) != 0 {
		t.Error("a plain virtual host has a value")
	}
}

func TestPutRefuses(t *testing.T) {
	c := New()
	must(t, c.Put(VHost{}.Entry("/")))
	must(t, c.Put(user(1).Entry("u")))
	policy := Key{Kind: Policies, VHost: "/", Name: "p"}
	for _, x := range []struct {
		e    Entry
		want string
	}{
		{Entry{Key: Key{Kind: Users}}, "needs a name"},
		{user(1).Entry(strings.Repeat("x", 256)), "256 bytes"},
		{User{Hashing: "plain"}.Entry("u"), "'plain'"},
		{User{Hashing: SHA256, PasswordHash: []byte("short")}.Entry("u"), "5 bytes, want 36"},
		{Permission{}.Entry("/", "nobody"), "no user 'nobody'"},
		{Permission{}.Entry("nowhere", "u"), "no vhost 'nowhere'"},
		{Entry{policy, nil}, "definition"},
		{Entry{policy, amqp.Table{{Key: "definition", Value: amqp.Table{}}}}, "definition"},
		{Entry{policy, amqp.Table{{Key: "definition", Value: amqp.Table{{Key: "max-length", Value: int64(1)}}}, {Key: "priority", Value: "high"}}}, "priority"},
		{Entry{Key{Kind: VHosts, Name: "v"}, amqp.Table{{Key: "tags", Value: "one"}}}, "tags"},
		{Entry{Key{Kind: VHosts, Name: "v"}, amqp.Table{{Key: "tracing", Value: "yes"}}}, "tracing"},
		{Entry{Key{Kind: VHostLimits, VHost: "/", Name: "max-queues"}, nil}, "needs a value"},
		{Entry{Key{Kind: 200, Name: "x"}, nil}, "does not know"},
	} {
		if err := c.Put(x.e); err == nil || !strings.Contains(err.Error(), x.want) {
			t.Errorf("%s: %v, want something with %q", x.e.Key, err, x.want)
		}
	}
	if len(c.Entries()) != 2 {
		t.Errorf("what was refused is there: %v", c.Entries())
	}
}

// What belongs to a virtual host or a user goes with it, and nothing else does.
func TestDeleteTakesWhatBelongs(t *testing.T) {
	c := New()
	for _, v := range []string{"a", "b"} {
		must(t, c.Put(VHost{}.Entry(v)))
		must(t, c.Put(Entry{Key{Kind: VHostLimits, VHost: v, Name: "max-queues"}, amqp.Table{{Key: "value", Value: int64(1)}}}))
		must(t, c.Put(Entry{Key{Kind: Parameters, VHost: v, Name: "n", Part: "shovel"}, amqp.Table{{Key: "value", Value: "x"}}}))
	}
	for _, u := range []string{"u", "w"} {
		must(t, c.Put(user(1).Entry(u)))
		must(t, c.Put(Permission{}.Entry("a", u)))
		must(t, c.Put(Entry{Key{Kind: UserLimits, Name: u, Part: "max-channels"}, amqp.Table{{Key: "value", Value: int64(1)}}}))
	}
	if gone := c.Delete(Key{Kind: Users, Name: "u"}); len(gone) != 3 || gone[0].Kind != Users {
		t.Errorf("with the user went %v", gone)
	}
	if gone := c.Delete(Key{Kind: VHosts, Name: "a"}); len(gone) != 4 || gone[0].Kind != VHosts {
		t.Errorf("with the virtual host went %v", gone)
	}
	if gone := c.Delete(Key{Kind: VHosts, Name: "a"}); gone != nil {
		t.Errorf("with nothing went %v", gone)
	}
	if n := len(c.Entries()); n != 5 {
		t.Errorf("%d entries are left, want 5: %v", n, c.Entries())
	}
}

// TestModel: after any changes, everything that has an owner has it, and the list of
// entries, put in its order into an empty catalogue, makes the same one.
func TestModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := New()
		name := rapid.SampledFrom([]string{"a", "b", "c"})
		value := amqp.Table{{Key: "value", Value: int64(1)}}
		entry := rapid.Custom(func(t *rapid.T) Entry {
			switch rapid.IntRange(0, 4).Draw(t, "kind") {
			case 0:
				return VHost{Description: name.Draw(t, "text")}.Entry(name.Draw(t, "vhost"))
			case 1:
				return user(rapid.Byte().Draw(t, "hash")).Entry(name.Draw(t, "user"))
			case 2:
				return Permission{Read: ".*"}.Entry(name.Draw(t, "vhost"), name.Draw(t, "user"))
			case 3:
				return Entry{Key{Kind: Parameters, VHost: name.Draw(t, "vhost"), Name: name.Draw(t, "name"), Part: "p"}, value}
			}
			return Entry{Key{Kind: UserLimits, Name: name.Draw(t, "user"), Part: "max-channels"}, value}
		})
		for range rapid.IntRange(1, 30).Draw(t, "changes") {
			ch := Change{Entry: entry.Draw(t, "entry"), Delete: rapid.Bool().Draw(t, "delete")}
			before := c.Clone()
			if _, err := c.Apply(ch); err != nil && !same(before, c) {
				t.Fatalf("%v was refused and changed something", ch)
			}
		}
		again := New()
		for _, e := range c.Entries() {
			if err := again.Put(e); err != nil {
				t.Fatalf("%s: %v", e.Key, err)
			}
		}
		if !same(c, again) {
			t.Fatalf("%v comes back as %v", c.Entries(), again.Entries())
		}
	})
}

func same(a, b *Catalog) bool {
	return slices.EqualFunc(a.Entries(), b.Entries(), func(x, y Entry) bool {
		return x.Key == y.Key && amqp.EqualTables(x.Value, y.Value)
	})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestRightsAndPolicies: what an Entry holds comes back as it was.
func TestRightsAndPolicies(t *testing.T) {
	c := New()
	policy := Policy{Pattern: "^a", ApplyTo: "queues", Priority: 3, Definition: amqp.Table{{Key: "max-length", Value: int64(5)}}}
	topic := TopicPermission{Write: "^a", Read: "b$"}
	limit := Key{Kind: VHostLimits, VHost: "v", Name: "max-queues"}
	for _, e := range []Entry{
		VHost{}.Entry("v"), User{Hashing: SHA256}.Entry("u"), policy.Entry(Policies, "v", "p"), topic.Entry("v", "u", "x"),
		ValueEntry(limit, int64(7)), ValueEntry(Key{Kind: UserLimits, Name: "u", Part: "max-channels"}, int64(-1)),
	} {
		if err := c.Put(e); err != nil {
			t.Fatal(err)
		}
	}
	got, _ := c.Get(Key{Kind: Policies, VHost: "v", Name: "p"})
	if !reflect.DeepEqual(PolicyOf(got), policy) {
		t.Errorf("policy: %+v", PolicyOf(got))
	}
	got, _ = c.Get(Key{Kind: TopicPermissions, VHost: "v", Name: "u", Part: "x"})
	if TopicPermissionOf(got) != topic {
		t.Errorf("topic permission: %+v", TopicPermissionOf(got))
	}
	if n, ok := c.Limit(VHostLimits, "v", "max-queues"); n != 7 || !ok {
		t.Errorf("max-queues: %d %t", n, ok)
	}
	if n, ok := c.Limit(UserLimits, "u", "max-channels"); ok {
		t.Errorf("a negative limit counts: %d", n)
	}
	if _, ok := c.Limit(VHostLimits, "v", "max-connections"); ok {
		t.Error("a limit that is not there counts")
	}
}

func TestProtectedVHost(t *testing.T) {
	c := New()
	shop := VHost{Protected: true}.Entry("shop")
	if _, err := c.Apply(Change{Entry: shop}); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Apply(Change{Entry: shop, Delete: true}); err != (ErrProtected{"shop"}) {
		t.Errorf("deleting a protected virtual host: %v", err)
	}
	if _, ok := c.Get(shop.Key); !ok {
		t.Error("it is gone")
	}
	if _, err := c.Apply(Change{Entry: VHost{}.Entry("shop")}); err != nil {
		t.Fatal(err)
	}
	if gone, err := c.Apply(Change{Entry: shop, Delete: true}); err != nil || len(gone) != 1 {
		t.Errorf("no longer protected: %v, %v", gone, err)
	}
}
