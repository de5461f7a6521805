package redisstore_test

import (
	"context"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/warrenmq/warren/reliable/dedup/redisstore"
)

// shards are servers of the test's own, by their addresses. They listen on sockets in the file system.
type shards map[string]string

func startShards(t *testing.T, addresses ...string) shards {
	connect(t) // where there is a server to test with, its program is installed, too
	s, dir := shards{}, t.TempDir()
	for _, address := range addresses {
		s[address] = filepath.Join(dir, address[:1])
		server := exec.Command("redis-server", "--port", "0", "--unixsocket", s[address], "--dir", dir, "--save", "")
		if err := server.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = server.Process.Kill(); _ = server.Wait() })
		until(t, address+" listens", func() bool {
			conn, err := s.dial(t.Context(), "", address)
			return err == nil && conn.Close() == nil
		})
	}
	return s
}

func (s shards) dial(ctx context.Context, _, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "unix", s[address])
}

func (s shards) setPolicy(t *testing.T, address, policy string) {
	client := redis.NewClient(&redis.Options{Network: "unix", Addr: s[address]})
	defer client.Close()
	if err := client.ConfigSet(t.Context(), "maxmemory-policy", policy).Err(); err != nil {
		t.Fatal(err)
	}
}

func until(t *testing.T, what string, is func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !is(); <-time.After(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited in vain until %s", what)
		}
	}
}

func TestCheckServerAsksEveryShard(t *testing.T) {
	s := startShards(t, "a:1", "b:1", "c:1")
	for kind, client := range map[string]redis.UniversalClient{
		"ring": redis.NewRing(&redis.RingOptions{Dialer: s.dial, Addrs: map[string]string{"a": "a:1", "b": "b:1", "c": "c:1"}}),
		"cluster with a replica": redis.NewClusterClient(&redis.ClusterOptions{Dialer: s.dial,
			ClusterSlots: func(context.Context) ([]redis.ClusterSlot, error) {
				return []redis.ClusterSlot{
					{Start: 0, End: 8191, Nodes: []redis.ClusterNode{{Addr: "a:1"}}},
					{Start: 8192, End: 16383, Nodes: []redis.ClusterNode{{Addr: "b:1"}, {Addr: "c:1"}}},
				}, nil
			}}),
	} {
		defer client.Close()
		store := redisstore.New(client, redisstore.Options{})
		if err := store.CheckServer(t.Context()); err != nil {
			t.Errorf("%s in which nobody evicts: %v", kind, err)
		}
		for address := range s {
			s.setPolicy(t, address, "allkeys-lru")
			if err := store.CheckServer(t.Context()); err == nil || !strings.HasPrefix(err.Error(), address+`: the server's maxmemory-policy is "allkeys-lru"`) {
				t.Errorf("%s in which %s evicts: %v", kind, address, err)
			}
			s.setPolicy(t, address, "noeviction")
		}
	}
}

func TestCheckServerMissesAShardThatIsDown(t *testing.T) {
	s := startShards(t, "a:1")
	s["b:1"] = s["a:1"] + ".gone"
	ring := redis.NewRing(&redis.RingOptions{Dialer: s.dial, Addrs: map[string]string{"a": "a:1", "b": "b:1"},
		HeartbeatFrequency: time.Millisecond,
		HeartbeatFn:        func(_ context.Context, c *redis.Client) bool { return c.Options().Addr == "a:1" }})
	defer ring.Close()
	until(t, "the ring takes b for down", func() bool { return ring.Len() == 1 })
	if err := redisstore.New(ring, redisstore.Options{}).CheckServer(t.Context()); err == nil || !strings.Contains(err.Error(), "only 1 of the ring's 2 shards") {
		t.Errorf("got %v", err)
	}
}
