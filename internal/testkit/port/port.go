// Package port gives a test an address that no other test or program gets by chance.
//
// A port that was found by listening and closing goes to whoever asks the system next. That breaks
// a test that needs it again, after a restart, and one that needs nobody to listen there.
//
// Only tests use it, from any goroutine.
package port

import "testing"

// Reserve returns an address on 127.0.0.1 that refuses connections until somebody listens there.
// Go programs can listen there, and stop, any number of times. On Linux the system gives the port
// to nobody who has not named it, until the test ends. Elsewhere it is only free at first.
func Reserve(t testing.TB) string {
	t.Helper()
	address, err := reserve(t)
	if err != nil {
		t.Fatalf("cannot reserve a port: %v", err)
	}
	return address
}
