package definitions_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// manyQueues is a file with n queues and n bindings.
func manyQueues(n int) string {
	var queues, bindings strings.Builder
	for i := range n {
		comma := ","
		if i == 0 {
			comma = ""
		}
		fmt.Fprintf(&queues, `%s{"name":"queue-%06d","vhost":"/","durable":true,"auto_delete":false,"arguments":{"x-queue-type":"classic","x-max-length":1000}}`, comma, i)
		fmt.Fprintf(&bindings, `%s{"source":"amq.topic","vhost":"/","destination":"queue-%06d","destination_type":"queue","routing_key":"key.%d.*","arguments":{}}`, comma, i, i)
	}
	return `{"queues":[` + queues.String() + `],"bindings":[` + bindings.String() + `]}`
}

// A large file goes onto a real disk as one group of the log, and a start finds it. How
// long that takes is in the log of the test.
func TestManyQueuesOnDisk(t *testing.T) {
	n := 10_000
	if testing.Short() {
		n = 1000
	}
	config := engine.Config{Configured: rootVHost, Disk: &engine.DiskConfig{FS: vfs.OS{}, Dir: t.TempDir()}}
	e, err := engine.New(config)
	if err != nil {
		t.Fatal(err)
	}
	raw := manyQueues(n)
	start := time.Now()
	report, err := load(e, raw, definitions.Options{Strict: true})
	t.Logf("%d queues and %d bindings in %v", n, n, time.Since(start))
	if err != nil || report.Totals[definitions.Made] != 2*n {
		t.Errorf("%d were made, want %d: %v", report.Totals[definitions.Made], 2*n, err)
	}
	e.Abandon()
	if e, err = engine.New(config); err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	_, queues, bindings := e.Defined("/")
	if len(queues) != n || len(bindings) != 2*n { // each has one with the default exchange, too
		t.Errorf("a start finds %d queues and %d bindings", len(queues), len(bindings))
	}
}
