package channel

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/vfs"
	"github.com/warrenmq/warren/internal/testkit/effort"
)

// crashesDuring stops the machine before every disk operation of a change, in every way in which a disk can lose what is
// not synced, and once more when the change has returned. It starts an engine on what each of them leaves behind and
// gives it to check; returned is true for the last one, which has to have the change.
func crashesDuring(t *testing.T, prepare, change func(e *engine.Engine), check func(e *engine.Engine, crash string, returned bool)) {
	t.Helper()
	crashesDuringAt(t, newHandClock(), prepare, change, check)
}

// crashesDuringAt does it with a clock that the change may move. The engines that are checked have one
// that is as far as clock was at first.
func crashesDuringAt(t *testing.T, clock *handClock, prepare, change func(e *engine.Engine), check func(e *engine.Engine, crash string, returned bool)) {
	t.Helper()
	mem := vfs.NewMem()
	rng := rand.New(rand.NewPCG(5, 6))
	var mu sync.Mutex // the committer may still write what prepare has done
	var crashes []*vfs.MemFS
	watching := false
	fault := vfs.NewFault(mem)
	fault.Add(vfs.Rule{Kinds: vfs.OpsChange, Before: func(vfs.Op) {
		mu.Lock()
		defer mu.Unlock()
		if watching {
			for _, mode := range vfs.CrashModes() {
				crashes = append(crashes, mem.CrashClone(mode, rng))
			}
		}
	}})
	e, err := engine.New(durableConfig(fault, clock))
	if err != nil {
		t.Fatal(err)
	}
	prepare(e)
	watch := func(on bool) {
		mu.Lock()
		defer mu.Unlock()
		watching = on
	}
	watch(true)
	change(e)
	watch(false)
	crashes = append(crashes, mem.CrashClone(vfs.KeepNone, nil))
	e.Abandon()
	last := len(crashes) - 1
	if last == 0 {
		t.Fatal("the change wrote nothing")
	}
	step := max(1, last/effort.Of(t, 6, max(6, last/4)))
	if step%len(vfs.CrashModes()) == 0 { // or it is always the same mode
		step++
	}
	for i := 0; i <= last; i++ {
		if i%step != 0 && i != last {
			continue
		}
		e := openDurable(t, crashes[i])
		check(e, fmt.Sprintf("crash %d of %d", i, last), i == last)
		e.Abandon()
	}
	t.Logf("%d crashes, one of %d looked at", last, step)
}
