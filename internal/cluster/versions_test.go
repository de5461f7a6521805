package cluster

import (
	"bytes"
	"context"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/storage/vfs"
)

// logged is what a node has logged.
type logged struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logged) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// has waits until a text was logged.
func (l *logged) has(ctx context.Context, t *testing.T, text string) {
	t.Helper()
	for found := false; !found; {
		l.mu.Lock()
		found = strings.Contains(l.text.String(), text)
		l.mu.Unlock()
		wait(ctx, t, text)
	}
}

// wait waits for a moment.
func wait(ctx context.Context, t *testing.T, what string) {
	t.Helper()
	select {
	case <-time.After(10 * time.Millisecond):
	case <-ctx.Done():
		t.Fatalf("gave up waiting: %s", what)
	}
}

// upgrade restarts a node that does not lead, so that it speaks other versions, and waits until it has what the leader has.
func (c *trio) upgrade(name, leader string, v versions) {
	c.t.Helper()
	if err := c.nodes[name].Close(); err != nil {
		c.t.Fatal(err)
	}
	c.start(name, v, nil)
	want, err := c.nodes[leader].Status(c.ctx)
	for ready := false; !ready && err == nil; {
		wait(c.ctx, c.t, "node "+name+" catches up")
		got, wrong := c.nodes[name].Status(c.ctx)
		ready, err = got.Leader != "" && got.Applied >= want.Committed, wrong
	}
	if err != nil {
		c.t.Fatal(err)
	}
}

// Nodes can be upgraded one at a time, the leader last. One that is too new is told so, and so are the others.
func TestRollingUpgrade(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for elections")
	}
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	old := versions{oldestVersion, newestVersion - 1}
	c := startTrio(ctx, t, map[string]versions{"b": old, "c": old}) // they get all files from a
	leader := <-c.leads
	c.complete(ctx, leader.name)
	files, err := leader.Files()
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, files, filepath.Join(c.dirs[leader.name], "message"), "confirmed")
	next := versions{newestVersion - 1, newestVersion}
	for name := range c.nodes {
		if name != leader.name {
			c.upgrade(name, leader.name, next)
		}
	}
	c.nodes[leader.name].Retire(ctx)
	<-leader.Done()
	last := leader.name
	for leader = <-c.leads; leader.name == last; leader = <-c.leads { // it may have led again for a moment
	}
	c.upgrade(last, leader.name, next)
	if files, err = leader.Files(); err != nil {
		t.Fatal(err)
	}
	if got, err := vfs.ReadFile(files, filepath.Join(c.dirs[leader.name], "message")); err != nil || string(got) != "confirmed" {
		t.Errorf("after the upgrade: %q, %v", got, err)
	}

	said := &logged{}
	if err := c.nodes[last].Close(); err != nil {
		t.Fatal(err)
	}
	c.start(last, versions{newestVersion + 1, newestVersion + 1}, slog.New(slog.NewTextHandler(said, nil)))
	said.has(ctx, t, "node "+leader.name+" (WarrenMQ ")
	said.has(ctx, t, "is too old to work with node "+last)
	for name, n := range c.nodes {
		if err := n.Close(); err != nil {
			t.Errorf("node %s: %v", name, err)
		}
	}
}

func writeFile(t *testing.T, files vfs.FS, name, text string) {
	t.Helper()
	h, err := files.Create(name)
	if err == nil {
		_, err = h.WriteAt([]byte(text), 0)
	}
	if err == nil {
		err = h.Sync()
	}
	if err != nil {
		t.Fatal(err)
	}
	h.Close()
}

// Two nodes find the newest version that both speak, whoever has connected, and name the one that is too old.
func TestCommonVersion(t *testing.T) {
	node := func(name string, oldest, newest int) *hello {
		return &hello{Name: name, Version: oldest, Newest: newest}
	}
	for _, c := range []struct {
		a, b   *hello
		want   int
		tooOld string
	}{
		{node("a", 3, 5), node("b", 3, 4), 4, ""},
		{node("a", 3, 0), node("b", 3, 4), 3, ""}, // before nodes named the newest version
		{node("a", 3, 4), node("b", 5, 6), 0, "a"},
		{node("a", 3, 0), node("b", 4, 6), 0, "a"},
	} {
		for _, pair := range [][2]*hello{{c.a, c.b}, {c.b, c.a}} {
			got, err := common(pair[0], pair[1])
			if got != c.want || (err == nil) != (c.tooOld == "") || err != nil && !strings.HasPrefix(err.Error(), "node "+c.tooOld+" ") {
				t.Errorf("%+v and %+v: version %d, %v", pair[0].speaks(), pair[1].speaks(), got, err)
			}
		}
	}
}
