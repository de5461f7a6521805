package desk_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// restarting is a rig whose broker can be stopped and started again. Its API is that of the current broker.
type restarting struct {
	rig
	disk   *vfs.Fault
	log    *logged
	broker *broker.Broker
}

func newRestarting(t *testing.T) *restarting {
	r := &restarting{rig: rig{t: t}, disk: vfs.NewFault(vfs.NewMem()), log: &logged{}}
	r.start()
	t.Cleanup(r.stop)
	return r
}

func (r *restarting) start() {
	r.t.Helper()
	var err error
	r.broker, err = broker.Open(broker.OnFileSystem(broker.Config{Dir: "/data", Logger: slog.New(slog.NewTextHandler(r.log, nil))}, r.disk, 1<<20))
	if err != nil {
		r.t.Fatal(err)
	}
	r.api = r.broker.ManagementHandler()
}

func (r *restarting) stop() {
	r.t.Helper()
	if err := r.broker.Shutdown(context.Background()); err != nil {
		r.t.Error(err)
	}
}

// fill declares the queues q and to, and publishes messages to q that survive a restart.
func (r *restarting) fill(n int) {
	r.t.Helper()
	r.declare("q", "")
	r.declare("to", "")
	for i := range n {
		r.ask("guest", "POST", "exchanges/%2F/amq.default/publish",
			fmt.Sprintf(`{"routing_key":"q","payload":"%d","payload_encoding":"string","properties":{"delivery_mode":2,"timestamp":1}}`, i), 200)
	}
}

// begin starts a job and waits until it has handled some messages.
func (r *restarting) begin(order string, done float64) (id string) {
	r.t.Helper()
	id = r.ask("guest", "POST", "queues/%2F/q/jobs", order, 201).(object)["id"].(string)
	for deadline := time.Now().Add(5 * time.Minute); r.get("jobs/" + id)["done"].(float64) < done; {
		if time.Now().After(deadline) {
			r.t.Fatalf("the job does nothing: %v", r.get("jobs/"+id))
		}
	}
	return id
}

// TestRestart: a restart interrupts a job. It says how far it was, and another job does the rest.
func TestRestart(t *testing.T) {
	r := newRestarting(t)
	const all = 60
	r.fill(all)
	id := r.begin(`{"action":"move","filter":{"until":"2100-01-01T00:00:00Z"},"target":{"queue":"to"},"rate":1}`, 1)
	r.stop()
	r.start()
	j := r.get("jobs/" + id)
	r.want("after the restart", []any{j["state"], j["resumable"], j["matched"], j["target"], j["filter"], j["user"]},
		fmt.Sprintf("[interrupted true %d map[exchange: routing_key:to] map[until:2100-01-01T00:00:00Z] guest]", all))
	left := all - len(r.payloads("to"))
	r.want("done", j["done"], fmt.Sprint(all-left))
	resume := fmt.Sprintf(`{"action":"resume","job":%q,"rate":0`, id)
	r.want("counted", r.job("q", resume+`,"dry_run":true}`)["matched"], fmt.Sprint(left))
	r.ask("guest", "POST", "queues/%2F/q/jobs", resume+`,"target":{"queue":"other"}}`, 400)
	rest := r.job("q", resume+`}`)
	r.want("the rest", []any{rest["action"], rest["state"], rest["done"], len(r.payloads("to"))}, fmt.Sprintf("[move done %d %d]", left, all))
	r.ask("guest", "POST", "queues/%2F/q/jobs", resume+`}`, 400)
	r.want("resumable", []any{r.get("jobs/" + id)["resumable"], rest["resumable"]}, "[false false]")
}

// TestResumeCopy: a copy leaves the messages where they are, so it has to remember where it stopped.
func TestResumeCopy(t *testing.T) {
	r := newRestarting(t)
	r.fill(60)
	id := r.begin(`{"action":"copy","target":{"queue":"to"},"rate":1}`, 1)
	r.ask("guest", "DELETE", "jobs/"+id, "", 204)
	r.want("cancelled", r.end(id)["state"], "cancelled")
	r.stop()
	r.start()
	r.job("q", fmt.Sprintf(`{"action":"resume","job":%q,"rate":0}`, id))
	r.want("copies", r.payloads("to"), fmt.Sprint(r.payloads("q")))
}

// TestUndoAfterRestart: what a job has redriven can be taken back after a restart.
func TestUndoAfterRestart(t *testing.T) {
	r := newRestarting(t)
	r.declare("work", `"x-dead-letter-exchange":"","x-dead-letter-routing-key":"dead","x-max-length":1`)
	r.declare("dead", "")
	for i := range 2 {
		r.ask("guest", "POST", "exchanges/%2F/amq.default/publish",
			fmt.Sprintf(`{"routing_key":"work","payload":"%d","payload_encoding":"string","properties":{"delivery_mode":2}}`, i), 200)
	}
	r.ask("guest", "DELETE", "queues/%2F/work/contents", "", 204)
	j := r.job("dead", `{"action":"redrive"}`)
	r.stop()
	r.start()
	r.want("redriven to", r.get("jobs/" + j["id"].(string))["redriven_to"], "[map[messages:1 queue:work]]")
	undone := r.job("work", fmt.Sprintf(`{"action":"undo","job":%q}`, j["id"]))
	r.want("undone", []any{undone["done"], r.payloads("dead")}, "[1 [0]]")
}

// logged is what a broker has logged.
type logged struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logged) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logged) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

// TestDamagedJobs: a broker starts without its list of jobs, and says so.
func TestDamagedJobs(t *testing.T) {
	r := newRestarting(t)
	r.fill(1)
	r.job("q", `{"action":"copy","target":{"queue":"to"}}`)
	r.stop()
	if err := vfs.Overwrite(r.disk, "/data/JOBS", 40, []byte("x")); err != nil {
		t.Fatal(err)
	}
	r.start()
	r.want("jobs", r.ask("guest", "GET", "jobs", "", 200), "[]")
	r.want("warnings", r.log.count("the list of earlier jobs cannot be read"), "1")
	r.job("q", `{"action":"copy","target":{"queue":"to"}}`)
	r.stop()
	r.start()
	r.want("jobs after another restart", len(r.ask("guest", "GET", "jobs", "", 200).([]any)), "1")
}

// TestJobsOnFullDisk: a job does its work although its progress cannot be saved.
func TestJobsOnFullDisk(t *testing.T) {
	r := newRestarting(t)
	r.disk.Add(vfs.Rule{Name: "JOBS*", Err: syscall.ENOSPC})
	r.fill(3)
	for range 2 {
		r.want("state", r.job("q", `{"action":"copy","target":{"queue":"to"}}`)["state"], "done")
	}
	r.want("copies", len(r.payloads("to")), "6")
	r.want("warnings", r.log.count("the progress of jobs cannot be saved"), "1")
}
