package ledger

import (
	"fmt"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/internal/testkit/effort"
)

const (
	firstVariable = "WARREN_LEDGER_FIRST"
	seedsVariable = "WARREN_LEDGER_SEEDS"
	// stepsPerSeed is the length of a history, without its beginning and the draining.
	stepsPerSeed = 60
)

func TestLedger(t *testing.T) {
	first, seeds := number(t, firstVariable, 1), number(t, seedsVariable, effort.Of(t, 10, 30))
	old := oldDirectory(t)
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // each broker allocates its buffers anew
	var list []int
	for i := range seeds {
		list = append(list, first+i)
	}
	if os.Getenv(firstVariable) == "" {
		list = append(list, 4493) // a queue expires while its last message is being parked
	}
	for _, seed := range list {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			// The bubble's time runs on for ever if the broker hangs, because it has timers. So this one is outside.
			hangs := time.AfterFunc(5*time.Minute, func() {
				debug.SetTraceback("all")
				panic(fmt.Sprintf("seed %d hangs. %s", seed, repeat(seed)))
			})
			defer hangs.Stop()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, seed, old)
				defer w.report(seed, seeds == 1)
				defer w.stop()
				w.begin()
				for range stepsPerSeed {
					w.act()
				}
				w.drain()
			})
		})
	}
}

func number(t *testing.T, variable string, otherwise int) int {
	text := os.Getenv(variable)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("%s is %q, not a positive number", variable, text)
	}
	return n
}

// note adds a line to the history.
func (w *world) note(format string, args ...any) {
	w.history = append(w.history, fmt.Sprintf(format, args...))
}

// fault records that a rule is broken. The history goes on, because each audit begins with what is there.
func (w *world) fault(rule, format string, args ...any) {
	text := fmt.Sprintf("FAULT %s: %s", rule, fmt.Sprintf(format, args...))
	w.note("        %s", text)
	w.faults = append(w.faults, fmt.Sprintf("step %d: %s", w.steps, text))
}

func (w *world) report(seed int, alone bool) {
	history := strings.Join(w.history, "\n")
	if len(w.faults) == 0 && !w.t.Failed() {
		if alone {
			w.t.Log("\n" + history)
		}
		return
	}
	w.t.Errorf("seed %d:\n%s\n\n%s\n\n%s", seed, history, strings.Join(w.faults, "\n"), repeat(seed))
}

func repeat(seed int) string {
	return fmt.Sprintf("To repeat it: %s=%d %s=1 go test ./test/ledger -run TestLedger", firstVariable, seed, seedsVariable)
}
