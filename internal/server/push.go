package server

import "github.com/warrenmq/warren/internal/platform/nowait"

// pusher returns the function with which the reader writes its own answers, see
// output.Queue.Push. It is nil if the connection does not support that. The
// function reports an error as no room, because the writer will get the same error.
func (c *Conn) pusher() func([]byte) int {
	write := nowait.Writer(c.nc)
	if write == nil {
		return nil
	}
	return func(b []byte) int {
		n, _ := write(b)
		if n > 0 {
			c.writeSeq.Add(2)
			c.session.CountWrite(n)
		}
		return n
	}
}
