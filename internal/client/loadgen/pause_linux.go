package loadgen

import (
	"runtime"
	"syscall"
	"time"
)

const (
	prSetTimerSlack = 29   // prctl(2)
	timerSlackNanos = 1000 // the default is 50,000
)

// precise ties the goroutine to a thread that wakes up within microseconds of the
// requested time. The runtime's own timers can be a millisecond late, and that would
// count as the broker's latency.
func precise() {
	runtime.LockOSThread() // never unlocked: the thread ends with its goroutine
	_, _, _ = syscall.Syscall(syscall.SYS_PRCTL, prSetTimerSlack, timerSlackNanos, 0)
}

// pause waits.
func pause(d time.Duration) {
	if d <= 0 {
		return
	}
	ts := syscall.NsecToTimespec(int64(d))
	_ = syscall.Nanosleep(&ts, nil) // a signal ends it early; callers check the clock again
}
