package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/warrenmq/warren/internal/cluster/replica"
	"github.com/warrenmq/warren/internal/platform/loglimit"
	"github.com/warrenmq/warren/internal/platform/version"
)

const (
	// linkMessages is how many messages wait for a connection. Further ones are dropped, and raft sends
	// them again.
	linkMessages = 1024
	helloTimeout = 5 * time.Second
	// silence is how long a node may say nothing, or not read, before its connection is given up.
	silence   = 10 * time.Second
	retryTime = 200 * time.Millisecond
	// filesSilence is the same while one node sends all files to another, which has to write them to its disk.
	filesSilence = 6 * silence
	// mostFrameBytes bounds a message. Only the names of very many files make one large.
	mostFrameBytes = 1 << 30
	mostHelloBytes = 64 << 10
)

// Kinds of connections between nodes.
const (
	kindRaft   = "raft"
	kindFiles  = "files"
	kindClient = "client"
	kindStatus = "status"
	kindChange = "change"
)

// Kinds of frames on a raft connection. They are the first byte.
const (
	frameMessage = iota
	frameReport
)

// hello begins a connection, in both directions.
type hello struct {
	Version  int              `json:"version"`           // the oldest one that the sender speaks
	Newest   int              `json:"newest,omitempty"`  // the newest one
	Program  string           `json:"program,omitempty"` // the version of WarrenMQ
	Nodes    []string         `json:"nodes"`             // all names, to notice different configurations
	Name     string           `json:"name"`              // "" if it is no node, but a command
	Wanted   string           `json:"wanted,omitempty"`  // the node that should be there
	Address  string           `json:"address,omitempty"` // where other nodes reach it
	ID       uint64           `json:"id"`
	Identity replica.Identity `json:"identity"`
	Fresh    bool             `json:"fresh"`
	Data     bool             `json:"data,omitempty"`   // see replica.HasData
	Format   int              `json:"format,omitempty"` // the newest format of entries that it reads, see replica.NewestFormat
	Kind     string           `json:"kind"`
	Copy     uint64           `json:"copy,omitempty"` // a random number for a copy of files, so that it can go on after a cut
	// Change is what a command asks for.
	Change *replica.Change `json:"change,omitempty"`
	// Port, From and To are about a client: the listener, and both addresses of its connection.
	Port  string `json:"port,omitempty"`
	From  string `json:"from,omitempty"`
	To    string `json:"to,omitempty"`
	Error string `json:"error,omitempty"` // in an answer: why not
	// Removed is in the answer of a leader to a node that does not belong to the cluster any more: the leader's
	// term.
	Removed uint64 `json:"removed,omitempty"`
}

func (n *Node) hello(kind string) hello {
	m := n.membership.Load()
	return hello{Version: n.cfg.speaks.oldest, Newest: n.cfg.speaks.newest, Program: version.Number(), Nodes: n.names, Name: n.cfg.Name, Address: n.cfg.Nodes[n.cfg.Name], ID: n.id,
		Identity: m.Identity, Fresh: len(m.Members) == 0, Data: n.data, Format: replica.NewestFormat, Kind: kind}
}

// check returns why a node cannot talk with this one. If the cluster has begun anew without this one, this one ends.
func (n *Node) check(h hello) error {
	mine := n.membership.Load()
	fresh := len(mine.Members) == 0
	own := n.hello(h.Kind)
	if _, err := common(&own, &h); err != nil {
		return err
	}
	switch {
	case h.Name == "" && (h.Kind == kindStatus || h.Kind == kindChange):
		return nil
	case h.Name == "" || h.Name == n.cfg.Name:
		return fmt.Errorf("a second node says that its name is %q", h.Name)
	case h.Wanted != "" && h.Wanted != n.cfg.Name:
		return fmt.Errorf("node %s looks for node %s at the address of node %s", h.Name, h.Wanted, n.cfg.Name)
	case h.Fresh && fresh && !slices.Equal(h.Nodes, n.names):
		return fmt.Errorf("node %s knows the nodes %q, and node %s knows %q: configure the same list everywhere", h.Name, h.Nodes, n.cfg.Name, n.names)
	case h.Fresh || fresh || h.Identity == mine.Identity:
		if err := mine.ReadableBy(h.Format); err != nil {
			return fmt.Errorf("%s: %w", h.who(), err)
		}
		return nil
	case mine.Identity.Before(h.Identity):
		_ = n.offer(func() error { return n.replica.Fence(h.Identity) }) // they will meet again
		fallthrough
	case h.Identity.Before(mine.Identity):
		return fmt.Errorf("the cluster has begun anew: node %s has generation %d of its data, and node %s generation %d", h.Name, h.Identity.Generation, n.cfg.Name, mine.Identity.Generation)
	}
	return fmt.Errorf("nodes %s and %s belong to different clusters: start the one that is to join the other's with an empty directory", h.Name, n.cfg.Name)
}

// link sends messages to one other node.
type link struct {
	n         *Node
	name      string
	addresses []string // one of them leads to the node
	queue     chan *raftpb.Message
	end       context.Context
	stop      context.CancelFunc
	said      loglimit.Limiter // why there was no connection, since the last one
}

// put takes a message to send. It returns false if there is no room.
func (l *link) put(m *raftpb.Message) bool {
	select {
	case l.queue <- m:
		return true
	default:
		return false
	}
}

// run connects again and again.
func (l *link) run() {
	for l.end.Err() == nil {
		connected, err := l.send()
		switch {
		case err == nil || l.end.Err() != nil:
		case connected: // nodes also do that on purpose, when they have joined a cluster
			l.n.cfg.Logger.Info("cluster: the connection to another node has ended", "node", l.name, "error", err)
		default:
			if _, ok := l.said.Allow(err.Error(), remarkTime); ok {
				l.n.cfg.Logger.Warn("cluster: no connection to another node", "node", l.name, "error", err)
			}
		}
		select {
		case <-l.end.Done():
		case <-time.After(retryTime):
		}
	}
}

