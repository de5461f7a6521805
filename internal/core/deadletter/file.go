package deadletter

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/warrenmq/warren/internal/core/amqp"
)

const (
	persistent = 2 // the delivery mode
	// exactHeader is mover.ExactHeader, which is no header of the message.
	exactHeader = "x-warren-exact"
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
	DeliveryMode    *uint8        `json:"delivery_mode,omitempty"` // if it is not persistent; 0 for none
	Expiration      text          `json:"expiration,omitempty"`
	UserID          text          `json:"user_id,omitempty"`
	ClaimedUserID   text          `json:"claimed_user_id,omitempty"` // Letter.User
	ClusterID       text          `json:"cluster_id,omitempty"`
	Empty           []string      `json:"empty,omitempty"` // the properties that are present with a zero value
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
// base64.
func (l *Letter) MarshalJSON() ([]byte, error) {
	p := &l.Properties
	out := line{
		ID: text(p.MessageID), Type: text(p.Type), Queue: text(l.Queue), Exchange: text(l.Exchange), Key: text(l.Key),
		Reason: text(l.Reason), Error: text(l.Error), Attempts: l.Attempts, Generation: l.Generation,
		Published: momentOf(l.Published()), FirstFailed: momentOf(l.FirstFailed), Died: momentOf(l.Died),
		ContentType: text(p.ContentType), ContentEncoding: text(p.ContentEncoding), CorrelationID: text(p.CorrelationID),
		ReplyTo: text(p.ReplyTo), AppID: text(p.AppID), Priority: p.Priority,
		Expiration: text(p.Expiration), UserID: text(p.UserID), ClaimedUserID: text(l.User), ClusterID: text(p.ClusterID),
		Headers: TypedTable(Select(p.Headers, func(name string) bool { return name != exactHeader })),
	}
	if p.DeliveryMode != persistent {
		out.DeliveryMode = &p.DeliveryMode
	}
	for _, f := range plainProperties(p) {
		if !f.given && p.Flags&f.flag != 0 {
			out.Empty = append(out.Empty, f.name)
		}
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
	if err := checkText(data); err != nil {
		return err
	}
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
	properties, err := in.properties()
	if err != nil {
		return err
	}
	*l = Letter{
		Queue: string(in.Queue), Exchange: string(in.Exchange), Key: string(in.Key), Reason: string(in.Reason), Error: string(in.Error),
		Attempts: in.Attempts, Generation: in.Generation, FirstFailed: in.FirstFailed.time(), Died: in.Died.time(),
		User: string(in.ClaimedUserID), Properties: properties, Body: body,
	}
	for _, a := range in.History {
		l.History = append(l.History, Attempt{a.Number, a.At.time(), string(a.Error)})
	}
	return nil
}

// escapes matches the escapes of JSON. Its group is a half of a surrogate pair without the other.
var escapes = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)|\\.`)

// checkText refuses what package json would read without an error, but as something else.
func checkText(data []byte) error {
	if !bytes.HasPrefix(bytes.TrimSpace(data), []byte("{")) {
		return errors.New("it is not a JSON object: an export has one object for each dead letter, and no list around them")
	}
	if !utf8.Valid(data) {
		return errors.New("it is not UTF-8: convert the file, for example with iconv -f latin1 -t utf8; a body of other bytes belongs in body_base64")
	}
	for _, escape := range escapes.FindAllSubmatch(data, -1) {
		if half := escape[1]; half != nil {
			return fmt.Errorf("%s is only half of a character; a body that is not UTF-8 belongs in body_base64", half)
		}
	}
	return nil
}

func (in *line) properties() (amqp.Properties, error) {
	p := amqp.Properties{
		ContentType: string(in.ContentType), ContentEncoding: string(in.ContentEncoding), DeliveryMode: persistent, Priority: in.Priority,
		CorrelationID: string(in.CorrelationID), ReplyTo: string(in.ReplyTo), Expiration: string(in.Expiration), MessageID: string(in.ID),
		Type: string(in.Type), UserID: string(in.UserID), AppID: string(in.AppID), ClusterID: string(in.ClusterID),
	}
	if in.DeliveryMode != nil {
		p.DeliveryMode = *in.DeliveryMode
	}
	p.Flags = Given(&p)
	plain := plainProperties(&p)
	for _, name := range in.Empty {
		i := slices.IndexFunc(plain, func(f property) bool { return f.name == name })
		if i < 0 {
			return p, fmt.Errorf("empty: %q is not a property", name)
		}
		p.Flags |= plain[i].flag
	}
	if at := in.Published.time(); !at.IsZero() {
		p.Flags, p.Timestamp = p.Flags|amqp.FlagTimestamp, amqp.Timestamp(at.Unix())
	}
	if len(in.Headers) == 0 {
		return p, nil
	}
	return withHeaders(p, amqp.Table(in.Headers)), nil
}

// property is a property under its name in a line. given means that its value is not zero.
type property struct {
	name  string
	flag  uint16
	given bool
}

// plainProperties returns the properties other than the headers and the timestamp.
func plainProperties(p *amqp.Properties) []property {
	return []property{
		{"id", amqp.FlagMessageID, p.MessageID != ""},
		{"type", amqp.FlagType, p.Type != ""},
		{"content_type", amqp.FlagContentType, p.ContentType != ""},
		{"content_encoding", amqp.FlagContentEncoding, p.ContentEncoding != ""},
		{"correlation_id", amqp.FlagCorrelationID, p.CorrelationID != ""},
		{"reply_to", amqp.FlagReplyTo, p.ReplyTo != ""},
		{"app_id", amqp.FlagAppID, p.AppID != ""},
		{"priority", amqp.FlagPriority, p.Priority != 0},
		{"delivery_mode", amqp.FlagDeliveryMode, p.DeliveryMode != 0},
		{"expiration", amqp.FlagExpiration, p.Expiration != ""},
		{"user_id", amqp.FlagUserID, p.UserID != ""},
		{"cluster_id", amqp.FlagClusterID, p.ClusterID != ""},
	}
}

// Given returns the flags of the properties whose value is not zero, other than the headers and the timestamp.
func Given(p *amqp.Properties) (flags uint16) {
	for _, f := range plainProperties(p) {
		if f.given {
			flags |= f.flag
		}
	}
	return flags
}
