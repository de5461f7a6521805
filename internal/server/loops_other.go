//go:build !linux

package server

import (
	"errors"

	"github.com/warrenmq/warren/internal/engine"
)

// loops exist on Linux only.
type loops struct{ out engine.Output }

func newLoops(int) (*loops, error) { return nil, errors.ErrUnsupported }

func (*loops) close() {}

func (*loops) calls() LoopCalls { return LoopCalls{} }

func (c *Conn) serveByLoop() bool { return false }
