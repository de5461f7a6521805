package e2e

import (
	"fmt"
	"os"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/testkit/effort"
)

// fill starts a broker and its publishers on a disk that may be too small
// for a reserve. mayEnd says that the broker may end by itself.
func (c *checker) fill(t *testing.T, dir string, again, mayEnd bool, args ...string) *life {
	t.Helper()
	c.nextLife()
	l := &life{t: t, c: c, s: serveData(t, dir, args...)}
	l.ending.Store(mayEnd)
	declareMixed(t, l.s, again)
	l.publish(c.streams[0], 1000, 50)
	l.publish(c.streams[1], 8, 2)
	return l
}

// TestSmallDisk fills disks of several sizes until publishers are blocked, and
// empties the queues: publishers go on, however small the disk is.
func TestSmallDisk(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	for i, mib := range diskSizes(t) {
		killed := i%2 == 1
		t.Run(fmt.Sprintf("%d MiB, killed %t", mib, killed), func(t *testing.T) {
			dir := diskOf(t, mib<<20)
			c := newChecker(fillingStreams(), mixedQueues)
			l := c.fill(t, dir, false, false)
			blocked := l.watchBlocked()
			eventually(t, "publishers are blocked", blocked.Load)
			l.ending.Store(true) // these publishers are not wanted back
			s := l.s
			if killed {
				l.s.cmd.Process.Kill()
				<-l.s.ended
			}
			l.over()
			n := c.confirmedCount()
			if killed {
				c.nextLife()
				s = serveData(t, dir)
			}
			l = &life{t: t, c: c, s: s}
			emptied(t, l)
			published(t, l.s)
			t.Logf("%d confirmed", n)
			l.ending.Store(true)
			l.over()
			if code := l.s.terminate(); code != 0 {
				t.Errorf("status %d", code)
			}
			sent, sure := c.judge()
			report(t, c, sent, sure)
		})
	}
}

// diskSizes are those of the disks that are filled, in MiB.
func diskSizes(t *testing.T) []int {
	sizes := []int{64, 256, 128, 512, 512, 128, 256, 64}
	return sizes[:min(effort.Of(t, 1, 1), len(sizes))]
}

// emptied consumes everything there is.
func emptied(t *testing.T, l *life) {
	t.Helper()
	l.consume("q.0", 0)
	l.consume("large", 0)
	conn, err := amqp.Dial(l.s.url("guest:guest", ""))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	eventually(t, "queues empty", func() bool { return messages(t, conn) == 0 && l.held.Load() == 0 })
	l.c.awaitConfirmed()
}

// published waits for a message to be confirmed: while publishers are blocked, it is
// not even read.
func published(t *testing.T, s *server) {
	t.Helper()
	conn, err := amqp.Dial(s.url("guest:guest", ""))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.CloseDeadline(time.Now().Add(patience))
	ch, err := conn.Channel()
	if err == nil {
		err = ch.Confirm(false)
	}
	if err != nil {
		t.Fatal(err)
	}
	c, err := ch.PublishWithDeferredConfirm("", "none", false, false, amqp.Publishing{Body: []byte("x")})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-c.Done():
	case <-time.After(patience):
		t.Fatal("publishers are blocked with every queue empty")
	}
}

// TestFullDiskStarts fills a disk as far as it goes, without a limit of free space,
// kills the broker there, several times also right after its start, and starts it
// again without giving it any room: everything can be consumed, and then there is
// space again.
func TestFullDiskStarts(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	for _, mib := range diskSizes(t) {
		t.Run(fmt.Sprintf("%d MiB", mib), func(t *testing.T) { fullDiskStarts(t, mib, fillingStreams()) })
	}
	t.Run("small messages", func(t *testing.T) {
		streams := fillingStreams()
		streams[0].bodyBytes = func(uint64) int { return bodyHeaderBytes }
		fullDiskStarts(t, 64, streams)
	})
}

func fullDiskStarts(t *testing.T, mib int, streams []*stream) {
	dir := diskOf(t, mib<<20)
	c := newChecker(streams, mixedQueues)
	for round := range 3 {
		l := c.fill(t, dir, round > 0, true, "--disk-free-limit", "0")
		eventually(t, "the disk is full", func() bool {
			select {
			case <-l.s.ended:
				return true
			default:
			}
			n := c.confirmedCount()
			<-time.After(300 * time.Millisecond)
			return c.confirmedCount() == n
		})
		if round == 0 {
			occupy(t, dir) // to the last byte
		}
		l.s.cmd.Process.Kill()
		<-l.s.ended
		l.over()
		for i := range 4 {
			killWhileStarting(t, dir, time.Duration(i)*40*time.Millisecond)
		}
	}
	c.nextLife()
	l := &life{t: t, c: c, s: serveData(t, dir, "--disk-free-limit", "0")}
	emptied(t, l)
	if err := os.Remove(dir + "/of-somebody-else"); err != nil {
		t.Error(err)
	}
	published(t, l.s)
	l.over()
	if code := l.s.terminate(); code != 0 {
		t.Errorf("status %d", code)
	}
	sent, sure := c.judge()
	report(t, c, sent, sure)
}
