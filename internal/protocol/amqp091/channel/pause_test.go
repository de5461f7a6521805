package channel

import (
	"testing"

	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// What the catalogue still has of a paused queue that was deleted does nothing to a stream with
// the same name, neither at a start nor when it is cleared away.
func TestStreamInPlaceOfAPausedQueue(t *testing.T) {
	fsys := vfs.NewMem()
	e := openDurable(t, fsys)
	c, ch := open(t, e)
	pause := func(name string) {
		t.Helper()
		if err := e.PauseQueue("/", name, "guest", true); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"a", "b", "c"} {
		declare(t, ch, &wire.QueueDeclare{Queue: name, Durable: true})
	}
	replace := func(name string) {
		t.Helper()
		pause(name)
		must(t, c.DeleteQueue(name, false, false, func(uint32) {}))
		declareStream(t, ch, name)
	}
	replace("a")
	pause("b") // clears away what is left of a
	replace("c")
	fsys = fsys.CrashClone(vfs.KeepNone, nil)
	e.Abandon()

	e = openDurable(t, fsys)
	defer e.Abandon()
	for name, want := range map[string]bool{"a": false, "b": true, "c": false} {
		if got := e.Queue("/", name).Status().Paused; got != want {
			t.Errorf("%s is paused: %t, want %t", name, got, want)
		}
	}
}
