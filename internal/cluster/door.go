package cluster

import (
	"net"
	"slices"
	"sync"
	"time"
)

// mostWaiting is how many connections may not have identified themselves yet. Members need a few milliseconds
// for that. But after a failure, a member passes on thousands of clients at once, each over a connection of
// its own.
const mostWaiting = 4096

// door holds the connections that have not identified themselves yet. If there are too many, it closes the
// oldest one of the address that has the most. So outsiders cannot keep members out.
type door struct {
	mu      sync.Mutex
	waiting []visitor // the oldest one first
	said    bool      // that it closes connections
}

type visitor struct {
	nc   net.Conn
	from string // host
}

// enter adds a connection. first is true if it had to close another one for the first time.
func (d *door) enter(nc net.Conn) (first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiting = append(d.waiting, visitor{nc, hostOf(nc.RemoteAddr())})
	if len(d.waiting) <= mostWaiting {
		return false
	}
	count, most := map[string]int{}, ""
	for _, v := range d.waiting {
		if count[v.from]++; count[v.from] > count[most] {
			most = v.from
		}
	}
	i := slices.IndexFunc(d.waiting, func(v visitor) bool { return v.from == most })
	d.waiting[i].nc.Close()
	d.waiting = slices.Delete(d.waiting, i, i+1)
	first, d.said = !d.said, true
	return first
}

// leave removes a connection, because it has said who it is, or has ended.
func (d *door) leave(nc net.Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waiting = slices.DeleteFunc(d.waiting, func(v visitor) bool { return v.nc == nc })
}

// hostOf returns an address without the port.
func hostOf(a net.Addr) string {
	host, _, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String()
	}
	return host
}

// remarkTime is how long a text is not logged again.
const remarkTime = 10 * time.Minute
