package main

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/warrenmq/warren/internal/client/loadgen"
	"github.com/warrenmq/warren/internal/core/wire"
)

const (
	manyQueues      = 10_000
	manyConnections = 2_000
	// pollEvery is how often a page or a dashboard asks.
	pollEvery = 5 * time.Second
)

// management measures how long a page of the list of queues takes with many queues and
// connections, and which part of the broker's processor time goes into statistics.
func (r *run) management() error {
	p, err := r.start("management", "--management", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer p.kill()
	crowd, err := p.crowd()
	if err != nil {
		return err
	}
	defer func() {
		for _, c := range crowd {
			c.Close()
		}
	}()
	// The broker records metrics once somebody has used the API.
	before, err := p.cpuShare(2*pollEvery, nil)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("a page of 100 of %d queues, %d connections", manyQueues, manyConnections)
	quiet, err := p.pages(200, 0)
	if err != nil {
		return err
	}
	r.row(what+", idle", quiet.String(), "")

	after, err := p.cpuShare(2*pollEvery, nil)
	if err != nil {
		return err
	}
	end := make(chan struct{})
	load, err := p.load(end)
	if err != nil {
		return err
	}
	var loaded pageTimes
	busy, err := p.cpuShare(max(2*pollEvery, r.duration), func() (err error) {
		loaded, err = p.pages(100, pollEvery/50)
		return err
	})
	close(end)
	if err := load(); err != nil {
		return err
	}
	if err != nil {
		return err
	}
	r.row(what+", full load", loaded.String(), "p99 < 100 ms")
	r.row(fmt.Sprintf("an idle broker with %d queues and %d connections", manyQueues, manyConnections), fmt.Sprintf("%.1f %% of a processor", 100*before), "")
	recording, polls := max(0, after-before), quiet.cpu.Seconds()/pollEvery.Seconds()
	r.row("recording metrics and a page every 5 s, of the time at full load",
		fmt.Sprintf("%.1f %%", 100*(recording+polls)/busy), "< 3 %")
	return nil
}

// crowd declares the queues and opens the connections.
func (p *process) crowd() ([]*loadgen.Client, error) {
	clients := make([]*loadgen.Client, 0, manyConnections)
	for range manyConnections {
		c, err := p.dial(1)
		if err != nil {
			return clients, err
		}
		clients = append(clients, c)
	}
	c := clients[0]
	var frames []byte
	for i := range manyQueues {
		frames = wire.AppendMethodFrame(frames, 1, &wire.QueueDeclare{Queue: fmt.Sprintf("orders.%05d", i), Durable: true, NoWait: true})
	}
	if err := c.Write(frames); err != nil {
		return clients, err
	}
	return clients, c.Call(&wire.BasicQos{PrefetchCount: 1}, wire.IDBasicQosOk) // it is answered after all declarations
}

// load publishes and consumes as fast as possible until end. The function that it returns
// waits for both.
func (p *process) load(end <-chan struct{}) (wait func() error, err error) {
	f, err := newPublisher(p, 4, 1000, 100)
	if err != nil {
		return nil, err
	}
	k, err := newConsumer(p, 4, 1000, 100)
	if err != nil {
		return nil, err
	}
	var done sync.WaitGroup
	var failed error
	done.Go(func() {
		for failed == nil {
			select {
			case <-end:
				return
			default:
			}
			_, _, failed = f.until(0, 100*time.Millisecond)
		}
	})
	return func() error {
		done.Wait()
		f.c.Close()
		k.close()
		return failed
	}, nil
}

// cpuShare returns how many processors the broker uses on average during at least d. If
// work is not nil, it runs meanwhile.
func (p *process) cpuShare(d time.Duration, work func() error) (float64, error) {
	before, err := loadgen.ProcessCPU(p.cmd.Process.Pid)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	rest := time.NewTimer(d)
	defer rest.Stop()
	if work != nil {
		if err := work(); err != nil {
			return 0, err
		}
	}
	<-rest.C
	after, err := loadgen.ProcessCPU(p.cmd.Process.Pid)
	return (after - before).Seconds() / time.Since(began).Seconds(), err
}

// pageTimes are the times that requests took, and the broker's processor time for each.
type pageTimes struct {
	p50, p99 time.Duration
	cpu      time.Duration
}

func (t pageTimes) String() string {
	return fmt.Sprintf("p50 %.1f ms, p99 %.1f ms", 1e3*t.p50.Seconds(), 1e3*t.p99.Seconds())
}

// pages asks so many times for a page of the list of queues, with a pause between.
func (p *process) pages(times int, pause time.Duration) (t pageTimes, err error) {
	before, err := loadgen.ProcessCPU(p.cmd.Process.Pid)
	if err != nil {
		return t, err
	}
	var took []time.Duration
	for i := range times {
		req, err := http.NewRequest(http.MethodGet, fmt.Sprintf("%s/api/queues?page=%d&page_size=100", p.api, 1+i%(manyQueues/100)), nil)
		if err != nil {
			return t, err
		}
		req.SetBasicAuth("guest", "guest")
		began := time.Now()
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			return t, err
		}
		_, err = io.Copy(io.Discard, res.Body)
		res.Body.Close()
		if err != nil || res.StatusCode != http.StatusOK {
			return t, fmt.Errorf("%s: status %d, %v", req.URL, res.StatusCode, err)
		}
		took = append(took, time.Since(began))
		time.Sleep(pause)
	}
	after, err := loadgen.ProcessCPU(p.cmd.Process.Pid)
	slices.Sort(took)
	return pageTimes{took[len(took)/2], took[len(took)*99/100], (after - before) / time.Duration(times)}, err
}
