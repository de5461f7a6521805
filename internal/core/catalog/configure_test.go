package catalog

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// start is a start of the broker with a configuration.
func start(t *testing.T, c *Catalog, entries ...Entry) (changed bool) {
	t.Helper()
	changes := c.Configure(entries)
	for _, ch := range changes {
		if _, err := c.Apply(ch); err != nil {
			t.Fatal(err)
		}
	}
	return len(changes) > 0
}

func users(c *Catalog) (names []string) {
	for _, e := range c.Of(Users) {
		names = append(names, e.Name)
	}
	return names
}

func TestConfigurationAndRunTime(t *testing.T) {
	guest, alice := user(1).Entry("guest"), user(2).Entry("alice")
	edited := user(3).Entry("alice")
	atRunTime := user(9).Entry("alice")
	for _, x := range []struct {
		name string
		do   func(c *Catalog)
		then []Entry // what configuration says at the next start
		want []Entry // which users there are after it
	}{
		{"nothing happens", func(*Catalog) {}, []Entry{guest, alice}, []Entry{alice, guest}},
		{"deleted at run time", func(c *Catalog) { c.Delete(guest.Key) }, []Entry{guest, alice}, []Entry{alice}},
		{"deleted at run time, then out of the configuration", func(c *Catalog) { c.Delete(guest.Key) }, []Entry{alice}, []Entry{alice}},
		{"changed at run time", func(c *Catalog) { must(t, c.Put(atRunTime)) }, []Entry{guest, alice}, []Entry{atRunTime, guest}},
		{"changed at run time, then edited", func(c *Catalog) { must(t, c.Put(atRunTime)) }, []Entry{guest, edited}, []Entry{edited, guest}},
		{"deleted at run time, then edited", func(c *Catalog) { c.Delete(alice.Key) }, []Entry{guest, edited}, []Entry{edited, guest}},
		{"out of the configuration", func(*Catalog) {}, []Entry{alice}, []Entry{alice}},
		{"changed at run time, then out of the configuration", func(c *Catalog) { must(t, c.Put(atRunTime)) }, []Entry{guest}, []Entry{atRunTime, guest}},
		{"added at run time", func(c *Catalog) { must(t, c.Put(user(5).Entry("bob"))) }, []Entry{guest, alice}, []Entry{alice, user(5).Entry("bob"), guest}},
	} {
		t.Run(x.name, func(t *testing.T) {
			c := New()
			start(t, c, guest, alice)
			if start(t, c, guest, alice) {
				t.Error("a second start with the same configuration changes something")
			}
			x.do(c)
			start(t, c, x.then...)
			var names []string
			for _, e := range x.want {
				names = append(names, e.Name)
				if v, _ := c.Get(e.Key); UserOf(v).PasswordHash[5] != UserOf(e.Value).PasswordHash[5] {
					t.Errorf("%s has another password than wanted", e.Name)
				}
			}
			if got := users(c); !slices.Equal(got, names) {
				t.Errorf("users %v, want %v", got, names)
			}
			if start(t, c, x.then...) {
				t.Error("one more start changes something")
			}
		})
	}
}

// A virtual host that configuration no longer names stays: messages are in it. One
// that was deleted at run time does not come back.
func TestConfiguredVirtualHosts(t *testing.T) {
	c := New()
	a, b := VHost{}.Entry("a"), VHost{}.Entry("b")
	start(t, c, a, b)
	start(t, c, a)
	if _, ok := c.Get(b.Key); !ok {
		t.Error("the virtual host went with its line in the configuration")
	}
	c.Delete(a.Key)
	start(t, c, a)
	if _, ok := c.Get(a.Key); ok {
		t.Error("a virtual host that was deleted came back")
	}
	if v, ok := c.LastConfigured(a.Key); !ok || len(v) != 0 {
		t.Errorf("configuration said %v, %v of it", v, ok)
	}
}

