// Package effort limits the tests that could go on for ever: random seeds, kills, rounds.
//
// There are three levels. With -short a test does little, so that all tests together take
// less than a minute. Without it, a test does enough to find most mistakes in a bounded
// time. Before a release, and in .ci/run, it does a multiple of that.
//
// Only tests use it, from any goroutine.
package effort

import (
	"os"
	"strconv"
	"testing"
)

// Variable is the environment variable with the factor for seeds and rounds.
const Variable = "WARREN_TEST_EFFORT"

// maxFactor prevents a typing mistake from running for days.
const maxFactor = 10_000

// Of returns how many of something a test should do: few with -short, otherwise usual
// times the factor in the environment, which is 1 by default. A factor that is not a
// number from 1 to 10,000 fails the test.
func Of(t testing.TB, few, usual int) int {
	t.Helper()
	if testing.Short() {
		return few
	}
	text := os.Getenv(Variable)
	if text == "" {
		return usual
	}
	factor, err := strconv.Atoi(text)
	if err != nil || factor < 1 || factor > maxFactor {
		t.Fatalf("%s is %q, not a number from 1 to %d", Variable, text, maxFactor)
	}
	return usual * factor
}

// Raised reports whether the environment asks for more than the usual effort. A test then also runs its long variants:
// other sizes, and the rest of a table of which it usually takes a sample.
func Raised(t testing.TB) bool {
	t.Helper()
	return Of(t, 1, 1) > 1
}
