package amqp091

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/warrenmq/warren/internal/core/wire"
)

// TestShutdownSilentClient: a client that never answers connection.close delays the end of the
// server by forcedWait only, also while an alarm blocks it.
func TestShutdownSilentClient(t *testing.T) {
	for name, blocked := range map[string]bool{"idle": false, "blocked": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newPipeRig(t, quietBeat)
				c := r.open(t, tuning{})
				if blocked {
					c.call(1, &wire.QueueDeclare{Queue: "q"}, wire.IDQueueDeclareOk)
					r.engine.SetMemoryLimit(0)
					c.write(publishFrames(1, "q", make([]byte, 100)))
				}
				go io.Copy(io.Discard, c) // until the connection ends
				synctest.Wait()
				if held := r.heldReaders() == 1; held != blocked {
					t.Fatalf("the publisher is blocked: %v, want %v", held, blocked)
				}
				began := time.Now()
				if err := r.Shutdown(context.Background()); err != nil {
					t.Fatal(err)
				}
				if took := time.Since(began); took != forcedWait {
					t.Errorf("Shutdown took %s, want %s", took, forcedWait)
				}
			})
		})
	}
}
