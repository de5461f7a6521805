package definitions_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
)

// Files that were written by hand after what older versions and LavinMQ write; those in
// testdata with a version in their names are real ones.
func TestOtherVersions(t *testing.T) {
	for _, x := range []struct {
		name string
		want map[definitions.Outcome]int
		look func(t *testing.T, e *engine.Engine)
	}{
		{"by-hand-3.5", map[definitions.Outcome]int{definitions.Made: 6}, func(t *testing.T, e *engine.Engine) {
			if u, _ := e.Catalog().User("old"); u.Hashing != catalog.MD5 || fmt.Sprint(u.Tags) != "[administrator monitoring]" {
				t.Errorf("user old is %+v", u)
			}
		}},
		{"by-hand-3.8", map[definitions.Outcome]int{definitions.Made: 7, definitions.Kept: 1, definitions.Ignored: 3}, func(t *testing.T, e *engine.Engine) {
			if n, ok := e.Catalog().Limit(catalog.VHostLimits, "shop", "max-connections"); n != 5 || !ok {
				t.Errorf("the limit of shop is %d, %v", n, ok)
			}
			if u, _ := e.Catalog().User("typo"); len(u.PasswordHash) != 0 {
				t.Errorf("user typo is %+v", u)
			}
		}},
		{"by-hand-lavinmq", map[definitions.Outcome]int{definitions.Made: 7}, func(t *testing.T, e *engine.Engine) {
			if q := e.Queue("/", "plain"); q == nil || q.Status().Def.Durable {
				t.Error("the queue plain is missing or durable")
			}
		}},
	} {
		t.Run(x.name, func(t *testing.T) {
			e := newEngine(t)
			report, err := load(e, read(t, x.name+".json"), definitions.Options{})
			if err != nil {
				t.Fatal(err)
			}
			for _, o := range []definitions.Outcome{definitions.Made, definitions.Kept, definitions.Ignored} {
				if n := report.Totals[o]; n != x.want[o] {
					t.Errorf("%d were %s, want %d: %v", n, o, x.want[o], report.Objects)
				}
			}
			x.look(t, e)
		})
	}
}

// A file of one virtual host goes into any, and nowhere without one.
func TestOneVHost(t *testing.T) {
	for _, name := range []string{"3.10-vhost", "4.3-vhost"} {
		e := newEngine(t)
		if _, err := load(e, read(t, name+".json"), definitions.Options{}); !errors.Is(err, definitions.ErrOneVHost) {
			t.Errorf("%s into no virtual host: %v", name, err)
		}
		if report, err := load(e, read(t, name+".json"), definitions.Options{VHost: "/"}); err != nil || e.Queue("/", "orders.quorum") == nil {
			t.Errorf("%s into /: %v, %v", name, report, err)
		}
	}
}

// RabbitMQ can have a virtual host without a name, which must not stop the import of the others.
func TestNamelessVHost(t *testing.T) {
	const file = `{"users":[{"name":"u","password":"p","tags":[]}],"vhosts":[{"name":""},{"name":"/"}],
		"permissions":[{"user":"u","vhost":"","configure":"","write":"","read":""},{"user":"u","vhost":"/","configure":"","write":"","read":""}],
		"queues":[{"name":"q","vhost":""},{"name":"q","vhost":"/"}]}`
	e := newEngine(t)
	if _, err := load(e, file, definitions.Options{Strict: true}); err == nil {
		t.Error("a strict import ignores a virtual host")
	}
	report, err := load(e, file, definitions.Options{})
	if err != nil || report.Totals[definitions.Ignored] != 3 || len(report.Remarks) != 1 || e.Queue("/", "q") == nil {
		t.Errorf("%+v, %v", report, err)
	}
}

