package channel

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
func (c *Conn) AppendChannels(dst []status.ClientHandle[status.Channel]) []status.ClientHandle[status.Channel] {
	c.Out.mu.Lock()
	defer c.Out.mu.Unlock()
	for _, ch := range c.channels {
		dst = append(dst, ch)
	}
	return dst
}

// AppendUnacked implements engine.Connection.
func (c *Conn) AppendUnacked(list []status.Unacked, q *queues.Queue, most int) []status.Unacked {
	c.Out.mu.Lock()
	defer c.Out.mu.Unlock()
	client := c.Client()
	for _, ch := range c.channels {
		ch.unacked.Each(func(d *queues.Out) bool {
			if d.From == nil || d.From.Queue != q {
				return true
			}
			if len(list) >= most {
				return false
			}
			u := status.Unacked{Client: client, ID: d.Seq, Channel: ch.target.Channel, DeliveryTag: d.Tag, Since: time.Unix(0, int64(d.At))}
			if d.From.Consumer != nil {
				u.Consumer = d.From.Consumer.Gate.(*Consumer).tag
			}
			list = append(list, u)
			return true
		})
	}
	return list
}

func (c *Conn) channelsOpen() int {
	c.Out.mu.Lock()
	defer c.Out.mu.Unlock()
	return len(c.channels)
}

// SumChannels implements engine.Connection.
func (c *Conn) SumChannels(s *status.VHost) {
	c.Out.mu.Lock()
	channels := slices.Collect(maps.Values(c.channels))
	c.Out.mu.Unlock()
	for _, ch := range channels {
		p := ch.PublisherStatus()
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
func (c *Conn) Client() status.Client {
	return status.Client{
		ID: c.ID, Connection: c.name, PeerHost: c.info.Peer.Host, PeerPort: c.info.Peer.Port,
		User: c.info.User, VHost: c.VHost(),
	}
}

// Name is the connection's name.
func (c *Conn) Name() string { return c.name }

// Status returns the connection's current status.
func (c *Conn) Status() status.Connection {
	s := status.Connection{
		Client: c.Client(), Host: c.info.Local.Host, Port: c.info.Local.Port, Properties: c.info.Properties,
		Mechanism: c.info.Mechanism, FrameMax: c.info.FrameMax, ChannelMax: c.info.ChannelMax,
		HeartbeatSeconds: c.info.HeartbeatSeconds, TLS: c.info.TLS, Opened: c.opened,
		Channels: c.channelsOpen(), Blocked: c.readerHeld.Load(),
		Reads: c.traffic.reads.Load(), ReadBytes: c.traffic.readBytes.Load(),
		Writes: c.traffic.writes.Load(), WrittenBytes: c.traffic.writtenBytes.Load(),
	}
	if held := c.Out.held.Load(); held < closedBytes {
		s.PendingBytes = max(held, 0)
	}
	var rates [2]float64
	c.meter.mu.Lock()
	c.meter.meter.Read(int64(c.Now()), []int64{int64(s.ReadBytes), int64(s.WrittenBytes)}, rates[:])
	c.meter.mu.Unlock()
	s.ReadRate, s.WriteRate = rates[0], rates[1]
	return s
}

// Name returns the name that RabbitMQ gives a channel: its connection's name and its number.
func (ch *Channel) Name() string {
	return fmt.Sprintf("%s (%d)", ch.conn.name, ch.target.Channel)
}

// Client describes the channel's client. It takes no lock.
func (ch *Channel) Client() status.Client { return ch.conn.Client() }

// Status returns the channel's current status.
func (ch *Channel) Status() status.Channel {
	p := ch.PublisherStatus()
	now := int64(ch.conn.Now())
	o := ch.conn.Out
	o.mu.Lock()
	defer o.mu.Unlock()
	s := status.Channel{
		Client: ch.conn.Client(), Number: ch.target.Channel, Consumers: len(ch.consumers), Unacked: ch.unacked.Len() - ch.late,
		Unconfirmed: p.Unconfirmed, Confirming: p.Confirming, Tx: p.Transactional,
		Prefetch: int(ch.nextLimit), GlobalPrefetch: int(ch.limit.Load()), Counts: ch.counts,
	}
	s.Counts[status.Publish], s.Counts[status.Confirm] = p.Published, p.Confirmed
	s.Counts[status.ReturnUnroutable], s.Counts[status.DropUnroutable] = p.Returned, p.Dropped
	if ch.meter == nil {
		ch.meter = &status.Meter{}
	}
	var values [status.Kinds]int64
	for i, n := range s.Counts {
		values[i] = int64(n)
	}
	ch.meter.Read(now, values[:], s.Rates[:])
	return s
}

// traffic is what a connection has read and written.
type traffic struct {
	reads, readBytes, writes, writtenBytes atomic.Uint64
}

// CountRead and CountWrite count one read from, or write to, the socket. Safe for
// concurrent use.
func (c *Conn) CountRead(bytes int) {
	c.traffic.reads.Add(1)
	c.traffic.readBytes.Add(uint64(bytes))
	c.Session.CountRead(bytes)
}

// CountWrite is explained at CountRead.
func (c *Conn) CountWrite(bytes int) {
	c.traffic.writes.Add(1)
	c.traffic.writtenBytes.Add(uint64(bytes))
	c.Session.CountWrite(bytes)
}

// meter is a meter that any goroutine may read.
type meter struct {
	mu    sync.Mutex
	meter status.Meter
}