// What configuration brings back comes with what belongs to it: who is deleted loses
// its permissions too. What is edited brings back what it cannot be without.
func TestConfigurationBringsBackWhole(t *testing.T) {
	vhosts := []Entry{VHost{}.Entry("/"), VHost{}.Entry("shop")}
	till, edited, bob := user(1).Entry("till"), user(2).Entry("till"), user(3).Entry("bob")
	may := func(vhost, user string) Entry { return Permission{Read: ".*"}.Entry(vhost, user) }
	delTill := func(c *Catalog) { c.Delete(till.Key) }
	delShop := func(c *Catalog) { c.Delete(vhosts[1].Key) }
	for _, x := range []struct {
		name string
		do   func(c *Catalog)
		then []Entry // what configuration says at the next start, besides the virtual hosts
		want []Entry // of what there is after it
		gone []Entry
	}{
		{"a deleted user with a new password", delTill, []Entry{edited, may("shop", "till")}, []Entry{edited, may("shop", "till")}, nil},
		{"a deleted user with another virtual host", delTill, []Entry{till, may("shop", "till"), may("/", "till")},
			[]Entry{till, may("shop", "till"), may("/", "till")}, nil},
		{"a new user in a deleted virtual host", delShop, []Entry{till, may("shop", "till"), bob, may("shop", "bob")},
			[]Entry{vhosts[1], may("shop", "till"), may("shop", "bob")}, nil},
		{"a deleted user of a deleted virtual host", func(c *Catalog) { delTill(c); delShop(c) }, []Entry{edited, may("shop", "till")},
			[]Entry{edited}, []Entry{vhosts[1], may("shop", "till")}},
		{"a user that stays, out of the configuration", func(c *Catalog) { must(t, c.Put(user(9).Entry("till"))) }, nil,
			[]Entry{user(9).Entry("till"), may("shop", "till")}, nil},
		{"a user with fewer virtual hosts", func(*Catalog) {}, []Entry{till}, []Entry{till}, []Entry{may("shop", "till")}},
	} {
		t.Run(x.name, func(t *testing.T) {
			c := New()
			start(t, c, slices.Concat(vhosts, []Entry{till, may("shop", "till")})...)
			x.do(c)
			start(t, c, slices.Concat(vhosts, x.then)...)
			for _, e := range x.want {
				if v, ok := c.Get(e.Key); !ok || !amqp.EqualTables(v, e.Value) {
					t.Errorf("%s: %v, %v, want %v", e.Key, v, ok, e.Value)
				}
			}
			for _, e := range x.gone {
				if _, ok := c.Get(e.Key); ok {
					t.Errorf("%s is there", e.Key)
				}
			}
			if start(t, c, slices.Concat(vhosts, x.then)...) {
				t.Error("one more start changes something")
			}
		})
	}
}

// TestConfigurationModel: whatever was changed at run time and however configuration
// was edited, a start is possible, and one more changes nothing.
func TestConfigurationModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		c := New()
		name := rapid.SampledFrom([]string{"a", "b", "c"})
		entry := rapid.Custom(func(t *rapid.T) Entry {
			switch rapid.IntRange(0, 2).Draw(t, "kind") {
			case 0:
				return VHost{}.Entry(name.Draw(t, "vhost"))
			case 1:
				return user(rapid.ByteRange(0, 2).Draw(t, "hash")).Entry(name.Draw(t, "user"))
			}
			return Permission{Read: ".*"}.Entry(name.Draw(t, "vhost"), name.Draw(t, "user"))
		})
		for range rapid.IntRange(1, 6).Draw(rt, "starts") {
			configured := New()
			for range rapid.IntRange(0, 12).Draw(rt, "entries") {
				_ = configured.Put(entry.Draw(rt, "entry")) // refused: a configuration without it
			}
			for range 2 {
				changes := c.Configure(configured.Entries())
				before := c.Clone()
				for _, ch := range changes {
					if _, err := c.Apply(ch); err != nil {
						rt.Fatalf("%v on %v: %v", configured.Entries(), before.Entries(), err)
					}
				}
			}
			if changes := c.Configure(configured.Entries()); len(changes) != 0 {
				rt.Fatalf("one more start changes %v", changes)
			}
			for range rapid.IntRange(0, 5).Draw(rt, "changes") {
				_, _ = c.Apply(Change{Entry: entry.Draw(rt, "change"), Delete: rapid.Bool().Draw(rt, "delete")})
			}
		}
	})
}
