package otel_test

import (
	"context"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/reliable"
	"github.com/warrenmq/warren/reliable/otel"
)

// firstColumn returns the names in the first column of the table of a page that has such a heading.
func firstColumn(t *testing.T, page, heading string) (names []string) {
	t.Helper()
	_, table, found := strings.Cut(page, "\n| "+heading+" |")
	if !found {
		t.Fatalf("docs/go/production.md has no table %q", heading)
	}
	table, _, _ = strings.Cut(table, "\n\n")
	for _, m := range regexp.MustCompile("(?m)^\\| `([^`]+)` \\|").FindAllStringSubmatch(table, -1) {
		names = append(names, m[1])
	}
	slices.Sort(names)
	return names
}

// TestThePageNamesEverything compares the tables of docs/go/production.md with the spans and metrics of a program whose
// messages meet every fate that leaves an attribute.
func TestThePageNamesEverything(t *testing.T) {
	text, err := os.ReadFile("../../docs/go/production.md")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	spans, reader := tracetest.NewSpanRecorder(), sdkmetric.NewManualReader()
	telemetry, err := otel.New(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)), sdkmetric.NewMeterProvider(sdkmetric.WithReader(reader)))
	if err != nil {
		t.Fatal(err)
	}
	client, err := reliable.Open(ctx, reliable.Via(brokertest.New(t)), reliable.Config{Observer: telemetry.Observer()})
	if err != nil {
		t.Fatal(err)
	}
	handled := make(chan struct{}, 3)
	orders := reliable.Queue{Name: "orders"}
	if _, err := reliable.Consume(ctx, client, orders, func(_ context.Context, m *reliable.Message[string]) error {
		handled <- struct{}{}
		if m.Body == "bad" {
			return reliable.Permanent(errors.New("no"))
		}
		return nil
	}, reliable.Use(telemetry.Middleware())); err != nil {
		t.Fatal(err)
	}
	p, err := reliable.NewPublisher[string](ctx, client, reliable.ToQueue(orders))
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{p.Publish(ctx, "good"), p.Publish(ctx, "bad"), p.Publish(ctx, "late", reliable.After(time.Millisecond))} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		<-handled
	}
	if err := client.Close(ctx); err != nil {
		t.Fatal(err)
	}

	var metrics, ofMetrics, ofSpans []string
	for _, s := range spans.Ended() {
		for _, a := range s.Attributes() {
			ofSpans = append(ofSpans, string(a.Key))
		}
	}
	var data metricdata.ResourceMetrics
	if err := reader.Collect(ctx, &data); err != nil {
		t.Fatal(err)
	}
	add := func(set attribute.Set) {
		for _, a := range set.ToSlice() {
			ofMetrics = append(ofMetrics, string(a.Key))
		}
	}
	for _, m := range data.ScopeMetrics[0].Metrics {
		metrics = append(metrics, m.Name)
		switch d := m.Data.(type) {
		case metricdata.Sum[int64]:
			for _, point := range d.DataPoints {
				add(point.Attributes)
			}
		case metricdata.Histogram[float64]:
			for _, point := range d.DataPoints {
				add(point.Attributes)
			}
		}
	}
	for heading, have := range map[string][]string{"metric": metrics, "attribute of metrics": ofMetrics, "attribute of spans": ofSpans} {
		slices.Sort(have)
		have = slices.Compact(have)
		if want := firstColumn(t, string(text), heading); !slices.Equal(have, want) {
			t.Errorf("%s: docs/go/production.md names\n%q\nthere are\n%q", heading, want, have)
		}
	}
}
