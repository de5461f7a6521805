package server

import "github.com/warrenmq/warren/internal/platform/nowait"

// pusher returns the function with which the reader or an event loop writes without waiting, see
// output.Queue.Push. It is nil if the connection does not support that. After an error, the function
// closes the socket if no writer would notice.
func (c *Conn) pusher() func([]byte) int {
	write := nowait.Writer(c.nc)
	if write == nil {
		return nil
	}
	return func(b []byte) int {
		n, err := write(b)
		if err != nil && c.giveUp != nil && !c.readOn() {
			_ = c.socket.Close()
		}
		if n > 0 {
			c.writeSeq.Add(2)
			c.session.CountWrite(n)
		}
		return n
	}
}
