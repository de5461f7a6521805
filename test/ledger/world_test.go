package ledger

import (
	"bytes"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

const (
	dataDir = "/data"
	vhost   = "ledger"
	// limitedNames are the names that the user "limited" has permissions for.
	limitedNames = "^u"
)

// world is a broker, its clients, and all that the test knows about them. One goroutine uses it.
type world struct {
	t *testing.T
	dice
	began   time.Time
	steps   int
	history []string
	faults  []string

	disk      *vfs.MemFS
	oldFormat bool
	broker    *broker.Broker
	handler   http.Handler
	client    *amqp.Connection // declares and consumes
	channel   *amqp.Channel    // declares
	publisher *publisher
	readers   []*reader

	exchanges map[string]*exchangeModel
	bindings  []binding
	policies  map[string]policyModel
	maxQueues int    // 0: no limit
	busy      string // the queue with the most arguments gets most of the work
	alarm     bool
	job       *job
	messages  []*message // by number
	pending   []*publish // without an answer so far

	now      *census
	unsynced []place // where messages have been, as long as a crash can bring them back there
	// queueExpired is when a queue was last found to have expired, or to have lost its last consumer and gone.
	queueExpired time.Time
}

type policyModel struct {
	pattern    string
	definition table
}

// oldDirectory returns the files of a data directory from before the newest format.
func oldDirectory(t *testing.T) map[string][]byte {
	paths, _ := filepath.Glob("../../internal/protocol/amqp091/channel/testdata/data-v4-format2/*")
	files := map[string][]byte{}
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		files[filepath.Base(path)] = content
	}
	if len(files) == 0 {
		t.Fatal("the data directory of format 2 is missing")
	}
	return files
}

func newWorld(t *testing.T, seed int, old map[string][]byte) *world {
	pass(40 * 365 * 24 * time.Hour) // a bubble begins in 2000, before the old directory was written
	w := &world{t: t, dice: newDice(seed), began: time.Now(), disk: vfs.NewMem(), policies: map[string]policyModel{}, now: &census{at: time.Now()},
		exchanges: map[string]*exchangeModel{"": {durable: true}}}
	if w.oldFormat = w.oneIn(5); w.oldFormat {
		w.note("the data directory has format 2")
		w.must(w.disk.MkdirAll(dataDir))
		for name, content := range old {
			f, err := w.disk.Create(filepath.Join(dataDir, name))
			w.must(err)
			_, err = f.WriteAt(content, 0)
			w.must(err)
			w.must(f.Close())
		}
		w.disk = w.disk.CrashClone(vfs.KeepAll, nil)
	}
	return w
}

// pass lets the bubble's time pass.
func pass(d time.Duration) { <-time.After(d) }

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatalf("step %d: %v", w.steps+1, err)
	}
}

func (w *world) start() {
	b, err := broker.Open(broker.OnFileSystem(broker.Config{
		Dir: dataDir, VHosts: []string{vhost}, Heartbeat: -1, ConsumerTimeout: -1,
		Users: []broker.User{{Name: "admin", Password: "admin"}, {Name: "limited", Password: "limited", VHosts: []string{vhost},
			Permissions: broker.Permissions{Configure: limitedNames, Write: limitedNames, Read: limitedNames}}},
	}, w.disk, 1<<20))
	w.must(err)
	w.broker, w.handler, w.alarm = b, b.ManagementHandler(), false
	w.client, w.channel, w.publisher, w.readers = w.dial("admin"), nil, nil, nil
}

// stop shuts the broker down, if one is running.
func (w *world) stop() {
	if w.broker == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := w.broker.Shutdown(ctx); err != nil {
		w.fault("shutdown", "%v", err)
	}
	w.broker = nil
	synctest.Wait()
}

func (w *world) dial(user string) *amqp.Connection {
	conn, err := amqp.DialConfig("amqp://"+user+":"+user+"@localhost/"+vhost+"?heartbeat=0", amqp.Config{Dial: w.broker.Dial})
	w.must(err)
	return conn
}

// declaring returns a channel for methods that the broker may refuse.
func (w *world) declaring() *amqp.Channel {
	if w.channel == nil || w.channel.IsClosed() {
		ch, err := w.client.Channel()
		w.must(err)
		w.channel = ch
	}
	return w.channel
}

// request asks the management API, and reads a successful answer into answer unless that is nil. It returns
// why the request was refused, or "".
func (w *world) request(method, path string, body, answer any) (refusal string) {
	var text []byte
	if body != nil {
		text, _ = json.Marshal(body) // tables of texts and numbers
	}
	r := httptest.NewRequest(method, "http://localhost/api/"+path, bytes.NewReader(text))
	r.RemoteAddr = "127.0.0.1:1"
	r.SetBasicAuth("admin", "admin")
	r.Header.Set("Content-Type", "application/json")
	got := httptest.NewRecorder()
	w.handler.ServeHTTP(got, r)
	if got.Code >= http.StatusBadRequest {
		return got.Result().Status + " " + got.Body.String()
	}
	if answer != nil {
		w.must(json.Unmarshal(got.Body.Bytes(), answer))
	}
	return ""
}

// api is request for what the broker has no reason to refuse.
func (w *world) api(method, path string, body, answer any) {
	w.t.Helper()
	if refusal := w.request(method, path, body, answer); refusal != "" {
		w.t.Fatalf("step %d: %s %s: %s", w.steps+1, method, path, refusal)
	}
}
