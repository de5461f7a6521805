package delivery

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/engine/queues"
)

// AppendChannels implements engine.Connection.
func (c *Session) AppendChannels(dst []status.ClientHandle[status.Channel]) []status.ClientHandle[status.Channel] {
	c.Out.Lock()
	defer c.Out.Unlock()
	for _, g := range c.groups {
		dst = append(dst, g)
	}
	return dst
}

// AppendUnacked implements engine.Connection.
func (c *Session) AppendUnacked(list []status.Unacked, q *queues.Queue, most int) []status.Unacked {
	c.Out.Lock()
	defer c.Out.Unlock()
	client := c.Client()
	for _, g := range c.groups {
		g.unacked.Each(func(d *queues.Out) bool {
			if d.From == nil || d.From.Queue != q {
				return true
			}
			if len(list) >= most {
				return false
			}
			u := status.Unacked{Client: client, ID: d.Seq, Channel: g.number, DeliveryTag: d.Tag, Since: time.Unix(0, int64(d.At))}
			if d.From.Consumer != nil {
				u.Consumer = d.From.Consumer.Gate.(*Subscription).tag
			}
			list = append(list, u)
			return true
		})
	}
	return list
}

func (c *Session) channelsOpen() int {
	c.Out.Lock()
	defer c.Out.Unlock()
	return len(c.groups)
}

// SumChannels implements engine.Connection.
func (c *Session) SumChannels(s *status.VHost) {
	c.Out.Lock()
	channels := slices.Collect(maps.Values(c.groups))
	c.Out.Unlock()
	for _, g := range channels {
		p := g.PublisherStatus()
		s.Channels++
		if p.Published > 0 {
			s.Publishers++
		}
		s.Unconfirmed += p.Unconfirmed
	}
}

// connectionName returns the connection's name in RabbitMQ's form. Connections inside the process
// have no ports, so they get a name that is unique in another way.
func connectionName(id uint64, info *Info) string {
	if info.Peer.Port == 0 {
		return fmt.Sprintf("in-process %d", id)
	}
	return fmt.Sprintf("%s:%d -> %s:%d", info.Peer.Host, info.Peer.Port, info.Local.Host, info.Local.Port)
}

// Client describes the connection's client. It takes no lock.
func (c *Session) Client() status.Client {
	return status.Client{
		ID: c.ID, Connection: c.name, PeerHost: c.info.Peer.Host, PeerPort: c.info.Peer.Port,
		User: c.info.User, VHost: c.VHost(), Protocol: c.info.Protocol,
	}
}

// Name is the connection's name.
func (c *Session) Name() string { return c.name }

// Status returns the connection's current status.
func (c *Session) Status() status.Connection {
	s := status.Connection{
		Client: c.Client(), Host: c.info.Local.Host, Port: c.info.Local.Port, Properties: c.info.Properties,
		Mechanism: c.info.Mechanism, FrameMax: c.info.FrameMax, ChannelMax: c.info.ChannelMax,
		HeartbeatSeconds: c.info.HeartbeatSeconds, TLS: c.info.TLS, Opened: c.opened,
		ProtocolVersion: c.info.ProtocolVersion, WebSocket: c.info.WebSocket,
		Channels: c.channelsOpen(), Blocked: c.readerHeld.Load(), PendingBytes: c.Out.PendingBytes(),
		Reads: c.traffic.reads.Load(), ReadBytes: c.traffic.readBytes.Load(),
		Writes: c.traffic.writes.Load(), WrittenBytes: c.traffic.writtenBytes.Load(),
	}
	var rates [2]float64
	c.meter.mu.Lock()
	c.meter.meter.Read(int64(c.Now()), []int64{int64(s.ReadBytes), int64(s.WrittenBytes)}, rates[:])
	c.meter.mu.Unlock()
	s.ReadRate, s.WriteRate = rates[0], rates[1]
	return s
}

// Name returns the name that RabbitMQ gives a channel: its connection's name and its number.
func (g *Group) Name() string {
	return fmt.Sprintf("%s (%d)", g.session.name, g.number)
}

// Client describes the channel's client. It takes no lock.
func (g *Group) Client() status.Client { return g.session.Client() }

// Status returns the channel's current status.
func (g *Group) Status() status.Channel {
	p := g.PublisherStatus()
	now := int64(g.session.Now())
	o := g.session.Out
	o.Lock()
	defer o.Unlock()
	s := status.Channel{
		Client: g.session.Client(), Number: g.number, Consumers: len(g.consumers), Unacked: g.unacked.Len() - g.late,
		Unconfirmed: p.Unconfirmed, Confirming: p.Confirming, Tx: p.Transactional,
		Prefetch: int(g.nextLimit), GlobalPrefetch: int(g.limit.Load()), Counts: g.counts,
	}
	s.Counts[status.Publish], s.Counts[status.Confirm] = p.Published, p.Confirmed
	s.Counts[status.ReturnUnroutable], s.Counts[status.DropUnroutable] = p.Returned, p.Dropped
	if g.meter == nil {
		g.meter = &status.Meter{}
	}
	var values [status.Kinds]int64
	for i, n := range s.Counts {
		values[i] = int64(n)
	}
	g.meter.Read(now, values[:], s.Rates[:])
	return s
}

// traffic is what a connection has read and written.
type traffic struct {
	reads, readBytes, writes, writtenBytes atomic.Uint64
}

// CountRead and CountWrite count one read from, or write to, the socket. Safe for
// concurrent use.
func (c *Session) CountRead(bytes int) {
	c.traffic.reads.Add(1)
	c.traffic.readBytes.Add(uint64(bytes))
	c.Session.CountRead(bytes)
}

// CountWrite is explained at CountRead.
func (c *Session) CountWrite(bytes int) {
	c.traffic.writes.Add(1)
	c.traffic.writtenBytes.Add(uint64(bytes))
	c.Session.CountWrite(bytes)
}

// meter is a meter that any goroutine may read.
type meter struct {
	mu    sync.Mutex
	meter status.Meter
}
