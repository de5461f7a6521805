package deadletter

import (
	"bytes"
	"encoding/json"
	"errors"
	"time"
	"unicode/utf8"

	"github.com/warrenmq/warren/internal/amqp"
)

// line is a line of an export: one dead letter.
type line struct {
	ID              text          `json:"id"`
	Type            text          `json:"type,omitempty"`
	Queue           text          `json:"queue,omitempty"`
	Exchange        text          `json:"exchange"`
	Key             text          `json:"key"`
	Reason          text          `json:"reason,omitempty"`
	Error           text          `json:"error,omitempty"`
	Attempts        int           `json:"attempts,omitempty"`
	Generation      int           `json:"generation,omitempty"`
	History         []attemptLine `json:"history,omitempty"`
	Published       *moment       `json:"published,omitempty"`
	FirstFailed     *moment       `json:"first_failed,omitempty"`
	Died            *moment       `json:"died,omitempty"`
	ContentType     text          `json:"content_type,omitempty"`
	ContentEncoding text          `json:"content_encoding,omitempty"`
	CorrelationID   text          `json:"correlation_id,omitempty"`
	ReplyTo         text          `json:"reply_to,omitempty"`
	AppID           text          `json:"app_id,omitempty"`
	Priority        uint8         `json:"priority,omitempty"`
	Headers         TypedTable    `json:"headers,omitempty"`
	Body            *string       `json:"body,omitempty"` // if the body is UTF-8
	BodyBase64      []byte        `json:"body_base64,omitempty"`
}

type attemptLine struct {
	Number int    `json:"number"`
	At     moment `json:"at"`
	Error  text   `json:"error"`
}

// moment is a time. If RFC 3339 cannot express it, it is written as seconds since 1970. That
// happens because programs have put milliseconds into timestamps.
type moment time.Time

func (m moment) MarshalJSON() ([]byte, error) {
	t := time.Time(m).UTC()
	if y := t.Year(); y < 0 || y > 9999 {
		return json.Marshal(t.Unix())
	}
	return json.Marshal(t)
}

func (m *moment) UnmarshalJSON(in []byte) error {
	if len(in) > 0 && in[0] == '"' {
		return json.Unmarshal(in, (*time.Time)(m))
	}
	var seconds int64
	err := json.Unmarshal(in, &seconds)
	*m = moment(time.Unix(seconds, 0).UTC())
	return err
}

func momentOf(t time.Time) *moment {
	if t.IsZero() {
		return nil
	}
	return (*moment)(&t)
}

func (m *moment) time() time.Time {
	if m == nil {
		return time.Time{}
	}
	return time.Time(*m)
}

// MarshalJSON returns the letter as one line of an export. A body that is not UTF-8 is encoded in
// base64. A line has no delivery mode, expiration, user id or CC: its import must be persistent,
// must not expire, is made by another user, and goes to one queue.
func (l *Letter) MarshalJSON() ([]byte, error) {
	p := &l.Properties
	out := line{
		ID: text(p.MessageID), Type: text(p.Type), Queue: text(l.Queue), Exchange: text(l.Exchange), Key: text(l.Key),
		Reason: text(l.Reason), Error: text(l.Error), Attempts: l.Attempts, Generation: l.Generation,
		Published: momentOf(l.Published()), FirstFailed: momentOf(l.FirstFailed), Died: momentOf(l.Died),
		ContentType: text(p.ContentType), ContentEncoding: text(p.ContentEncoding), CorrelationID: text(p.CorrelationID),
		ReplyTo: text(p.ReplyTo), AppID: text(p.AppID), Priority: p.Priority,
		Headers: TypedTable(Select(p.Headers, func(name string) bool { return name != "CC" })),
	}
	if utf8.Valid(l.Body) {
		readable := string(l.Body)
		out.Body = &readable
	} else {
		out.BodyBase64 = l.Body
	}
	for _, a := range l.History {
		out.History = append(out.History, attemptLine{a.Number, moment(a.At), text(a.Error)})
	}
	return json.Marshal(out)
}

// UnmarshalJSON reads the output of MarshalJSON. Unknown fields are an error, because they would be
// lost.
func (l *Letter) UnmarshalJSON(data []byte) error {
	var in line
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&in); err != nil {
		return err
	}
	body := in.BodyBase64
	if in.Body != nil {
		if in.BodyBase64 != nil {
			return errors.New("has both body and body_base64")
		}
		body = []byte(*in.Body)
	}
	*l = Letter{
		Queue: string(in.Queue), Exchange: string(in.Exchange), Key: string(in.Key), Reason: string(in.Reason), Error: string(in.Error),
		Attempts: in.Attempts, Generation: in.Generation, FirstFailed: in.FirstFailed.time(), Died: in.Died.time(),
		Properties: in.properties(), Body: body,
	}
	for _, a := range in.History {
		l.History = append(l.History, Attempt{a.Number, a.At.time(), string(a.Error)})
	}
	return nil
}

func (in *line) properties() amqp.Properties {
	const persistent = 2
	p := amqp.Properties{Flags: amqp.FlagDeliveryMode, DeliveryMode: persistent, Priority: in.Priority}
	set := func(flag uint16, to *string, value text) {
		if value != "" {
			*to = string(value)
			p.Flags |= flag
		}
	}
	set(amqp.FlagMessageID, &p.MessageID, in.ID)
	set(amqp.FlagType, &p.Type, in.Type)
	set(amqp.FlagContentType, &p.ContentType, in.ContentType)
	set(amqp.FlagContentEncoding, &p.ContentEncoding, in.ContentEncoding)
	set(amqp.FlagCorrelationID, &p.CorrelationID, in.CorrelationID)
	set(amqp.FlagReplyTo, &p.ReplyTo, in.ReplyTo)
	set(amqp.FlagAppID, &p.AppID, in.AppID)
	if in.Priority != 0 {
		p.Flags |= amqp.FlagPriority
	}
	if at := in.Published.time(); !at.IsZero() {
		p.Flags, p.Timestamp = p.Flags|amqp.FlagTimestamp, amqp.Timestamp(at.Unix())
	}
	if len(in.Headers) == 0 {
		return p
	}
	return withHeaders(p, amqp.Table(in.Headers))
}
