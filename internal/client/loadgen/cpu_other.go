//go:build !unix

package loadgen

import "time"

// OwnCPU returns 0: these systems have no getrusage.
func OwnCPU() time.Duration { return 0 }
