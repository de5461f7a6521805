package reliable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/warrenmq/warren/reliable/dedup"
	"github.com/warrenmq/warren/reliable/internal/isolate"
)

// maxBatch is the largest Batch.Size.
const maxBatch = 10_000

// Batch says how many messages ConsumeBatch collects for each call of the handler.
type Batch struct {
	// Size is the largest number of messages in a batch, from 1 to 10000.
	Size int
	// Wait is how long the first message of a batch waits for others. 0 means 100 ms. A consumer
	// that stops does not wait any longer.
	Wait time.Duration
}

// ConsumeBatch is like Consume, for handlers that take several messages at once, for example to
// INSERT many rows. The error that handle returns decides about all of them. With a *BatchError it
// decides about each message separately: those that the error does not name are done. Retries and
// dead letters always concern single messages.
//
// Concurrency sets how many batches are handled at the same time; Size times Concurrency is at most
// 10000. The Timeout starts when the first message arrives, so it must be longer than Batch.Wait.
// PartitionBy, RetryPolicy.InProcess and InTx concern single messages, and are errors here.
func ConsumeBatch[T any](ctx context.Context, c *Client, from Queue, b Batch, handle func(ctx context.Context, messages []*Message[T]) error, options ...ConsumeOption) (*Consumer, error) {
	config, err := consumeConfigOf(options)
	if err != nil {
		return nil, err
	}
	b.Wait = cmp.Or(b.Wait, 100*time.Millisecond)
	switch {
	case handle == nil:
		return nil, errors.New("reliable: ConsumeBatch needs a handler, not nil")
	case b.Size < 1 || b.Size > maxBatch || b.Size*config.concurrency > maxConcurrency:
		return nil, fmt.Errorf("reliable: Batch.Size is %d with Concurrency %d: it has to be 1 to %d, and their product at most %d", b.Size, config.concurrency, maxBatch, maxConcurrency)
	case b.Wait < 0:
		return nil, fmt.Errorf("reliable: Batch.Wait is %v, it has to be positive", b.Wait)
	case config.timeout > 0 && config.timeout <= b.Wait:
		return nil, fmt.Errorf("reliable: the Timeout is %v and Batch.Wait %v: a batch that does not fill up would time out before it is handled", config.timeout, b.Wait)
	case config.partition != nil || config.retry.InProcess > 0 || config.once != nil && config.once.tx != nil:
		return nil, errors.New("reliable: PartitionBy, RetryPolicy.InProcess and InTx cannot be used with batches")
	}
	// Each message of a batch occupies a handler, which waits until the batch is done.
	handlers := b.Size * config.concurrency
	g := &gatherer[*Message[T]]{size: b.Size, wait: b.Wait, handle: batchHandler(handle)}
	options = append(options[:len(options):len(options)], Concurrency(handlers), func(c *consumeConfig) {
		c.prefetch = max(c.prefetch, min(2*handlers, maxPrefetch))
		c.begun = func(life context.Context) { g.life = life }
	})
	return consume(ctx, c, from, typed(c.config.Codec, g.add), options)
}

// batchHandler makes the handler of a whole batch. Methods of the error that handle returns are the
// user's code, too.
func batchHandler[T any](handle func(context.Context, []*Message[T]) error) func(context.Context, []*Message[T]) (map[int]error, error) {
	return func(ctx context.Context, messages []*Message[T]) (single map[int]error, all error) {
		if cause := context.Cause(ctx); errors.Is(cause, dedup.ErrLost) { // another consumer has taken over the first message only
			return nil, Snooze(delayUnit)
		} else if cause != nil { // the handler's context has already ended
			return nil, cause
		}
		exit := isolate.Call(func() {
			err := handle(ctx, messages)
			if b, ok := errors.AsType[*BatchError](err); ok {
				single = b.Errs
				return
			}
			all = err
		})
		if exit != nil {
			return nil, &PanicError{Value: exit.Value, Stack: exit.Stack}
		}
		return single, all
	}
}
