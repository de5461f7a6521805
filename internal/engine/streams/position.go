package streams

import (
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
)

// Arguments of consumers.
const (
	offsetArg     = "x-stream-offset"
	filterArg     = "x-stream-filter"
	unfilteredArg = "x-stream-match-unfiltered"
	nameArg       = "x-stream-consumer" // RabbitMQ does not have it
)

// position is where a consumer begins to read.
type position struct {
	at     start
	offset uint64    // with atOffset
	time   time.Time // with atTime
}

type start uint8

const (
	atNext start = iota // messages from now on
	atFirst
	atLast // the last batch of messages that came together
	atOffset
	atTime
)

// parsePosition reads x-stream-offset. ok is false if the value is not valid.
func parsePosition(args amqp.Table, now time.Time) (p position, ok bool) {
	v, there := args.Get(offsetArg)
	if !there {
		return position{}, true
	}
	switch v := v.(type) {
	case string:
		switch v {
		case "first":
			return position{at: atFirst}, true
		case "last":
			return position{at: atLast}, true
		case "next":
			return position{}, true
		}
		ms, ok := topology.ParseAge(v)
		return position{at: atTime, time: now.Add(-time.Duration(ms) * time.Millisecond)}, ok
	case amqp.Timestamp:
		return position{at: atTime, time: time.Unix(int64(min(v, maxSeconds)), 0)}, true
	}
	n, ok := amqp.Int(v)
	return position{at: atOffset, offset: uint64(max(n, 0))}, ok
}

// maxSeconds bounds timestamps, so that they fit into nanoseconds since 1970.
const maxSeconds = 9_000_000_000

// badOffset returns RabbitMQ's error text for an invalid offset.
func badOffset(v any) string {
	return ": {invalid_stream_offset_arg,{" + amqp.TypeName(v) + "," + exchange.Term(v) + "}}"
}

// filter says which messages a consumer wants. The zero filter lets everything through.
type filter struct {
	on         bool
	values     []string
	unfiltered bool // also messages without a filter value
}

// parseFilter reads x-stream-filter and x-stream-match-unfiltered. Values that are not strings are
// ignored, as in RabbitMQ.
func parseFilter(args amqp.Table) (f filter) {
	switch v, _ := args.Get(filterArg); v := v.(type) {
	case string:
		f.values = []string{v}
	case amqp.Array:
		for _, x := range v {
			if s, ok := x.(string); ok {
				f.values = append(f.values, s)
			}
		}
	}
	f.on = len(f.values) > 0
	v, _ := args.Get(unfilteredArg)
	f.unfiltered, _ = v.(bool)
	return f
}

func (f *filter) wants(value []byte, filtered bool) bool {
	if !f.on {
		return true
	}
	if !filtered {
		return f.unfiltered
	}
	for _, v := range f.values {
		if string(value) == v {
			return true
		}
	}
	return false
}
