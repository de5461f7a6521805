package loadgen

import (
	"context"
	"fmt"
	"time"

	"github.com/warrenmq/warren/internal/platform/clock"
)

// usage records what the processes had used at the beginning of a measurement.
type usage struct {
	broker   *Broker
	own, cpu time.Duration
	rss      int64
}

func beginUsage(b *Broker) (u usage, err error) {
	u = usage{broker: b, own: OwnCPU()}
	if b.PID == 0 {
		return u, nil
	}
	if u.cpu, err = ProcessCPU(b.PID); err != nil {
		return u, err
	}
	u.rss, err = ResidentBytes(b.PID)
	return u, err
}

// end adds the difference to the report.
func (u *usage) end(rep *Report) error {
	rep.ClientCPU = (OwnCPU() - u.own).Seconds()
	if u.broker.PID != 0 {
		cpu, err := ProcessCPU(u.broker.PID)
		if err != nil {
			return err
		}
		rss, err := ResidentBytes(u.broker.PID)
		if err != nil {
			return err
		}
		rep.Broker = &Usage{CPUSeconds: (cpu - u.cpu).Seconds(), RSSBefore: u.rss, RSSAfter: rss, RSSMax: max(u.rss, rss), RSSSettled: rss}
	}
	rep.finish(false)
	return nil
}

// settle does the same as end, and measures the memory again after a while.
func (u *usage) settle(ctx context.Context, rep *Report, wait time.Duration) error {
	if err := u.end(rep); err != nil {
		return err
	}
	return settleMemory(ctx, u.broker, rep, wait)
}

// settleMemory waits, and then adds the broker's memory to the report.
func settleMemory(ctx context.Context, b *Broker, rep *Report, wait time.Duration) error {
	if rep.Broker == nil || wait <= 0 {
		return nil
	}
	if err := clock.Sleep(ctx, wait); err != nil {
		return err
	}
	rss, err := ResidentBytes(b.PID)
	if err != nil {
		return err
	}
	rep.Broker.RSSSettled = rss
	return nil
}

const (
	calmEvery = 200 * time.Millisecond
	calmShare = 20 // processor use that counts as calm, in percent of one processor
	calmMost  = 15 * time.Second
)

// Calm waits until the broker has finished the work that an earlier load has left, but
// not for ever. Without a PID it waits half a second.
func Calm(ctx context.Context, b *Broker) error {
	if b.PID == 0 {
		return clock.Sleep(ctx, 500*time.Millisecond)
	}
	before, err := ProcessCPU(b.PID)
	if err != nil {
		return fmt.Errorf("the broker is gone: %w", err)
	}
	for end := time.Now().Add(calmMost); time.Now().Before(end); {
		if err := clock.Sleep(ctx, calmEvery); err != nil {
			return err
		}
		now, err := ProcessCPU(b.PID)
		if err != nil {
			return fmt.Errorf("the broker is gone: %w", err)
		}
		if (now-before)*100 <= calmEvery*calmShare {
			return nil
		}
		before = now
	}
	return nil
}
