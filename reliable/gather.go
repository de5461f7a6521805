package reliable

import (
	"context"
	"sync"
	"time"
)

// lastWait is how long a batch still waits for more items after life has ended. The items that have
// already arrived come within that time, and no others will.
const lastWait = 10 * time.Millisecond

// gatherer collects items that arrive on different goroutines into batches. Each item is in exactly one
// batch, and each call of add returns after the handler has returned for its batch.
type gatherer[T any] struct {
	// size is the largest number of items in a batch.
	size int
	// wait is how long the first item of a batch waits for others.
	wait time.Duration
	// life ends when no more items will arrive.
	life context.Context
	// handle handles a batch. It returns an error for all items, or errors for some of them by
	// position. It must return normally. ctx is that of the batch's first item.
	handle func(ctx context.Context, items []T) (single map[int]error, all error)

	mu   sync.Mutex
	open *gathered[T] // the batch that still accepts items, nil if there is none
}

type gathered[T any] struct {
	items  []T
	full   chan struct{} // closed when the batch accepts no more items
	done   chan struct{} // closed after single and all have been set
	single map[int]error
	all    error
}

// add puts an item into a batch and returns the handler's error for it. The caller that adds the
// first item waits for the others and calls the handler.
func (g *gatherer[T]) add(ctx context.Context, item T) error {
	g.mu.Lock()
	b := g.open
	first := b == nil
	if first {
		b = &gathered[T]{full: make(chan struct{}), done: make(chan struct{})}
		g.open = b
	}
	position := len(b.items)
	b.items = append(b.items, item)
	if len(b.items) == g.size {
		g.open = nil
		close(b.full)
	}
	g.mu.Unlock()
	if first {
		g.lead(ctx, b)
	}
	<-b.done
	if b.all != nil {
		return b.all
	}
	return b.single[position]
}

// lead waits until the batch is full or its time is up, and then calls the handler.
func (g *gatherer[T]) lead(ctx context.Context, b *gathered[T]) {
	g.await(ctx, b)
	g.mu.Lock()
	if g.open == b {
		g.open = nil
	}
	g.mu.Unlock()
	b.single, b.all = g.handle(ctx, b.items)
	close(b.done)
}

// await returns when the batch is full, its time is up, or ctx ends.
func (g *gatherer[T]) await(ctx context.Context, b *gathered[T]) {
	timer := time.NewTimer(g.wait)
	defer timer.Stop()
	select {
	case <-b.full:
		return
	case <-timer.C:
		return
	case <-ctx.Done():
		return
	case <-g.life.Done():
	}
	timer.Reset(min(lastWait, g.wait))
	select {
	case <-b.full:
	case <-timer.C:
	case <-ctx.Done():
	}
}
