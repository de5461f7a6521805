//go:build !linux

package amqp091

import (
	"errors"

	"github.com/warrenmq/warren/internal/engine"
)

// loops exist on Linux only.
type loops struct{ out engine.Output }

func newLoops(int) (*loops, error) { return nil, errors.ErrUnsupported }

func (*loops) close() {}

func (*loops) calls() LoopCalls { return LoopCalls{} }

func (c *conn) serveByLoop() bool { return false }
