//go:build !linux

package loadgen

import "time"

// precise does nothing on these systems.
func precise() {}

// pause waits, perhaps for a millisecond too long.
func pause(d time.Duration) { time.Sleep(d) }
