package message

import (
	"encoding/binary"
	"math"
	"strconv"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
)

const (
	// delayHeader says for how many milliseconds an exchange that delays messages keeps one.
	// After the delay the number becomes negative. So no other exchange delays the message
	// again, and receivers can see how long the delay was.
	delayHeader = "x-delay"
	// deliverAtHeader says until when. It has no effect on a message with the other header.
	deliverAtHeader = "x-deliver-at"
)

// Delay returns how many milliseconds a message with these headers has to wait, 0 for none. raw
// is the header table without its length. now returns the time in Unix nanoseconds, and is
// called only if the headers name a time.
//
// As in RabbitMQ's plugin, x-delay may be a number or a text. Other values, and values that are
// not positive, cause no delay. A value of x-deliver-at that is no time is a 406, and so is a
// delay of more than ten years.
func Delay(raw []byte, now func() int64) (millis int64, err *amqp.Error) {
	if len(raw) == 0 {
		return 0, nil
	}
	header := delayHeader
	if v, ok := amqp.TableLookup(raw, delayHeader); ok {
		millis = delayOf(v)
	} else if v, ok := amqp.TableLookup(raw, deliverAtHeader); ok {
		at, ok := timeOf(v)
		if !ok {
			return 0, amqp.ChannelError(amqp.PreconditionFailed,
				"invalid header '%s': it must be a timestamp, a text such as 2030-01-31T08:00:00Z, or milliseconds since 1970", deliverAtHeader)
		}
		header, millis = deliverAtHeader, at-now()/1e6
	}
	if millis > maxTTLMillis {
		return 0, amqp.ChannelError(amqp.PreconditionFailed, "invalid header '%s': %d ms is longer than %d", header, millis, int64(maxTTLMillis))
	}
	return max(millis, 0), nil
}

// firstMillis is in the year 1973. Smaller numbers are refused, because they are most likely seconds,
// and the message would not wait at all.
const firstMillis = 100_000_000_000

// timeOf returns the time that a header names, in Unix milliseconds.
func timeOf(v any) (millis int64, ok bool) {
	switch v := v.(type) {
	case amqp.Timestamp:
		return int64(min(v, math.MaxInt64/1000)) * 1000, true
	case string:
		if t, err := time.Parse(time.RFC3339, v); err == nil {
			return t.Add(time.Millisecond - 1).UnixMilli(), true
		}
	}
	millis = delayOf(v)
	return millis, millis >= firstMillis
}

func delayOf(v any) int64 {
	if n, ok := amqp.Int(v); ok {
		return n
	}
	switch v := v.(type) {
	case string:
		n, _ := strconv.ParseInt(v, 10, 64)
		return n
	case float32:
		return wholeOf(float64(v))
	case float64:
		return wholeOf(v)
	}
	return 0
}

// wholeOf removes the fraction. Numbers too large for an integer become a delay that is
// refused as too long.
func wholeOf(f float64) int64 {
	if f > 1<<62 {
		return 1 << 62
	}
	if f > 0 {
		return int64(f)
	}
	return 0
}

// negative returns -millis as an int32 if it fits, as clients expect.
func negative(millis int64) any {
	if millis <= math.MaxInt32 {
		return int32(-millis)
	}
	return -millis
}

// Released returns the record of a message whose delay is over. It may change r, or return it.
func (r Record) Released() (Record, error) {
	view, err := amqp.ScanProps(r.Props())
	if err != nil {
		return nil, err
	}
	headers, _ := view.Headers()
	field := amqp.TableField(headers, delayHeader)
	if field == nil {
		return r, nil // it had x-deliver-at
	}
	if n := field[1:]; field[0] == 'I' && len(n) == 4 { // an int32, as most clients send it, and as it stays
		binary.BigEndian.PutUint32(n, -binary.BigEndian.Uint32(n))
		return r, nil
	}
	p, err := r.Properties()
	if err != nil {
		return nil, err
	}
	if v, ok := p.Headers.Get(delayHeader); ok {
		p.Headers = p.Headers.Set(delayHeader, negative(delayOf(v)))
	}
	return r.Rewrite(nil, string(r.Exchange()), string(r.Key()), &p), nil
}
