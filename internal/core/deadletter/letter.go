package deadletter

import (
	"slices"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// Message is a message as its queue delivers it.
type Message struct {
	Exchange, Key string
	Properties    amqp.Properties
	Body          []byte
}

// Letter is what a message says about its death, and the message as it was before.
type Letter struct {
	Queue         string // where it died; "" if that is unknown
	Exchange, Key string // what its consumer saw there
	Reason        string // the toolkit's or the server's; "" if none was recorded
	Error         string // of the last attempt, if a handler gave one
	Attempts      int    // 0 if only the server knows
	Generation    int    // how often it was redriven before
	// User is the user id that the toolkit took from the message, because its copies cannot have
	// another's. Anybody can write that header, so it never becomes the property again.
	User              string
	History           []Attempt // the toolkit's last attempts, oldest first
	Deaths            []Death   // the server's record, oldest first
	FirstFailed, Died time.Time // zero if unknown

	Properties amqp.Properties // its Headers are only those of the publisher
	Body       []byte
}

// Attempt is a failed attempt to handle a message.
type Attempt struct {
	Number int
	At     time.Time
	Error  string
}

// Death is an entry of the header x-death.
type Death struct {
	Queue, Reason string
	Count         int       // how often the message died there for that reason
	At            time.Time // of the first time
}

// Read reads a message that is in a queue. What the toolkit has recorded comes first, because it
// knows the route before any retry; then the server's record; then what names suggest.
func Read(queue string, m Message) Letter {
	h := m.Properties.Headers
	l := Letter{Exchange: m.Exchange, Key: m.Key, Properties: m.Properties, Body: m.Body}
	l.readServer(h)
	delayed := InDelayNetwork(l.Exchange) // then x-delay is the toolkit's
	l.readToolkit(h)
	l.guessQueue(queue, &m)
	if InDelayNetwork(l.Exchange) && l.Queue != "" { // it was published to its queue with a delay
		l.Exchange, l.Key = "", l.Queue
	}
	l.Properties = withHeaders(l.Properties, Select(h, func(name string) bool {
		return FromPublisher(name) && (!delayed || name != headerDelay)
	}))
	return l
}

// readServer reads x-death, in which the newest death comes first.
func (l *Letter) readServer(h amqp.Table) {
	for _, entry := range fieldOrZero[amqp.Array](h, "x-death") {
		t, ok := entry.(amqp.Table)
		d := Death{Queue: fieldOrZero[string](t, "queue"), Reason: fieldOrZero[string](t, "reason"), Count: count(t, "count")}
		if !ok || InDelayNetwork(d.Queue) {
			continue
		}
		if at, ok := amqp.Lookup[amqp.Timestamp](t, "time"); ok {
			d.At = time.Unix(int64(at), 0).UTC()
		}
		if l.Deaths = append(l.Deaths, d); len(l.Deaths) > 1 {
			continue
		}
		l.Queue, l.Reason, l.Died = d.Queue, d.Reason, d.At
		l.Exchange = fieldOrZero[string](t, "exchange")
		if keys := fieldOrZero[amqp.Array](t, "routing-keys"); len(keys) > 0 {
			l.Key, _ = keys[0].(string)
		}
	}
	slices.Reverse(l.Deaths)
}

func (l *Letter) readToolkit(h amqp.Table) {
	read := func(name string, to *string) {
		if s, ok := amqp.Lookup[string](h, name); ok {
			*to = s
		}
	}
	read(HeaderQueue, &l.Queue)
	read(HeaderExchange, &l.Exchange)
	read(HeaderKey, &l.Key)
	read(HeaderReason, &l.Reason)
	read(HeaderError, &l.Error)
	read(HeaderUserID, &l.User)
	l.Attempts, l.Generation = count(h, HeaderAttempt), count(h, HeaderGeneration)
	l.FirstFailed = timeOf(h, HeaderFirstFailed)
	if died := timeOf(h, HeaderDied); !died.IsZero() {
		l.Died = died
	}
	for _, entry := range fieldOrZero[amqp.Array](h, HeaderHistory) {
		t, _ := entry.(amqp.Table)
		l.History = append(l.History, Attempt{Number: count(t, "attempt"), At: timeOf(t, "at"), Error: fieldOrZero[string](t, "error")})
	}
}

// guessQueue finds the work queue of a message whose headers do not name it. If the message was lost
// on its way through the delay network, the queue is at the end of its routing key.
func (l *Letter) guessQueue(queue string, m *Message) {
	if l.Queue != "" || IsDelayQueue(queue) {
		return
	}
	if !InDelayNetwork(m.Exchange) {
		if work, ok := strings.CutSuffix(queue, Suffix); ok {
			l.Queue = work
		}
		return
	}
	work := m.Key
	if EncodesDelay(m.Exchange) && len(work) > 2*DelayLevels {
		work = work[2*DelayLevels:]
	}
	if work == queue { // it has arrived
		return
	}
	if l.Queue = work; l.Reason == "" {
		l.Reason = ReasonNoQueue
	}
}

// Dead reports whether the message is a dead letter: it has died, or is in the queue of dead letters
// of a work queue.
func (l *Letter) Dead() bool { return l.Reason != "" || l.Queue != "" }

// Published returns the publisher's timestamp, or the zero time if there is none.
func (l *Letter) Published() time.Time {
	if l.Properties.Flags&amqp.FlagTimestamp == 0 {
		return time.Time{}
	}
	return time.Unix(int64(l.Properties.Timestamp), 0).UTC()
}

// withHeaders returns p with these headers, and without the property if there are none.
func withHeaders(p amqp.Properties, h amqp.Table) amqp.Properties {
	p.Headers = h
	p.Flags &^= amqp.FlagHeaders
	if len(h) > 0 {
		p.Flags |= amqp.FlagHeaders
	}
	return p
}
