package server

import (
	"time"

	"golang.org/x/sys/unix"

	"github.com/warrenmq/warren/internal/engine"
)

// A client that streams publishes without waiting for anything, and usually writes once
// per message. A loop that reacts at once reads and delivers each message separately,
// which costs several times as much as the message itself. So a loop rests before it
// waits again if it has recently seen many messages and only from such clients. It goes
// on resting as long as each rest brings several messages.
const (
	// A loop begins to rest after hastyMessages within hastyTime, which is 20,000 a
	// second.
	hastyMessages = 64
	hastyTime     = hastyMessages * 50 * time.Microsecond
	// gatherTime is the length of a rest, and gatherLeast the number of messages that a
	// rest has to bring.
	gatherTime  = 250 * time.Microsecond
	gatherLeast = 4
	// A client with patientWindow unconfirmed publishes still has something to do during
	// a rest, so it counts as one that waits for nothing.
	patientWindow = 64
)

// gathering decides when a loop rests. It belongs to the goroutine that runs the loop.
type gathering struct {
	resting  bool
	hurried  bool      // the last pass was in a hurry, so this one cannot bring much
	messages int       // since began, in passes that brought nothing else
	began    time.Time // when messages was last reset

	streamed int  // messages of this pass
	hurry    bool // a client has sent something else in this pass, and may wait for the result
}

// heard updates the state after a read.
func (g *gathering) heard(r engine.Read) {
	g.streamed += r.Published
	g.hurry = g.hurry || !r.Streaming || r.Unconfirmed > 0 && r.Unconfirmed < patientWindow
}

// rest ends a pass, and rests if that pays.
func (g *gathering) rest() {
	if g.pays(time.Now) {
		t := unix.NsecToTimespec(int64(gatherTime))
		_ = unix.Nanosleep(&t, nil)
	}
}

func (g *gathering) pays(now func() time.Time) bool {
	streamed, hurry := g.streamed, g.hurry
	g.streamed, g.hurry = 0, false
	switch {
	case hurry || streamed == 0:
		g.hurried = true
		return false
	case g.resting:
		g.resting = g.hurried || streamed >= gatherLeast
	default:
		if g.messages += streamed; g.messages < hastyMessages {
			return false
		}
		at := now()
		g.resting = at.Sub(g.began) < hastyTime
		g.messages, g.began = 0, at
	}
	g.hurried = false
	return g.resting
}
