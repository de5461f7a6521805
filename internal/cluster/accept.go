package cluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/warrenmq/warren/internal/platform/layers"
)

// accept takes connections of other nodes.
func (n *Node) accept() {
	for {
		nc, err := n.cfg.Listener.Accept()
		if n.stopping.Err() != nil {
			if err == nil {
				nc.Close()
			}
			return
		}
		if err != nil {
			n.cfg.Logger.Warn("cluster: cannot accept a connection", "error", err)
			select {
			case <-time.After(retryTime): // a file descriptor may be free by then
			case <-n.stopping.Done():
			}
			continue
		}
		n.running.Go(func() { n.serve(nc) })
	}
}

// serve reads from a connection until it ends.
func (n *Node) serve(nc net.Conn) {
	raw := nc
	nc = layers.NewCarrier(nc) // if it is a client's connection, an event loop can then take it over
	if n.cfg.Server != nil {
		nc = tls.Server(nc, n.cfg.Server)
	}
	stop := context.AfterFunc(n.stopping, func() { nc.Close() })
	defer stop()
	if n.door.enter(raw) {
		n.cfg.Logger.Warn("cluster: too many connections to the port for other nodes say nothing, so the oldest ones are closed: only nodes should be able to reach this port",
			"allowed", mostWaiting, "address", raw.RemoteAddr().String())
	}
	h, err := n.greet(nc)
	n.door.leave(raw)
	if err != nil {
		nc.Close()
		n.turnedAway(&h, raw.RemoteAddr(), err)
		return
	}
	switch h.Kind {
	case kindRaft:
		err = n.receive(nc, h)
	case kindFiles:
		err = n.receiveFiles(nc, &h)
	case kindClient:
		stop()
		n.clients.passedOn(nc, h)
		return
	case kindStatus:
		err = n.tell(nc)
	case kindChange:
		err = n.change(nc, h.Change)
	default:
		err = errors.New("a connection of an unknown kind")
	}
	nc.Close()
	if err != nil && n.stopping.Err() == nil {
		n.cfg.Logger.Info("cluster: a connection of another node has ended", "node", h.Name, "address", nc.RemoteAddr().String(), "error", err)
	}
}

// turnedAway logs why a connection was given up before it was of use. Nodes try again and again, and it logs each reason
// only once in a while.
func (n *Node) turnedAway(h *hello, from net.Addr, err error) {
	if h.Version == 0 { // it has not said who it is
		n.reports.strangers.Add(1)
		if _, ok := n.remarks.Allow(hostOf(from), remarkTime); ok {
			n.cfg.Logger.Info("cluster: a connection to the port for other nodes did not come from a node", "address", from.String(), "error", err)
		}
	} else if _, ok := n.remarks.Allow(h.Name+" "+err.Error(), remarkTime); ok {
		n.cfg.Logger.Warn("cluster: refused a connection", "node", h.Name, "address", from.String(), "error", err)
	}
}

// greet finds out who has connected.
func (n *Node) greet(nc net.Conn) (h hello, err error) {
	if err = nc.SetDeadline(time.Now().Add(helloTimeout)); err != nil {
		return h, err
	}
	if err = readJSON(nc, &h); err != nil {
		return h, err
	}
	answer := n.hello(h.Kind)
	refused := n.check(h)
	term := n.clients.term() // before it looks at the members
	if refused == nil && term > 0 && h.Name != "" && !h.Fresh && n.membership.Load().Members[h.ID] == "" {
		answer.Removed, refused = term, fmt.Errorf("node %s does not belong to the cluster any more", h.Name)
	}
	if refused != nil {
		answer.Error = refused.Error()
	}
	if err = writeJSON(nc, answer); err != nil {
		return h, err
	}
	if refused != nil {
		return h, refused
	}
	if h.Name != "" {
		err = n.meet(h)
	}
	return h, errors.Join(err, nc.SetDeadline(time.Time{}))
}

// receive reads messages of raft, and reports.
func (n *Node) receive(nc net.Conn, h hello) error {
	n.links.add(nc, h)
	n.connect()
	defer n.connect()
	defer n.links.remove(nc)
	for {
		if err := nc.SetReadDeadline(time.Now().Add(silence)); err != nil { // there are reports
			return err
		}
		b, err := readFrame(nc, mostFrameBytes)
		if err != nil {
			return err
		}
		switch {
		case len(b) > 0 && b[0] == frameMessage:
			m := &raftpb.Message{}
			if err := proto.Unmarshal(b[1:], m); err != nil {
				return err
			}
			if err := n.offer(func() error { return n.replica.Step(m) }); err != nil {
				return err
			}
		case len(b) > 0 && b[0] == frameReport:
			var r report
			if err := json.Unmarshal(b[1:], &r); err != nil {
				return err
			}
			n.reports.take(h.Name, r)
			if err := nc.SetWriteDeadline(time.Now().Add(silence)); err != nil {
				return err
			}
			if _, err := nc.Write([]byte{1}); err != nil {
				return err
			}
		default:
			return errors.New("a frame of an unknown kind")
		}
	}
}
