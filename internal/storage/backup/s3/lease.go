package s3

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mrand "math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// A writer first stores its lock and then lists the others. So of two that begin together, at least
// one sees the other and steps back. The age of a lock is measured by the store's clock alone, against
// the lock that was just written.
const (
	locksDir = "locks"
	// lockText fills a lock. An empty one has been released by a writer that may not delete objects.
	lockText = "a backup is being written\n"
	// A writer renews its lock every renewEvery, and begins no write once it has failed to for
	// holdsFor. A deletion takes at most removeWithin. So it is over before others take the lock for
	// abandoned.
	renewEvery     = 30 * time.Second
	holdsFor       = 3 * time.Minute
	removeWithin   = time.Minute
	abandonedAfter = 5 * time.Minute
	// Two writers that have both stepped back try again after a random part of lockPause.
	lockTries = 4
	lockPause = 300 * time.Millisecond
)

// ErrLockLost says that the store could not be reached for so long that another writer may have begun.
var ErrLockLost = errors.New("the lock could not be renewed in time, so another backup may be running: run the backup again")

// lease is a lock that this process holds.
type lease struct {
	v      *vault
	name   string
	ctx    context.Context // ends with the lease
	cancel context.CancelFunc

	writing sync.Mutex // held while the lock is renewed or released, and guards stop
	stop    func() bool

	mu      sync.Mutex
	renewed time.Time // when the last successful write of the lock began
}

// Lock implements backup.Vault.
func (v *vault) Lock(ctx context.Context) error {
	if v.lease != nil {
		return v.mayWrite()
	}
	for try := 1; ; try++ {
		err := v.tryLock(ctx)
		if !errors.Is(err, vfs.ErrLocked) || try == lockTries {
			return err
		}
		if clock.Sleep(ctx, mrand.N(lockPause)) != nil {
			return ctx.Err()
		}
	}
}

func (v *vault) tryLock(ctx context.Context) error {
	l := &lease{v: v, name: locksDir + "/" + rand.Text(), renewed: v.clock.Now()}
	if err := l.write(ctx, lockText); err != nil {
		return err
	}
	if err := l.alone(ctx); err != nil {
		return errors.Join(err, l.remove())
	}
	l.ctx, l.cancel = context.WithCancel(context.WithoutCancel(ctx))
	l.writing.Lock()
	defer l.writing.Unlock()
	l.stop, v.lease = v.clock.AfterFunc(renewEvery, l.renew), l
	return nil
}

func (l *lease) write(ctx context.Context, text string) error {
	return l.v.put(ctx, l.name, strings.NewReader(text), int64(len(text)))
}

// alone returns vfs.ErrLocked if another writer has a lock. It removes those that are abandoned.
func (l *lease) alone(ctx context.Context) error {
	locks, err := l.v.objects(ctx, locksDir)
	if err != nil {
		return err
	}
	own := strings.TrimPrefix(l.name, locksDir+"/")
	if locks[own].LastModified == nil {
		return fmt.Errorf("%s does not list the lock that was just written, so two backups could break each other there", l.v)
	}
	for name, o := range locks {
		if name == own {
			continue
		}
		if aws.ToInt64(o.Size) > 0 && locks[own].LastModified.Sub(aws.ToTime(o.LastModified)) < abandonedAfter {
			return fmt.Errorf("%s: %w", l.v, vfs.ErrLocked)
		}
		_ = l.v.remove(ctx, locksDir+"/"+name) // it is in nobody's way
	}
	return nil
}

func (l *lease) renew() {
	l.writing.Lock()
	defer l.writing.Unlock()
	if l.ctx.Err() != nil || !l.holds() {
		return
	}
	began := l.v.clock.Now()
	if l.write(l.ctx, lockText) == nil && l.holds() { // a lock that has lapsed stays lost
		l.mu.Lock()
		l.renewed = began
		l.mu.Unlock()
	}
	l.stop = l.v.clock.AfterFunc(renewEvery, l.renew)
}

// holds reports whether no other writer can have taken over. It also asks the wall clock, because the
// monotonic one stands still while the machine is suspended.
func (l *lease) holds() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.v.clock.Now()
	return max(now.Sub(l.renewed), now.Round(0).Sub(l.renewed.Round(0))) < holdsFor
}

// mayWrite returns an error unless the vault has the lock.
func (v *vault) mayWrite() error {
	switch {
	case v.lease == nil:
		return fmt.Errorf("%s is not locked for writing", v)
	case !v.lease.holds():
		return fmt.Errorf("%s: %w", v, ErrLockLost)
	}
	return nil
}

// Close implements backup.Vault.
func (v *vault) Close() error {
	l := v.lease
	if l == nil {
		return nil
	}
	v.lease = nil
	l.cancel()
	l.writing.Lock()
	defer l.writing.Unlock()
	l.stop()
	return l.remove()
}

// remove releases the lock, also after the work was cancelled.
func (l *lease) remove() error {
	ctx, cancel := context.WithTimeout(context.Background(), removeWithin)
	defer cancel()
	if l.v.remove(ctx, l.name) == nil {
		return nil
	}
	return l.write(ctx, "")
}
