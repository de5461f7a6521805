package session

import (
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/auth"
	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/core/catalog"
)

// people is a catalogue that a test changes.
func people(t *testing.T, passwords map[string]string) *catalog.Catalog {
	t.Helper()
	c := catalog.New()
	for name, password := range passwords {
		u, err := auth.NewUser(password)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Put(u.Entry(name)); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

func person(name string) auth.Identity { return auth.Identity{User: rights.User{Name: name}} }

// everything is what somebody may do whom the catalogue does not know.
type everything struct{}

func (everything) In(string, rights.Waits) rights.Access { return nil }

// TestSessionOfAnotherBackend ends with the login, or after an hour.
func TestSessionOfAnotherBackend(t *testing.T) {
	s := New(auth.New(catalog.New))
	began := time.Unix(1_000_000, 0)
	for _, c := range []struct{ expires, end time.Time }{
		{time.Time{}, began.Add(outsideAge)}, {began.Add(time.Minute), began.Add(time.Minute)}, {began.Add(sessionAge), began.Add(outsideAge)},
	} {
		token, ok := s.start(auth.Identity{User: rights.User{Name: "anna", Grants: everything{}}, Tags: []string{"management"}, Expires: c.expires}, began)
		if !ok {
			t.Fatal("no session")
		}
		for now := began; now.Before(c.end); now = now.Add(time.Minute) {
			if who, ok := s.find(token, now); !ok || who.Name != "anna" || len(who.Tags) != 1 {
				t.Fatalf("after %s: %v, %+v", now.Sub(began), ok, who)
			}
		}
		if _, ok := s.find(token, c.end); ok {
			t.Errorf("the session goes on after %s", c.end.Sub(began))
		}
	}
}

func TestSessionEnds(t *testing.T) {
	current := people(t, map[string]string{"anna": "a", "ben": "b"})
	s := New(auth.New(func() *catalog.Catalog { return current }))
	now := time.Unix(1_000_000, 0)
	start := func(name string) string {
		t.Helper()
		token, ok := s.start(person(name), now)
		if !ok {
			t.Fatalf("no session for %s", name)
		}
		return token
	}
	want := func(token, name string) {
		t.Helper()
		if got, _ := s.find(token, now); got.Name != name {
			t.Errorf("session of %q, want %q", got.Name, name)
		}
	}
	if _, ok := s.start(person("nobody"), now); ok {
		t.Error("a user who is not there got a session")
	}
	first, second, ben := start("anna"), start("anna"), start("ben")
	want(first, "anna")
	want("", "")
	s.end(first, false)
	want(first, "")
	want(second, "anna")
	third := start("anna")
	s.end(second, true)
	want(third, "")
	want(ben, "ben")

	now = now.Add(sessionIdle + time.Second)
	want(ben, "")

	long := start("ben")
	for range int(sessionAge/sessionIdle) + 1 {
		now = now.Add(sessionIdle)
		s.find(long, now)
	}
	want(long, "")

	anna, ben := start("anna"), start("ben")
	current = people(t, map[string]string{"anna": "new"})
	want(anna, "") // another password
	want(ben, "")  // deleted
}

func TestSessionsAreBounded(t *testing.T) {
	current := people(t, map[string]string{"anna": "a", "ben": "b"})
	s := New(auth.New(func() *catalog.Catalog { return current }))
	now := time.Unix(1_000_000, 0)
	ben, _ := s.start(person("ben"), now)
	first, _ := s.start(person("anna"), now)
	for range maxUserSessions {
		now = now.Add(time.Millisecond)
		s.start(person("anna"), now)
	}
	if _, ok := s.find(first, now); ok {
		t.Error("the oldest session is still there")
	}
	if _, ok := s.find(ben, now); !ok {
		t.Error("the sessions of one user ended that of another")
	}
	if len(s.open) != maxUserSessions+1 {
		t.Errorf("%d sessions, want %d", len(s.open), maxUserSessions+1)
	}
}
