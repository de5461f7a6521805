package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// repair is somebody who repairs dead letters through an HTTP API.
type repair struct {
	*testing.T
	api   string // the API's URL with "/api/"
	amqp  string // URL of the virtual host
	vhost string // as in the API's paths
	http  http.Client
}

var managementLine = regexp.MustCompile(`management API on http://([^\s,]+)`)

// ask sends a request and reads the answer into out, unless that is nil.
func (r *repair) ask(method, path, body string, out any) {
	r.Helper()
	req, err := http.NewRequest(method, r.api+strings.ReplaceAll(path, "VHOST", r.vhost), strings.NewReader(body))
	if err != nil {
		r.Fatal(err)
	}
	req.SetBasicAuth("guest", "guest")
	req.Close = true
	res, err := r.http.Do(req)
	if err != nil {
		r.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode >= 300 {
		r.Fatalf("%s %s: %d %s %v", method, path, res.StatusCode, text, err)
	}
	if out != nil {
		if err := json.Unmarshal(text, out); err != nil {
			r.Fatalf("%s %s: %s: %v", method, path, text, err)
		}
	}
}

// until asks for an object until ok, and gives up after patience.
func until[T any](r *repair, path string, ok func(*T) bool) (got T) {
	r.Helper()
	for end := time.Now().Add(patience); time.Now().Before(end); {
		got = *new(T)
		if r.ask("GET", path, "", &got); ok(&got) {
			return got
		}
		<-time.After(20 * time.Millisecond) // the broker is busy with the job
	}
	r.Fatalf("%s stays %+v", path, got)
	return got
}

type redrive struct {
	ID            string
	State         string
	Matched, Done int
	Ended         *int64
	Problems      []string
}

func (r *repair) start(order string) (id string) {
	r.Helper()
	var job redrive
	r.ask("POST", "queues/VHOST/dead/jobs", order, &job)
	return job.ID
}

func (r *repair) finish(id string) redrive {
	r.Helper()
	return until(r, "jobs/"+id, func(j *redrive) bool { return j.Ended != nil })
}

type deadLetters struct {
	Groups []struct {
		Reason   string
		Messages int
	}
}

func (d *deadLetters) total() (n int) {
	for _, g := range d.Groups {
		n += g.Messages
	}
	return n
}

// origins are queues whose messages die for different reasons. The second one is a quorum queue.
func origins() []string { return []string{"rejected", "refused", "late", "full"} }

// die makes n dead letters of each kind, whose ids are KIND-NUMBER.
func (r *repair) die(ch *amqp.Channel, n int) {
	r.Helper()
	r.ask("PUT", "policies/VHOST/full", `{"pattern":"^full$","definition":{"max-length":0},"apply-to":"queues"}`, nil)
	var confirms []*amqp.DeferredConfirmation
	for i := range n {
		for _, queue := range origins() {
			p := amqp.Publishing{MessageId: fmt.Sprintf("%s-%d", queue, i), DeliveryMode: amqp.Persistent, Body: []byte("broken")}
			if queue == "late" {
				p.Expiration = "1"
			}
			c, err := ch.PublishWithDeferredConfirm("", queue, false, false, p)
			if err != nil {
				r.Fatal(err)
			}
			confirms = append(confirms, c)
		}
	}
	for _, c := range confirms {
		if !c.Wait() {
			r.Fatal("a publish is refused")
		}
	}
	for _, queue := range []string{"rejected", "refused"} {
		for {
			d, ok, err := ch.Get(queue, false)
			if err != nil {
				r.Fatal(err)
			}
			if !ok {
				break
			}
			if err := d.Reject(false); err != nil {
				r.Fatal(err)
			}
		}
	}
	r.ask("DELETE", "policies/VHOST/full", "", nil)
}

// TestDeadLetterDesk repairs dead letters while new ones come, cancels a job, kills the broker during another one, and
// resumes that one.
// No message is lost, and at most the batch that the killed job was working on is there twice.
//
//	WARREN_E2E_DEAD_LETTERS=10000 go test -run TestDeadLetterDesk -v ./test/e2e
func TestDeadLetterDesk(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("internal/mgmt/desk does the same in one process")
	}
	all := int(fromEnv(t, "WARREN_E2E_DEAD_LETTERS", 800))
	dir := t.TempDir()
	var s *server
	open := func() *repair {
		s = serveData(t, dir, "--management", "127.0.0.1:0")
		return &repair{T: t, api: "http://" + managementLine.FindStringSubmatch(s.line)[1] + "/api/", amqp: s.url("guest:guest", ""), vhost: "%2F"}
	}
	repairAll(open, all, func(*amqp.Connection) {
		s.cmd.Process.Kill()
		<-s.ended
	})
	s.terminate()
}

