package mgmt

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"time"

	"github.com/warrenmq/warren/broker"
	"github.com/warrenmq/warren/internal/client/transfer"
)

// TestRecorded builds the scene on the embedded broker for each list of requests, and
// compares all answers with those of RabbitMQ 4.3.
func TestRecorded(t *testing.T) {
	compareRecorded(t, "deviations.txt", map[string]string{"requests.txt": "4.3.json", "settings.txt": "settings-4.3.json",
		"policies.txt": "policies-4.3.json", "replicas.txt": "replicas-4.3.json", "monitoring.txt": "monitoring-4.3.json", "shovels.txt": "shovels-4.3.json", "terraform.txt": "terraform-4.3.json"})
}

// TestDefinitions does the same with imports of definitions, which change the scene.
func TestDefinitions(t *testing.T) {
	compareRecorded(t, "definitions-deviations.txt", map[string]string{"definitions.txt": "4.3-definitions.json"})
}

// compareRecorded compares our answers to lists of requests with recorded ones, but for
// the deviations in a file.
func compareRecorded(t *testing.T, deviating string, lists map[string]string) {
	var deviations []*Deviation
	read(t, deviating, func(b []byte) (err error) {
		deviations, err = ParseDeviations(string(b))
		return err
	})
	for requests, recorded := range lists {
		t.Run(requests, func(t *testing.T) { compareList(t, requests, "testdata/recorded/"+recorded, deviations) })
	}
	for _, d := range deviations {
		if !d.Used {
			t.Errorf("%s: nothing deviates like that: %s", deviating, d.Line)
		}
	}
}

func compareList(t *testing.T, requests, recorded string, deviations []*Deviation) {
	var theirs []Answer
	read(t, recorded, func(b []byte) error { return json.Unmarshal(b, &theirs) })
	var text string
	read(t, requests, func(b []byte) error { text = string(b); return nil })

	url, api := start(t)
	scene, err := Build(url, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer scene.Close()
	ours, err := Ask(api, text)
	if err != nil {
		t.Fatal(err)
	}
	if len(ours) != len(theirs) {
		t.Fatalf("%d answers, the recording has %d: record it anew", len(ours), len(theirs))
	}
	for i := range ours {
		if ours[i].Request != theirs[i].Request {
			t.Fatalf("request %d is %q, the recording has %q: record it anew", i, ours[i].Request, theirs[i].Request)
		}
		if theirs[i].Status == http.StatusInternalServerError && ours[i].Status/100 != 4 {
			t.Errorf("%s: status %d, want a refusal", ours[i].Request, ours[i].Status)
		}
		for _, d := range Compare(ours[i], theirs[i]) {
			if !covered(deviations, d) {
				t.Error(d)
			}
		}
	}
}

func covered(deviations []*Deviation, x Difference) bool {
	for _, d := range deviations {
		if d.Matches(x) {
			return true
		}
	}
	return false
}

func read(t *testing.T, name string, parse func([]byte) error) {
	t.Helper()
	b, err := os.ReadFile(name)
	if err == nil {
		err = parse(b)
	}
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
}

// start runs a broker on TCP, as RabbitMQ would be reached, with its API.
func start(t *testing.T) (url, api string) {
	t.Helper()
	return startWith(t, broker.Config{VHosts: []string{"/", VHost}})
}

func startWith(t *testing.T, c broker.Config) (url, api string) {
	t.Helper()
	b, err := broker.Open(broker.WithShovels(c, transfer.Start))
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- b.Serve(l) }()
	h := httptest.NewServer(b.ManagementHandler())
	t.Cleanup(func() {
		h.Close()
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
		defer cancel()
		if err := b.Shutdown(ctx); err != nil {
			t.Error(err)
		}
		if err := <-served; !errors.Is(err, broker.ErrClosed) {
			t.Error(err)
		}
	})
	return "amqp://guest:guest@" + l.Addr().String() + "/", h.URL
}
