// Package otel reports the work of package reliable as OpenTelemetry traces and metrics. It follows
// the semantic conventions for messaging and for RabbitMQ, version 1.34, in which they are still in
// development.
//
//	telemetry, err := otel.New(tracerProvider, meterProvider)
//	client, err := reliable.Open(ctx, t, reliable.Config{Observer: telemetry.Observer()})
//	reliable.Consume(ctx, client, orders, handle, reliable.Use(telemetry.Middleware()))
//
// The header traceparent (W3C trace context) carries the context of the sending span, even through
// retries and dead letters. A processing span is the root of a new trace, with a link to the
// sending span, because a message can be handled much later and more than once.
//
// Span names and metric attributes have few different values. The destination is a queue, or an
// exchange with the key of its route (reliable.Publishing.Destination). After 1000 different
// destinations, further ones are reported as "_OTHER". Routing keys, message ids and delays
// (warren.reliable.delay, in seconds) are only attributes of spans.
//
// What must hold: no message causes a lookup of an instrument by name, and message bodies are never
// recorded. All methods may be called from any goroutine.
package otel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/warrenmq/warren/reliable"
)

// scope is the instrumentation scope of spans and metrics.
const scope = "github.com/warrenmq/warren/reliable"

// Telemetry makes spans and metrics. New returns one.
type Telemetry struct {
	tracer     trace.Tracer
	propagator propagation.TraceContext

	operations metric.Float64Histogram // messaging.client.operation.duration
	process    metric.Float64Histogram // messaging.process.duration
	sent       metric.Int64Counter     // messaging.client.sent.messages
	consumed   metric.Int64Counter     // messaging.client.consumed.messages
	settled    metric.Int64Counter     // warren.reliable.settled

	destinations *names // a pointer, so that Telemetry stays comparable
}

// New returns a Telemetry that reports to the given providers. If an instrument cannot be created,
// New returns the meter's error.
func New(traces trace.TracerProvider, meters metric.MeterProvider) (*Telemetry, error) {
	meter := meters.Meter(scope)
	t := &Telemetry{tracer: traces.Tracer(scope), destinations: &names{}}
	var errs [5]error
	t.operations, errs[0] = meter.Float64Histogram("messaging.client.operation.duration", metric.WithUnit("s"),
		metric.WithDescription("Time from publishing a message until the broker has confirmed it"))
	t.process, errs[1] = meter.Float64Histogram("messaging.process.duration", metric.WithUnit("s"),
		metric.WithDescription("Time that a handler took"))
	t.sent, errs[2] = meter.Int64Counter("messaging.client.sent.messages", metric.WithUnit("{message}"),
		metric.WithDescription("Messages that were published"))
	t.consumed, errs[3] = meter.Int64Counter("messaging.client.consumed.messages", metric.WithUnit("{message}"),
		metric.WithDescription("Messages that were delivered to a handler"))
	t.settled, errs[4] = meter.Int64Counter("warren.reliable.settled", metric.WithUnit("{message}"),
		metric.WithDescription("What became of deliveries"))
	if err := errors.Join(errs[:]...); err != nil {
		return nil, fmt.Errorf("otel: %w", err)
	}
	return t, nil
}

// maxDestinations bounds the number of destination names in metrics. Some programs create queues or
// exchanges for each user or session. Without a bound, each of them would add a time series.
const maxDestinations = 1000

// otherDestination stands for all destinations after the first maxDestinations.
const otherDestination = "_OTHER"

// names makes the values of an attribute, up to maxDestinations of them.
type names struct {
	known sync.Map // string to attribute.KeyValue
	count atomic.Int64
}

// of returns the attribute for a name, or otherDestination if there are too many names.
func (n *names) of(name string) attribute.KeyValue {
	if a, known := n.known.Load(name); known {
		return a.(attribute.KeyValue)
	}
	a := attribute.String("messaging.destination.name", name)
	if n.count.Add(1) > maxDestinations {
		n.count.Add(-1)
		return attribute.String("messaging.destination.name", otherDestination)
	}
	if _, known := n.known.LoadOrStore(name, a); known {
		n.count.Add(-1)
	}
	return a
}

var (
	system  = attribute.String("messaging.system", "rabbitmq")
	send    = attribute.String("messaging.operation.name", "send")
	process = attribute.String("messaging.operation.name", "process")
)

// Observer returns an Observer for reliable.Config. It makes a span for each publish, and counts
// publishes and settled deliveries.
func (t *Telemetry) Observer() reliable.Observer {
	return reliable.Observer{Publish: t.publish, Settled: t.count}
}