// What is there stays, and the report says how it differs; a strict import refuses then.
func TestDifferent(t *testing.T) {
	e := newEngine(t)
	const first = `{"queues":[{"name":"q","vhost":"/","arguments":{"x-max-length":1}}],"exchanges":[{"name":"x","vhost":"/","type":"fanout"}],
		"users":[{"name":"u","password":"p","tags":[]}]}`
	second := strings.NewReplacer(`length":1`, `length":2`, "fanout", "topic", `:[]}`, `:["management"]}`).Replace(first)
	if _, err := load(e, first, definitions.Options{Strict: true}); err != nil {
		t.Fatal(err)
	}
	if _, err := load(e, first, definitions.Options{Strict: true}); err != nil {
		t.Errorf("the same again: %v", err)
	}
	if _, err := load(e, second, definitions.Options{Strict: true}); err == nil || !strings.Contains(err.Error(), "inequivalent arg 'type' for exchange 'x'") {
		t.Errorf("strict: %v", err)
	}
	if u, _ := e.Catalog().User("u"); len(u.Tags) != 0 {
		t.Error("a refused import has changed the user")
	}
	report, err := load(e, second, definitions.Options{})
	if err != nil || report.Totals[definitions.Different] != 2 || report.Totals[definitions.Changed] != 1 {
		t.Errorf("%v, %v", report, err)
	}
	if e.Exchange("/", "x").Type != "fanout" {
		t.Error("an exchange has changed")
	}
}

// A queue that names no type has the default of its virtual host, where it can be of that
// type.
func TestDefaultQueueType(t *testing.T) {
	e := newEngine(t)
	report, err := load(e, `{"vhosts":[{"name":"q","metadata":{"default_queue_type":"quorum"}},{"name":"s","metadata":{"default_queue_type":"stream"}}],"queues":[
		{"name":"default","vhost":"q"},{"name":"transient","vhost":"q","durable":false},{"name":"said","vhost":"q","type":"classic"},
		{"name":"default","vhost":"s"},{"name":"deleted","vhost":"s","auto_delete":true}]}`, definitions.Options{})
	if err != nil || report.Totals[definitions.Kept] != 0 {
		t.Fatalf("%+v, %v", report, err)
	}
	for name, want := range map[string]string{"q/default": "quorum", "q/transient": "classic", "q/said": "classic", "s/default": "stream", "s/deleted": "classic"} {
		vhost, queue, _ := strings.Cut(name, "/")
		if got := e.Queue(vhost, queue).Status().Def.Config.Type.String(); got != want {
			t.Errorf("queue %s is of type %s, want %s", name, got, want)
		}
	}
}

// New queues are refused beyond the limit that their virtual host has, not beyond one that
// comes with them.
func TestQueueLimit(t *testing.T) {
	e := newEngine(t)
	const limit = `"parameters":[{"vhost":"/","component":"vhost-limits","name":"limits","value":{"max-queues":1}}]`
	if _, err := load(e, `{"queues":[{"name":"a","vhost":"/"},{"name":"b","vhost":"/"}],`+limit+`}`, definitions.Options{}); err != nil {
		t.Error(err)
	}
	_, err := load(e, `{"queues":[{"name":"a","vhost":"/"},{"name":"c","vhost":"/"}]}`, definitions.Options{})
	var refused *definitions.RefusedError
	if !errors.As(err, &refused) || !strings.HasPrefix(refused.Reason, `Adding 1 queue(s) to virtual host "/" would exceed the limit of 1 queue(s).`) {
		t.Errorf("beyond the limit: %v", err)
	}
	if e.Queue("/", "c") != nil {
		t.Error("the queue is there")
	}
}

// FuzzImport: no file makes the parser or the import panic, and one that is refused
// changes nothing.
func FuzzImport(f *testing.F) {
	for _, name := range []string{"by-hand-3.5", "by-hand-3.8", "by-hand-lavinmq"} {
		f.Add([]byte(read(f, name+".json")))
	}
	f.Add([]byte("\ufeff{}"))
	f.Add([]byte(`{"queues":[{"name":"q","vhost":"/","arguments":[["x-max-length",1]]}],"bindings":[{"source":"amq.topic","vhost":"/","destination":"q","destination_type":"queue","arguments":{"a":[null,{"b":1e9}]}}]}`))
	e := newEngine(f)
	names := func() string {
		text := fmt.Sprint(e.Catalog().Entries())
		for _, v := range e.VHosts() {
			exchanges, queues, bindings := e.Defined(v)
			text += fmt.Sprint(v, len(exchanges), len(queues), len(bindings))
		}
		return text
	}
	empty := names()
	f.Fuzz(func(t *testing.T, raw []byte) {
		file, err := definitions.Parse(raw)
		if err != nil {
			return
		}
		for _, vhost := range []string{"", "/"} {
			// Made as far as possible, and undone by the dry run or the error.
			if report, err := definitions.Load(editor(e), file, definitions.Options{VHost: vhost, DryRun: true}); err == nil {
				_ = report.Summary()
			}
			if now := names(); now != empty {
				t.Fatalf("the import has left something: %s", now)
			}
		}
	})
}
