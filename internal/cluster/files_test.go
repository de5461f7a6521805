package cluster

import (
	"context"
	"errors"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/warrenmq/warren/internal/cluster/replica"
	"github.com/warrenmq/warren/internal/cluster/tree"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// copied runs a copy over connections that break after this many bytes each, and over a last one that does not.
func copied(t *testing.T, from *tree.Tree, disk vfs.FS, cuts ...int) (*copying, *partCopy) {
	t.Helper()
	files, err := tree.NewImport(disk, "/to")
	if err != nil {
		t.Fatal(err)
	}
	p := &partCopy{number: 1, files: files}
	c := &copying{files: from.Export(from.State()), wait: func(int) error { return nil }, applied: func() (uint64, error) { return 77, nil }}
	for i := 0; ; i++ {
		here, there := net.Pipe()
		last := i == len(cuts)
		if !last {
			there = &cutting{there, cuts[i]}
		}
		received := make(chan error, 1)
		go func() {
			err := p.sayFrames(there)
			if err == nil {
				var applied uint64
				if applied, err = p.receive(there); err == nil && applied != 77 {
					err = errors.New("another entry")
				}
			}
			if err == nil {
				_, err = there.Write([]byte{1})
			}
			there.Close()
			received <- err
		}()
		err := errors.Join(c.over(here), <-received)
		if last && err != nil || !last && err == nil || c.failed != nil || p.broken {
			t.Fatalf("connection %d: %v, %v", i, err, c.failed)
		}
		if last {
			return c, p
		}
	}
}

// cutting is a connection that closes when it has read so many bytes.
type cutting struct {
	net.Conn
	left int
}

func (c *cutting) Read(b []byte) (int, error) {
	if c.left == 0 {
		c.Close()
	}
	n, err := c.Conn.Read(b[:min(len(b), max(c.left, 1))])
	c.left -= n
	return n, err
}

func filled(t *testing.T, files int, bytes int64) *tree.Tree {
	t.Helper()
	from, err := tree.Load(vfs.NewMem(), "/from", tree.State{})
	if err != nil {
		t.Fatal(err)
	}
	ops := tree.Ops(nil)
	for i := range files {
		name := "/" + strconv.Itoa(i)
		ops = ops.Create(name).Write(uint64(i+1), 0, []byte(name)).Grow(uint64(i+1), bytes)
	}
	if _, err := from.Apply(ops, nil); err != nil {
		t.Fatal(err)
	}
	return from
}

// A node whose disk takes longer for each file than others wait for an answer still gets all files.
func TestFilesToASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFault(vfs.NewMem())
		disk.Add(vfs.Rule{Kinds: vfs.OpSync, Before: func(vfs.Op) { time.Sleep(2 * silence) }})
		copied(t, filled(t, 3, 3*tree.ChunkBytes), disk)
		if got, err := vfs.ReadFile(disk, "/to/2"); err != nil || len(got) != 3*tree.ChunkBytes || string(got[:2]) != "/1" {
			t.Errorf("%d bytes, %v", len(got), err)
		}
	})
}

// After a cut connection, a copy goes on with what the other node lacks.
func TestCopyGoesOn(t *testing.T) {
	const files = 3 * mostUnanswered
	disk := vfs.NewMem()
	from := filled(t, files, 1000)
	c, p := copied(t, from, disk, 0, 3, 20*1000, 50, 1000+chunkHeadBytes+4)
	if p.frames != files+1 || c.sent.Load() != files*1000 {
		t.Errorf("%d frames have arrived, and %d bytes were read", p.frames, c.sent.Load())
	}
	for i := range files {
		if got, err := vfs.ReadFile(disk, "/to/"+strconv.Itoa(i+1)); err != nil || len(got) != 1000 || !strings.HasPrefix(string(got), "/"+strconv.Itoa(i)+"\x00") {
			t.Errorf("file %d: %.10q, %v", i, got, err)
		}
	}
}