func (t *Telemetry) publish(ctx context.Context, p *reliable.Publishing) func(error) {
	to := t.destinations.of(p.Destination)
	begun := time.Now()
	ctx, span := t.tracer.Start(ctx, "send "+to.Value.AsString(), trace.WithSpanKind(trace.SpanKindProducer), trace.WithTimestamp(begun), trace.WithAttributes(
		system, send, to, attribute.String("messaging.operation.type", "send"), attribute.String("messaging.rabbitmq.destination.routing_key", p.Key),
		attribute.String("messaging.message.id", p.ID), attribute.Int("messaging.message.body.size", p.BodyBytes)))
	if p.Delay > 0 {
		span.SetAttributes(attribute.Float64("warren.reliable.delay", p.Delay.Seconds()))
	}
	t.propagator.Inject(ctx, carrier(p.Headers))
	return func(err error) {
		attributes := []attribute.KeyValue{system, send, to}
		if err != nil {
			kind := errorType(err)
			attributes = append(attributes, kind)
			span.SetAttributes(kind)
			span.SetStatus(codes.Error, err.Error())
		}
		set := metric.WithAttributes(attributes...)
		t.operations.Record(ctx, time.Since(begun).Seconds(), set)
		t.sent.Add(ctx, 1, set)
		span.End()
	}
}

// errorType maps an error to one of a few words.
func errorType(err error) attribute.KeyValue {
	kind := "_OTHER"
	for _, known := range [...]struct {
		err  error
		word string
	}{
		{reliable.ErrUnroutable, "unroutable"}, {reliable.ErrNacked, "nacked"}, {reliable.ErrBlocked, "blocked"},
		{reliable.ErrClosed, "closed"}, {reliable.ErrUnconfirmed, "unconfirmed"}, {context.DeadlineExceeded, "timeout"},
	} {
		if errors.Is(err, known.err) {
			kind = known.word
			break
		}
	}
	return attribute.String("error.type", kind)
}

// Middleware returns a Middleware for reliable.Use. It makes a span for each call of a handler, and
// measures its duration.
func (t *Telemetry) Middleware() reliable.Middleware {
	return func(next reliable.HandlerFunc) reliable.HandlerFunc {
		return func(ctx context.Context, d *reliable.Delivery) error {
			from := t.destinations.of(d.Queue)
			begun := time.Now()
			origin := trace.SpanContextFromContext(t.propagator.Extract(context.Background(), carrier(d.Headers)))
			ctx, span := t.tracer.Start(ctx, "process "+from.Value.AsString(), trace.WithSpanKind(trace.SpanKindConsumer), trace.WithNewRoot(),
				trace.WithTimestamp(begun), trace.WithLinks(trace.Link{SpanContext: origin}), trace.WithAttributes(
					system, process, from, attribute.String("messaging.operation.type", "process"),
					attribute.String("messaging.rabbitmq.destination.routing_key", d.Key),
					attribute.String("messaging.message.id", d.ID), attribute.Int("messaging.message.body.size", len(d.Raw)),
					attribute.Int("warren.reliable.attempt", d.Attempt)))
			defer span.End()
			err := next(ctx, d)
			attributes := []attribute.KeyValue{system, process, from}
			if err != nil {
				kind := errorType(err)
				attributes = append(attributes, kind)
				span.SetAttributes(kind)
				span.SetStatus(codes.Error, err.Error())
			}
			set := metric.WithAttributes(attributes...)
			t.process.Record(ctx, time.Since(begun).Seconds(), set)
			t.consumed.Add(ctx, 1, set)
			return err
		}
	}
}

// count counts the outcomes of deliveries, such as retries, dead letters and duplicates.
func (t *Telemetry) count(d *reliable.Delivery, o reliable.Outcome) {
	t.settled.Add(context.Background(), 1, metric.WithAttributes(system,
		t.destinations.of(d.Queue), attribute.String("warren.reliable.outcome", string(o))))
}

// carrier lets a propagator read and write message headers.
type carrier amqp.Table

// Get implements propagation.TextMapCarrier.
func (c carrier) Get(name string) string { text, _ := c[name].(string); return text }

// Set implements propagation.TextMapCarrier.
func (c carrier) Set(name, value string) { c[name] = value }

// Keys implements propagation.TextMapCarrier.
func (c carrier) Keys() []string {
	return slices.Collect(maps.Keys(c))
}
