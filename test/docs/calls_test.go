package docs

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/brokertest"
)

// TestOwnCalls: docs/reference/http-api.md lists every call that RabbitMQ does not have, with the rights that it needs, and has
// an example of each. TestPages runs the examples.
func TestOwnCalls(t *testing.T) {
	const page = "docs/reference/http-api.md"
	text := readFile(t, filepath.Join(root, page))
	listed := map[string]bool{}
	for _, m := range regexp.MustCompile("(?m)^\\| `([A-Z]+) ([^`]+)` \\| [^|]+ \\| [^|]+ \\|$").FindAllStringSubmatch(text, -1) {
		listed[m[1]+" "+regexp.MustCompile(`\b[A-Z]+\b`).ReplaceAllString(m[2], "*")] = true
	}
	var examples []string
	for _, m := range regexp.MustCompile(`(?m)^\$ .*curl (.*?)/api/([^?'" \n]+)(.*)$`).FindAllStringSubmatch(text, -1) {
		method := "GET"
		if _, given, ok := strings.Cut(m[1], "-X "); ok {
			method, _, _ = strings.Cut(given, " ")
		} else if strings.Contains(m[3], " -d '{") {
			method = "POST"
		}
		examples = append(examples, method+" "+m[2])
	}
	there := ownCalls(t)
	if len(there) < 10 {
		t.Fatalf("found only %q", there)
	}
	for _, call := range there {
		if !listed[call] {
			t.Errorf("%s does not list %s", page, call)
		}
		delete(listed, call)
		example := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(call), `\*`, "[^/]+") + "$")
		if !slices.ContainsFunc(examples, example.MatchString) {
			t.Errorf("%s has no example of %s", page, call)
		}
	}
	for call := range listed {
		t.Errorf("%s lists %s, which is not there", page, call)
	}
}

// ownCalls are the methods and paths of requests that only this broker answers, as far as package mgmt does not
// describe them elsewhere. They come from the OpenAPI description, which has to have everything that the
// handlers answer, and nothing else.
func ownCalls(t *testing.T) (calls []string) {
	t.Helper()
	b, err := broker.Open(broker.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		b.Shutdown(ctx) // the error says that nobody has waited
	}()
	var described struct {
		Paths map[string]map[string]struct {
			Summary string
			Tags    []string
		}
	}
	if err := json.Unmarshal(read(t, b, "/api/openapi.json"), &described); err != nil {
		t.Fatal(err)
	}
	// What begins like this is behind a command or the web page, and is explained there.
	elsewhere := []string{"/livez", "/readyz", "session", "config/", "warren/", "policies/", "cluster"}
	parameter := regexp.MustCompile(`\{\w+\}`)
	found := map[string]bool{}
	for path, methods := range described.Paths {
		for method, o := range methods {
			call := strings.ToUpper(method) + " " + parameter.ReplaceAllString(strings.TrimPrefix(path, "/api/"), "*")
			if found[call] || o.Summary == "" {
				t.Errorf("internal/mgmt/openapi.txt has to describe %s once", call)
			}
			found[call] = true
			if slices.Contains(o.Tags, "WarrenMQ") && !slices.ContainsFunc(elsewhere, func(p string) bool { return strings.Contains(call, " "+p) }) {
				calls = append(calls, call)
			}
		}
	}
	for _, m := range regexp.MustCompile(`(?m)^([A-Z]+) ([^ ?]+)\S*  `).FindAllStringSubmatch(readFile(t, filepath.Join(root, "internal/mgmt/openapi.txt")), -1) {
		if call := m[1] + " " + parameter.ReplaceAllString(m[2], "*"); !found[call] {
			t.Errorf("internal/mgmt/openapi.txt describes %s, which nothing answers", call)
		}
	}
	return calls
}

// read gets a path of the management API that needs no login.
func read(t *testing.T, b *broker.Broker, path string) []byte {
	t.Helper()
	q := httptest.NewRequest("GET", "http://localhost"+path, nil)
	q.RemoteAddr = "127.0.0.1:1"
	w := httptest.NewRecorder()
	b.ManagementHandler().ServeHTTP(w, q)
	if w.Code != 200 {
		t.Fatalf("%d %s", w.Code, w.Body)
	}
	return w.Body.Bytes()
}

// TestJobSchema: a job takes every field that the description of the API has. The broker refuses all others.
func TestJobSchema(t *testing.T) {
	b := brokertest.New(t)
	send := func(method, path, body string) string {
		q := httptest.NewRequest(method, "http://localhost/api/"+path, strings.NewReader(body))
		q.RemoteAddr = "127.0.0.1:1"
		q.SetBasicAuth("guest", "guest")
		w := httptest.NewRecorder()
		b.ManagementHandler().ServeHTTP(w, q)
		return w.Body.String()
	}
	type schema struct{ Properties map[string]json.RawMessage }
	var api struct {
		Paths map[string]map[string]struct {
			RequestBody struct {
				Content map[string]struct{ Schema schema }
			}
		}
	}
	if err := json.Unmarshal([]byte(send("GET", "openapi.json", "")), &api); err != nil {
		t.Fatal(err)
	}
	job := api.Paths["/api/queues/{vhost}/{queue}/jobs"]["post"].RequestBody.Content["application/json"].Schema
	if len(job.Properties) < 7 {
		t.Fatalf("%+v", job)
	}
	send("PUT", "queues/%2F/orders", `{"durable":true}`)
	refused := regexp.MustCompile("a job has no|there is no filter|cannot be edited|not_found")
	for name, text := range job.Properties {
		bodies := []string{`{"` + name + `":null}`}
		if name == "filter" || name == "edit" {
			var part schema
			if err := json.Unmarshal(text, &part); err != nil || len(part.Properties) < 3 {
				t.Fatalf("%s: %v", name, err)
			}
			for inner := range part.Properties {
				bodies = append(bodies, `{"`+name+`":{"`+inner+`":null}}`)
			}
		}
		for _, body := range bodies {
			if text := send("POST", "queues/%2F/orders/jobs", body); text == "" || refused.MatchString(text) {
				t.Errorf("%s: %s", body, text)
			}
		}
	}
}