// Files are sent no faster than allowed, to all nodes together.
func TestPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pace
		began := time.Now()
		for range 10 {
			for range 2 {
				if err := p.wait(t.Context(), 1000)(500); err != nil {
					t.Fatal(err)
				}
			}
		}
		if took := time.Since(began); took != 9500*time.Millisecond {
			t.Errorf("10,000 bytes took %v at 1,000 per second", took)
		}
	})
}

// While the disk of a node hangs, nobody who asks it something waits for ever.
func TestBusyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Node{events: make(chan func() error), failed: make(chan struct{}), stopping: t.Context()} // nobody takes events
		n.reports.init()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := n.Status(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("the status: %v", err)
		}
		if err := n.Change(ctx, replica.Change{Verb: replica.Remove}); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a change: %v", err)
		}
		if err := n.meet(hello{}); !errors.Is(err, errBusy) {
			t.Errorf("a new connection: %v", err)
		}
	})
}

// A connection can be given up just when the other node closes it. (The race detector finds what is wrong then.)
func TestGiveUpDial(t *testing.T) {
	l := listen(t)
	for range 100 {
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			nc, err := l.Accept()
			if err == nil {
				_, _ = readFrame(nc, mostHelloBytes)
				cancel()
				nc.Close()
			}
		}()
		if nc, _, err := dial(ctx, l.Addr().String(), nil, hello{}); err == nil || nc != nil {
			t.Errorf("connected: %v, %v", nc, err)
		}
	}
}

// A node receives files only once at a time, from the one who has begun last.
func TestOneIntake(t *testing.T) {
	var i intake
	old, other := net.Pipe()
	replaced, end := i.begin(t.Context(), old)
	begun := make(chan func())
	go func() {
		_, end := i.begin(t.Context(), other)
		begun <- end
	}()
	if _, err := old.Read(make([]byte, 1)); err == nil { // until it is closed
		t.Error("the older one goes on")
	}
	<-replaced.Done()
	select {
	case <-begun:
		t.Error("the newer one does not wait")
	default:
	}
	end()
	(<-begun)()
}

// What has arrived of a copy is removed if nobody goes on with it, also if the last connection broke before it said anything.
func TestPartOfACopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		r, err := replica.Open(replica.Config{FS: disk, Dir: "/node", Name: "b", Nodes: map[string]string{"a": "a:1", "b": "b:1", "c": "c:1"}, Random: random, Inline: true})
		if err != nil {
			t.Fatal(err)
		}
		n := &Node{cfg: Config{FS: disk, speaks: versions{oldestVersion, newestVersion}}, replica: r, events: make(chan func() error), failed: make(chan struct{}), stopping: t.Context()}
		n.membership.Store(r.Membership())
		go func() {
			for {
				select {
				case f := <-n.events:
					_ = f() // it returns none here
				case <-t.Context().Done():
					return
				}
			}
		}()
		var receiving sync.WaitGroup
		connect := func() net.Conn {
			here, there := net.Pipe()
			receiving.Go(func() {
				_ = n.receiveFiles(there, &hello{Version: oldestVersion, Newest: newestVersion, Kind: kindFiles, Copy: 1})
			})
			return here
		}
		first := connect()
		answer := make([]byte, 8)
		message, err := proto.Marshal(&raftpb.Message{To: new(uint64(1))})
		if err == nil {
			err = writeFrame(first, message, silence)
		}
		if err == nil {
			_, err = io.ReadFull(first, answer)
		}
		if err == nil {
			err = writeFrame(first, append(make([]byte, chunkHeadBytes), "part of a file"...), silence)
		}
		if err == nil {
			_, err = io.ReadFull(first, answer[:1])
		}
		part := n.intake.part.dir
		if _, there := disk.List(part); err != nil || there != nil {
			t.Fatal(err, there)
		}
		first.Close()
		synctest.Wait()
		connect().Close()
		receiving.Wait()
		if names, err := disk.List(part); err == nil {
			t.Errorf("%s still has %q", part, names)
		}
	})
}
