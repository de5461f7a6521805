package message

import "github.com/warrenmq/warren/internal/core/amqp"

// delayLeftHeader tells a consumer that moves a delayed message to another broker how many milliseconds the message still
// has to wait. It is a duration and not a time, so the clocks of the two brokers need not agree.
const delayLeftHeader = "x-warren-delay-left"

// WithDelayLeft appends a copy of r with that header.
func (r Record) WithDelayLeft(dst []byte, millis int64) (Record, error) {
	p, err := r.Properties()
	if err != nil {
		return nil, err
	}
	p.Headers = p.Headers.Set(delayLeftHeader, millis)
	p.Flags |= amqp.FlagHeaders
	return r.Rewrite(dst, string(r.Exchange()), string(r.Key()), &p), nil
}
