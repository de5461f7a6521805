package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// ownDisk mounts a file system of its own, which can be frozen.
func ownDisk(t *testing.T, megabytes int64) (dir string) {
	t.Helper()
	image, dir := filepath.Join(t.TempDir(), "disk"), t.TempDir()
	err := os.WriteFile(image, nil, 0o600)
	if err == nil {
		err = os.Truncate(image, megabytes<<20)
	}
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range [][]string{{"mkfs.ext4", "-q", "-F", image}, {"mount", "-o", "loop", image, dir}} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			t.Skipf("DISKS OF A CLUSTER THAT FILL UP OR HANG ARE NOT TESTED: %v: %v: %s (it takes root and loop devices)", command, err, out)
		}
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return dir
}

// leaveFree fills a disk until so many bytes are left, and returns the file that does it.
func leaveFree(t *testing.T, dir string, bytes int64) (name string) {
	t.Helper()
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		t.Fatal(err)
	}
	f, err := os.Create(filepath.Join(dir, "of-somebody-else"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := syscall.Fallocate(int(f.Fd()), 0, 0, int64(s.Bavail)*s.Bsize-bytes); err != nil {
		t.Fatal(err)
	}
	return f.Name()
}

// freeze lets everything hang that writes to a disk, until thaw is called.
func freeze(t *testing.T, dir string) (thaw func()) {
	t.Helper()
	if out, err := exec.Command("fsfreeze", "-f", dir).CombinedOutput(); err != nil {
		t.Fatalf("fsfreeze: %v: %s", err, out)
	}
	thaw = sync.OnceFunc(func() {
		if out, err := exec.Command("fsfreeze", "-u", dir).CombinedOutput(); err != nil {
			t.Errorf("fsfreeze: %v: %s", err, out)
		}
	})
	t.Cleanup(thaw) // before anybody waits for the processes
	return thaw
}

// TestClusterDisks: when the disk of any node is almost full, the cluster blocks those who publish, and nobody else. When
// the disk of the leader hangs, another node takes over.
func TestClusterDisks(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes seconds")
	}
	c := startTrio(t, still, func(string) string { return ownDisk(t, 600) })
	c.whole("a", "b", "c")
	follower := "c"
	if c.leader() == follower {
		follower = "a"
	}
	c.alarm(c.dirs[follower])

	l := &load{c: c, confirmed: map[uint64]bool{}}
	var running sync.WaitGroup
	for range 3 {
		running.Go(l.run)
	}
	defer running.Wait()
	defer l.stop.Store(true)
	more := func(what string) {
		t.Helper()
		before := l.count.Load()
		eventually(t, what, func() bool { return l.count.Load() > before+5*loadWindow })
	}
	more("confirms")
	thaw := freeze(t, c.dirs[c.leader()])
	more("confirms although a disk hangs")
	thaw()
	c.whole("a", "b", "c")
	l.stop.Store(true)
	running.Wait()
	c.check(l)
}

// alarm fills the disk of a node for a while.
func (c *trio) alarm(disk string) {
	t := c.t
	conn, err := amqp.Dial(c.up["a"].url("guest:guest", ""))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	notes := conn.NotifyBlocked(make(chan amqp.Blocking, 10))
	ch, err := conn.Channel()
	if err == nil {
		err = ch.Confirm(false)
	}
	if err != nil {
		t.Fatal(err)
	}
	file := leaveFree(t, disk, 20<<20)
	leisurely(t, "the leader knows of the alarm", func() bool {
		_, text, err := c.up["a"].ask("/metrics")
		return err == nil && strings.Contains(text, "rabbitmq_alarms_free_disk_space_watermark 1\n")
	})
	_, text, err := c.up["a"].ask("/metrics")
	if want := `warren_cluster_node_role{node="b",role=`; err != nil || !strings.Contains(text, want) {
		t.Errorf("the metrics lack %s: %v", want, err)
	}
	late, err := ch.PublishWithDeferredConfirm("", "before", false, false, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte("late")})
	if err != nil {
		t.Fatal(err)
	}
	if b := <-notes; !b.Active {
		t.Error("the publisher is not blocked")
	}
	if got := run(t, "get", "before", "--url", c.up["b"].url("guest:guest", "")); got.code != 0 || strings.TrimSpace(got.stdout) != "kept" {
		t.Errorf("a consumer gets %q, %s", got.stdout, got.stderr)
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	if b := <-notes; b.Active {
		t.Error("the publisher is blocked again")
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if ok, err := late.WaitContext(ctx); err != nil || !ok {
		t.Errorf("what waited is not confirmed: %v, %v", ok, err)
	}
}
