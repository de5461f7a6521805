// Package redisstore keeps the records of package dedup in Redis 5 or newer, or in a compatible
// server.
//
// Its limit: Redis replicates asynchronously, so a failover forgets the last writes. A server that
// does not sync its append-only file forgets them in a crash, too. A forgotten record lets a
// duplicate through, and a forgotten lease lets two consumers handle a message at the same time. No
// message is lost. If something must not happen twice, put it into a transaction (sqlstore).
//
// A server that evicts keys to save memory forgets records silently. Set maxmemory-policy to
// noeviction; [Store.CheckServer] checks that.
//
// Each method is one script on one key, so it is atomic, works on a cluster, and takes one round
// trip. The server's clock counts. All methods may be called from any goroutine.
//
// This package is a module of its own, so that only programs that use Redis depend on its client.
package redisstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/warrenmq/warren/reliable/dedup"
)

// Store implements dedup.Store.
type Store struct {
	client redis.UniversalClient
	prefix string
	now    func() time.Time // nil means the server's clock
}

var _ dedup.Store = (*Store)(nil)

// Options configures [New]. The zero value works.
type Options struct {
	Prefix string           // prefix of all keys; empty means "warren:dedup:"
	Now    func() time.Time // nil means the server's clock
}

// New returns the store behind a client. The caller closes the client.
func New(client redis.UniversalClient, o Options) *Store {
	if o.Prefix == "" {
		o.Prefix = "warren:dedup:"
	}
	return &Store{client: client, prefix: o.Prefix, now: o.Now}
}

// CheckServer returns an error if a server may evict records early, or cannot be asked. It asks all
// shards of a ring, and all nodes of a cluster, including the replicas, which may take over. Call it
// once when the program starts.
func (s *Store) CheckServer(ctx context.Context) error {
	sharded, ok := s.client.(interface {
		ForEachShard(context.Context, func(context.Context, *redis.Client) error) error
	})
	if !ok {
		return checkEviction(ctx, s.client)
	}
	var mu sync.Mutex // the shards are asked at the same time
	var errs []error
	asked := 0
	err := sharded.ForEachShard(ctx, func(ctx context.Context, shard *redis.Client) error {
		err := checkEviction(ctx, shard)
		mu.Lock()
		defer mu.Unlock()
		asked++
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", shard.Options().Addr, err))
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("redis: cannot list the shards: %w", err)
	}
	// A ring leaves out the shards that it takes for down, and uses them again when they are back.
	if ring, ok := s.client.(*redis.Ring); ok && asked < len(ring.Options().Addrs) {
		errs = append(errs, fmt.Errorf("only %d of the ring's %d shards are up and could be asked", asked, len(ring.Options().Addrs)))
	}
	return errors.Join(errs...)
}

func checkEviction(ctx context.Context, server redis.Cmdable) error {
	const setting = "maxmemory-policy"
	answer, err := server.ConfigGet(ctx, setting).Result()
	if err != nil {
		return fmt.Errorf("the server does not say what its %s is; make sure that it is noeviction: %w", setting, err)
	}
	if policy := answer[setting]; policy != "noeviction" {
		return fmt.Errorf("the server's %s is %q, so it may forget what was handled: set it to noeviction", setting, policy)
	}
	return nil
}

// Begin implements dedup.Store.
func (s *Store) Begin(ctx context.Context, key dedup.Key, attempt dedup.Attempt, life dedup.Lifetimes) (dedup.Claim, error) {
	if err := dedup.CheckBegin(key, attempt, life); err != nil {
		return dedup.Claim{}, err
	}
	c := dedup.Claim{Key: key, Attempt: attempt, Token: rand.Text(), Life: life}
	asked := s.local()
	answer, err := beginScript.Run(ctx, s.client, []string{s.key(key)}, s.micros(), c.Token,
		attempt.Generation, attempt.Number, life.Lease.Microseconds(), life.Keep.Microseconds()).Int64Slice()
	if err == nil && len(answer) != 2 {
		err = fmt.Errorf("the script answered %v", answer)
	}
	if err != nil {
		return dedup.Claim{}, fmt.Errorf("redis: %w", err)
	}
	c.Status, c.Left = dedup.Status(answer[0]), time.Duration(answer[1])*time.Microsecond
	if c.Status == dedup.Acquired {
		// The lease cannot have begun before the request.
		c.Left = life.Lease - s.local().Sub(asked)
	} else {
		c.Token = ""
	}
	return c, nil
}

// Renew implements dedup.Store.
func (s *Store) Renew(ctx context.Context, c dedup.Claim) error {
	return s.change(ctx, c, "renew", c.Attempt)
}

// Complete implements dedup.Store.
func (s *Store) Complete(ctx context.Context, c dedup.Claim) error {
	return s.change(ctx, c, "complete", c.Attempt)
}

// Release implements dedup.Store.
func (s *Store) Release(ctx context.Context, c dedup.Claim, next dedup.Attempt) error {
	if err := dedup.CheckRelease(c, next); err != nil {
		return err
	}
	return s.change(ctx, c, "release", next)
}

func (s *Store) change(ctx context.Context, c dedup.Claim, what string, next dedup.Attempt) error {
	if c.Token == "" {
		return dedup.ErrLost
	}
	held, err := changeScript.Run(ctx, s.client, []string{s.key(c.Key)}, s.micros(), c.Token,
		next.Generation, next.Number, c.Life.Lease.Microseconds(), c.Life.Keep.Microseconds(), what).Bool()
	// Redis returns a script's false as nil.
	if errors.Is(err, redis.Nil) || err == nil && !held {
		return dedup.ErrLost
	}
	if err != nil {
		return fmt.Errorf("redis: %w", err)
	}
	return nil
}

// key puts the length of the consumer's name first, so that different keys never have the same
// name.
func (s *Store) key(key dedup.Key) string {
	return s.prefix + strconv.Itoa(len(key.Consumer)) + ":" + key.Consumer + ":" + key.ID
}

// micros returns the scripts' first argument: the time, or an empty string for the server's.
func (s *Store) micros() any {
	if s.now == nil {
		return ""
	}
	return s.now().UnixMicro()
}

// local returns the time of this process, to measure how long something took.
func (s *Store) local() time.Time {
	if s.now == nil {
		return time.Now()
	}
	return s.now()
}
