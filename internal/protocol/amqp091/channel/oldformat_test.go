package channel

import (
	"errors"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/core/wire"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/storage/seglog"
	"github.com/warrenmq/warren/internal/storage/vfs"
)

// A start says which features the format of the directory does not have.
func TestOldFormatIsNamedAtTheStart(t *testing.T) {
	for dir, want := range map[string]string{"data-v4": "who declared a queue", "data-v4-format2": "priorities in quorum queues", "data-v4-format3": ""} {
		fsys := vfs.NewMem()
		loadDir(t, fsys, "testdata/"+dir)
		e, said := openWarning(t, fsys)
		e.Abandon()
		if logged := said.take(); !strings.Contains(logged, want) || strings.Contains(logged, "warren upgrade-format") != (want != "") {
			t.Errorf("%s: %s", dir, logged)
		}
	}
}

// A policy that the format keeps from working is refused. After upgrade-format it is accepted.
func TestPolicyNeedsUpgradeFormat(t *testing.T) {
	for _, c := range []struct{ args, definition amqp.Table }{
		{nil, arguments("key", "order")},
		{nil, arguments("fair-by", "tenant")},
		{arguments("x-queue-type", "quorum"), arguments("key", "order")},
		{arguments("x-key", "order"), arguments("key-on-dead", "hold")},
	} {
		key := c.definition[0].Key
		on := func(queue string) catalog.Change {
			return put(catalog.Policy{Pattern: "^" + queue + "$", ApplyTo: "queues", Definition: c.definition}.Entry(catalog.Policies, "/", queue))
		}
		fsys := vfs.NewMem()
		loadDir(t, fsys, "testdata/data-v4-format2")
		e := openDurable(t, fsys)
		_, ch := open(t, e)
		declare(t, ch, &wire.QueueDeclare{Queue: "q", Durable: true, Arguments: c.args})
		declare(t, ch, &wire.QueueDeclare{Queue: "transient"})
		change(t, e, on("transient"))
		var invalid *catalog.InvalidError
		if err := e.ChangeCatalog(on("q")); !errors.As(err, &invalid) || !strings.Contains(err.Error(), "'"+key+"'") || !strings.Contains(err.Error(), "warren upgrade-format") {
			t.Errorf("%s: %v", key, err)
		}
		if _, kept := e.Catalog().Get(on("q").Key); kept {
			t.Errorf("%s: the refused policy is there", key)
		}
		// An import is not refused, because it may be part of a start.
		if err := e.Edit(func(x *engine.Edit) error { return x.Put(on("q").Entry) }); err != nil {
			t.Error(err)
		}
		e.Abandon()
		if _, _, err := seglog.Upgrade(fsys, "/data"); err != nil {
			t.Fatal(err)
		}
		e, said := openWarning(t, fsys)
		change(t, e, on("q"))
		e.Abandon()
		if logged := said.take(); logged != "" {
			t.Errorf("%s after the upgrade: %s", key, logged)
		}
	}
}

// Where nothing can be refused, the log names the queue: when it is declared, and at each start.
func TestWithheldSettingIsLogged(t *testing.T) {
	for key, definition := range map[string]amqp.Table{
		"key": arguments("key", "order"), "fair-by": arguments("fair-by", "tenant"), "key-on-dead": arguments("key-on-dead", "hold"),
	} {
		fsys := vfs.NewMem()
		loadDir(t, fsys, "testdata/data-v4-format2")
		e, said := openWarning(t, fsys)
		names := func(when string) {
			t.Helper()
			if logged := said.take(); strings.Count(logged, "warren upgrade-format'\" setting="+key+" queue=later ") != 1 {
				t.Errorf("%s, %s: %s", key, when, logged)
			}
		}
		setPolicy(t, e, catalog.Policies, "p", "^later$", definition)
		_, ch := open(t, e)
		r := &wire.QueueDeclare{Queue: "later", Durable: true}
		if key == "key-on-dead" {
			r.Arguments = arguments("x-key", "order")
		}
		declare(t, ch, r)
		names("the declaration")
		e.Abandon()
		e, said = openWarning(t, fsys)
		names("a start")
		e.Abandon()
	}
}