// send connects, and sends messages until the connection fails.
func (l *link) send() (connected bool, err error) {
	nc, _, err := l.dial(l.end, l.n.hello(kindRaft))
	if err != nil {
		return false, err
	}
	defer l.n.do(func() error {
		if l.n.links.to(l.name) == l {
			l.n.replica.Lose(l.name)
		}
		return nil
	})
	defer nc.Close()
	l.said = loglimit.Limiter{}
	l.n.cfg.Logger.Info("cluster: connected to another node", "node", l.name)
	ended := make(chan struct{})
	go func() { // the other side answers each report with a byte, so silence means that the network is cut
		defer close(ended)
		for err := error(nil); err == nil; _, err = nc.Read(make([]byte, 1)) {
			err = nc.SetReadDeadline(time.Now().Add(silence))
		}
	}()
	defer func() { nc.Close(); <-ended }()
	report := time.NewTicker(reportTime)
	defer report.Stop()
	for {
		var b []byte
		select {
		case m := <-l.queue:
			b, err = proto.MarshalOptions{}.MarshalAppend([]byte{frameMessage}, m)
		case <-report.C:
			b, err = json.Marshal(l.n.reports.own())
			b = append([]byte{frameReport}, b...)
		case <-ended:
			return true, errors.New("it has closed the connection, or says nothing")
		case <-l.end.Done():
			return true, nil
		}
		if err == nil {
			err = writeFrame(nc, b, silence)
		}
		if err != nil {
			return true, err
		}
	}
}

// dial connects and introduces this node. version is what both nodes speak.
func (l *link) dial(ctx context.Context, h hello) (nc net.Conn, version int, err error) {
	for _, address := range l.addresses {
		var next error
		if nc, version, next = l.n.visit(ctx, l.name, address, h); next == nil {
			return nc, version, nil
		}
		err = errors.Join(err, next)
	}
	return nil, 0, err
}

// visit connects to the node that should be at an address.
func (n *Node) visit(ctx context.Context, name, address string, h hello) (nc net.Conn, version int, err error) {
	var client *tls.Config
	if n.cfg.Client != nil {
		client = n.cfg.Client()
	}
	h.Wanted = name
	nc, answer, err := dial(ctx, address, client, h)
	if answer.Version > 0 { // also if it has refused this node
		if strange := n.check(answer); err == nil {
			err = strange
		}
	}
	if answer.Removed > 0 {
		_ = n.offer(func() error { return n.replica.Removed(answer.Removed) }) // the leader will say it again
	}
	if answer.Name != name && (err == nil || answer.Name != "") {
		err = fmt.Errorf("at %s is node %s, not %s", address, answer.Name, name)
	}
	if err == nil {
		err = n.meet(answer)
	}
	if err != nil {
		if nc != nil {
			nc.Close()
		}
		return nil, 0, err
	}
	version, err = common(&h, &answer)
	return nc, version, err
}

// dial connects to a node and returns how it introduces itself. client is nil without TLS.
func dial(ctx context.Context, address string, client *tls.Config, h hello) (nc net.Conn, answer hello, err error) {
	ctx, cancel := context.WithTimeout(ctx, helloTimeout)
	defer cancel()
	if nc, err = (&net.Dialer{}).DialContext(ctx, "tcp", address); err != nil {
		return nil, answer, err
	}
	if client != nil {
		config := client.Clone() // a command uses it for several nodes
		if config.ServerName == "" {
			config.ServerName, _, _ = net.SplitHostPort(address)
		}
		nc = tls.Client(nc, config)
	}
	opened := nc // nc is nil when this function has returned an error
	stop := context.AfterFunc(ctx, func() { opened.Close() })
	_ = writeJSON(nc, h) // if it fails, the other side may still have said why
	err = readJSON(nc, &answer)
	late := !stop()
	switch {
	case late:
		err = errNoHello
	case err != nil:
		err = plainly(err)
	case answer.Error != "":
		err = errors.New(answer.Error)
	}
	if err == nil {
		err = nc.SetDeadline(time.Time{})
	}
	if err != nil {
		nc.Close()
		return nil, answer, err
	}
	return nc, answer, nil
}

// meet tells the replica what another node has said about itself.
func (n *Node) meet(h hello) error {
	return n.offer(func() error { n.replica.Meet(h.Name, h.ID, h.Fresh, h.Data, h.Format); return nil })
}

// writeFrame writes a length and the bytes. The other side may take this long to read them.
func writeFrame(nc net.Conn, b []byte, within time.Duration) error {
	if err := nc.SetWriteDeadline(time.Now().Add(within)); err != nil {
		return err
	}
	head := binary.LittleEndian.AppendUint32(nil, uint32(len(b)))
	all := net.Buffers{head, b}
	_, err := all.WriteTo(nc)
	return err
}

// readFrame reads what writeFrame has written. It takes memory only for what arrives.
func readFrame(r io.Reader, most int64) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	size := int64(binary.LittleEndian.Uint32(head[:]))
	if size > most {
		return nil, foreign(head[:])
	}
	if size <= 4<<20 {
		b := make([]byte, size)
		_, err := io.ReadFull(r, b)
		return b, err
	}
	var b bytes.Buffer
	_, err := io.CopyN(&b, r, size)
	return b.Bytes(), err
}

func writeJSON(nc net.Conn, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return writeFrame(nc, b, silence)
}

func readJSON(nc net.Conn, v any) error {
	b, err := readFrame(nc, mostHelloBytes)
	if err != nil {
		return err
	}
	return json.Unmarshal(b, v)
}
