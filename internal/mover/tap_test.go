package mover

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// The library cannot move its read deadline while a write is blocked. Heartbeats have to keep the connection
// alive all the same, and their end has to be noticed.
func TestReadDeadlineMovesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		conn := Tap(here)
		defer conn.Close()
		must(t, conn.SetReadDeadline(time.Now().Add(30*time.Second)))
		const heartbeat = "\x08\x00\x00\x00\x00\x00\x00\xce"
		for range 10 {
			time.AfterFunc(10*time.Second, func() { there.Write([]byte(heartbeat)) })
			_, err := conn.Read(make([]byte, 64))
			must(t, err)
		}
		if _, err := conn.Read(make([]byte, 64)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after the last heartbeat: %v", err)
		}
	})
}
