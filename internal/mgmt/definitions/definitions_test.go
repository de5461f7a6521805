package definitions_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/catalog"
	"github.com/warrenmq/warren/internal/engine"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
)

// newEngine starts an empty broker in memory with the virtual host "/".
func newEngine(t testing.TB) *engine.Engine {
	t.Helper()
	e, err := engine.New(engine.Config{Configured: rootVHost})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	return e
}

func rootVHost(engine.LastConfigured) []catalog.Entry {
	return []catalog.Entry{catalog.VHost{}.Entry("/")}
}

func load(e *engine.Engine, raw string, o definitions.Options) (report *definitions.Report, err error) {
	f, err := definitions.Parse([]byte(raw))
	if err != nil {
		return nil, err
	}
	return definitions.Load(editor(e), f, o)
}

func editor(e *engine.Engine) definitions.Editor {
	return func(change func(definitions.Target) error) error {
		return e.Edit(func(x *engine.Edit) error { return change(x) })
	}
}

func read(t testing.TB, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// plain is a value as encoding/json would have it, so that exports compare with files.
func plain(v any) any {
	switch v := v.(type) {
	case amqp.Table:
		m := make(map[string]any, len(v))
		for _, f := range v {
			m[f.Key] = plain(f.Value)
		}
		return m
	case amqp.Array:
		a := make([]any, len(v))
		for i := range v {
			a[i] = plain(v[i])
		}
		return a
	case int64:
		return float64(v)
	}
	return v
}

// rows are the objects of a section as sorted JSON texts. What every version writes in
// its own way is evened out, and what only RabbitMQ itself has is left out.
func rows(t *testing.T, document map[string]any, section string, whole bool) []string {
	t.Helper()
	list, _ := document[section].([]any)
	texts := []string{}
	for _, x := range list {
		o, name := x.(map[string]any), fmt.Sprint(x.(map[string]any)["name"])
		internal, _ := o["internal"].(bool)
		switch {
		case section == "exchanges" && (internal || strings.HasPrefix(name, "amq.")):
			continue // 4.3 does not export internal ones, and amq.rabbitmq.log is its own
		case section == "global_parameters" && (strings.HasPrefix(name, "internal") || name == "cluster_tags"):
			continue
		case section == "vhosts":
			// 3.10 has no metadata in its HTTP form, and the limits as pairs; they are parameters, too.
			m, _ := o["metadata"].(map[string]any)
			o = map[string]any{"name": name}
			if whole {
				m["default_queue_type"] = cmp.Or(m["default_queue_type"], any("classic"))
				o["metadata"] = m
			}
		case section == "queues":
			args := o["arguments"].(map[string]any)
			args["x-queue-type"] = cmp.Or(args["x-queue-type"], any("classic"))
			o["type"] = args["x-queue-type"]
		}
		delete(o, "internal")
		b, err := json.Marshal(unpaired(o))
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, string(b))
	}
	slices.Sort(texts)
	return texts
}

// What RabbitMQ exports is imported, and an export has it again.
func TestRabbitMQThereAndBack(t *testing.T) {
	for _, name := range []string{"3.10", "3.10-file", "4.3", "4.3-file"} {
		t.Run(name, func(t *testing.T) {
			raw := read(t, name+".json")
			e := newEngine(t)
			report, err := load(e, raw, definitions.Options{})
			if err != nil {
				t.Fatalf("%v\n%v", err, report)
			}
			for _, x := range report.Remarks {
				t.Log(x)
			}
			var want map[string]any
			if err := json.Unmarshal([]byte(raw), &want); err != nil {
				t.Fatal(err)
			}
			sections, leftOut := definitions.Export(e, definitions.ExportOptions{})
			if len(leftOut) > 0 {
				t.Errorf("left out: %v", leftOut)
			}
			got := plain(sections).(map[string]any)
			for _, section := range []string{"users", "vhosts", "permissions", "topic_permissions", "parameters", "global_parameters",
				"policies", "queues", "exchanges", "bindings"} {
				compare(t, section, rows(t, got, section, name != "3.10"), rows(t, want, section, name != "3.10"))
			}
			again, err := load(e, raw, definitions.Options{})
			if err != nil || again.Totals[definitions.Made]+again.Totals[definitions.Changed]+again.Totals[definitions.Different] > 0 {
				t.Errorf("a second import changes something: %v, %v", again, err)
			}
		})
	}
}

// unpaired makes objects of the lists of pairs that rabbitmqctl 3.10 writes for them.
func unpaired(v any) any {
	switch v := v.(type) {
	case map[string]any:
		for k := range v {
			v[k] = unpaired(v[k])
		}
	case []any:
		m := make(map[string]any)
		for _, x := range v {
			if pair, _ := x.([]any); len(pair) == 2 {
				m[fmt.Sprint(pair[0])] = unpaired(pair[1])
			}
		}
		if len(m) > 0 {
			return m
		}
	}
	return v
}

func compare(t *testing.T, section string, got, want []string) {
	t.Helper()
	for _, x := range got {
		if !slices.Contains(want, x) {
			t.Errorf("%s has too much: %s", section, x)
		}
	}
	for _, x := range want {
		if !slices.Contains(got, x) {
			t.Errorf("%s lacks %s", section, x)
		}
	}
}