// repairAll does what TestDeadLetterDesk describes. kill ends the program that runs the jobs, and the connection. open
// starts it again.
func repairAll(open func() *repair, all int, kill func(*amqp.Connection)) {
	r := open()
	r.Helper()
	conn, ch := r.channel()
	r.declare(ch)
	r.die(ch, all/4)
	groups := until(r, "queues/VHOST/dead/dead-letters", func(d *deadLetters) bool { return d.total() == all })
	if len(groups.Groups) != 4 {
		r.Errorf("groups: %+v", groups)
	}

	if j := r.finish(r.start(`{"action":"redrive","filter":{"message_id":"rejected-0"},"edit":{"payload":"repaired"}}`)); j.Done != 1 {
		r.Errorf("the edited message: %+v", j)
	}
	coming := r.keepDying(ch)
	// A job would take 20 s, so that it does not end by itself before a busy machine has stopped it.
	slowly := fmt.Sprintf(`{"action":"redrive","rate":%d}`, all/20)
	first := r.start(slowly)
	until(r, "jobs/"+first, func(j *redrive) bool { return j.Done >= all/20 })
	r.ask("DELETE", "jobs/"+first, "", nil)
	cancelled := r.finish(first)
	if cancelled.State != "cancelled" || cancelled.Done >= cancelled.Matched {
		r.Errorf("the cancelled job: %+v", cancelled)
	}
	second := r.start(slowly)
	until(r, "jobs/"+second, func(j *redrive) bool { return j.Done >= all/20 })
	kill(conn)
	news := <-coming
	conn.Close() // it may be broken

	r = open()
	var interrupted redrive
	r.ask("GET", "jobs/"+second, "", &interrupted)
	if interrupted.State != "interrupted" || interrupted.Matched == 0 {
		r.Errorf("after the kill, the job is %+v", interrupted)
	}
	if j := r.finish(r.start(fmt.Sprintf(`{"action":"resume","job":%q,"rate":0}`, second))); j.State != "done" {
		r.Errorf("the resumed job: %+v", j)
	}
	until(r, "queues/VHOST/dead/dead-letters", func(d *deadLetters) bool {
		if d.total() > 0 {
			r.finish(r.start(`{"action":"redrive"}`))
		}
		return d.total() == 0
	})
	r.judge(all/4, news)
}

// declare makes the queues of origins, and the queue dead for their dead letters.
func (r *repair) declare(ch *amqp.Channel) {
	r.Helper()
	for _, queue := range append(origins(), "dead") {
		args := amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}
		switch queue {
		case "dead":
			args = nil
		case "refused":
			args["x-queue-type"] = "quorum"
		}
		if _, err := ch.QueueDeclare(queue, true, false, false, false, args); err != nil {
			r.Fatal(err)
		}
	}
}

func (r *repair) channel() (*amqp.Connection, *amqp.Channel) {
	r.Helper()
	conn, err := amqp.Dial(r.amqp)
	if err != nil {
		r.Fatal(err)
	}
	ch, err := conn.Channel()
	if err == nil {
		err = ch.Confirm(false)
	}
	if err != nil {
		r.Fatal(err)
	}
	return conn, ch
}

// keepDying publishes messages that expire at once, until the broker is gone, and returns how many were confirmed.
func (r *repair) keepDying(ch *amqp.Channel) <-chan int {
	confirmed := make(chan int, 1)
	gone := ch.NotifyClose(make(chan *amqp.Error, 1))
	go func() {
		for n := 0; ; n++ {
			<-time.After(2 * time.Millisecond) // each has to be redriven and read back
			c, err := ch.PublishWithDeferredConfirm("", "late", false, false,
				amqp.Publishing{MessageId: fmt.Sprintf("new-%d", n), DeliveryMode: amqp.Persistent, Expiration: "1"})
			if err == nil {
				select {
				case <-c.Done():
				case <-gone:
				}
			}
			if err != nil || !c.Acked() {
				confirmed <- n
				return
			}
		}
	}()
	return confirmed
}

// judge empties the queues and compares with what has to be there. It looks again while something is missing, because
// messages may be on their way between two queues.
func (r *repair) judge(ofEach, news int) {
	r.Helper()
	conn, ch := r.channel()
	defer conn.Close()
	missing := map[string]bool{}
	for _, kind := range origins() {
		for i := range ofEach {
			missing[fmt.Sprintf("%s-%d", kind, i)] = true
		}
	}
	for i := range news {
		missing[fmt.Sprintf("new-%d", i)] = true
	}
	twice, tick := 0, time.NewTicker(100*time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(patience); ; <-tick.C {
		for _, queue := range append(origins(), "dead") {
			for {
				d, ok, err := ch.Get(queue, true)
				if err != nil {
					r.Fatal(err)
				}
				if !ok {
					break
				}
				if !missing[d.MessageId] && !strings.HasPrefix(d.MessageId, "new-") {
					twice++
				}
				delete(missing, d.MessageId)
				if d.MessageId == "rejected-0" && string(d.Body) != "repaired" {
					r.Errorf("the edited message is %q", d.Body)
				}
			}
		}
		if len(missing) == 0 || time.Now().After(end) {
			break
		}
	}
	r.Logf("%d dead letters, %d new ones meanwhile: %d lost, %d twice", 4*ofEach, news, len(missing), twice)
	if len(missing) > 0 || twice > 100 { // a job has at most a batch of 100 in both queues
		r.Errorf("%d messages are lost, and %d are there twice", len(missing), twice)
	}
}
