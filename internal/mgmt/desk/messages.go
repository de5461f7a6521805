package desk

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

const (
	// defaultCount and maxCount are the usual and the maximum number of messages in an
	// answer.
	defaultCount = 50
	maxCount     = 500
	// maxScanned limits how many messages one request looks at, and maxScannedBytes how
	// much of their bodies it reads.
	maxScanned      = 50_000
	maxScannedBytes = 256 << 20
	// previewBytes is how much of each body a list shows by default, maxPreviewBytes is
	// the maximum, and wholeBytes is the maximum for a single message.
	previewBytes    = 2 << 10
	maxPreviewBytes = 64 << 10
	wholeBytes      = 16 << 20
	// maxAnswerBytes limits the payloads and properties in a list.
	maxAnswerBytes = 4 << 20
	// answerCopies is how many copies of a payload are in memory while it is sent.
	answerCopies = 5
)

// listMessages shows messages without taking them. Its parameters are from (the id to
// begin at), count, truncate (bytes of each payload), and those of a filter. The answer
// contains the id to continue with, which is null at the end.
func (d *Desk) listMessages(q *httpapi.Request) error {
	vhost, name, err := d.queue(q)
	if err != nil {
		return err
	}
	get := q.HTTP.URL.Query().Get
	from, err := d.start(get("from"))
	if err != nil {
		return err
	}
	count, err := atMost(get("count"), defaultCount, maxCount)
	if err != nil {
		return err
	}
	truncate, err := atMost(get("truncate"), previewBytes, maxPreviewBytes)
	if err != nil {
		return err
	}
	f, err := filterOf(get)
	if err != nil {
		return err
	}
	look := d.mayLook(&q.Caller, vhost, name)
	if f.looksInside() && !look {
		return errMayNotRead(name)
	}
	rows, scanned, bytes, shown := []httpapi.Object{}, 0, 0, 0
	next, more, err := d.Broker.Browse(vhost, name, from, max(truncate, f.bodyBytes()), func(m *status.Browsed) bool {
		scanned++
		bytes += len(m.Body)
		if l := letterOf(name, m); f.matches(m, l) {
			rows = append(rows, messageObject(m, l, truncate, look))
			shown += min(len(m.Body), truncate) + len(m.Properties.AppendTo(nil))
		}
		return len(rows) < count && shown < maxAnswerBytes && scanned < maxScanned && bytes < maxScannedBytes && q.HTTP.Context().Err() == nil
	})
	if err != nil {
		return httpapi.ProtocolFailure(err)
	}
	o := httpapi.Object{{"messages", rows}, {"scanned", scanned}, {"next", nil}}
	if more {
		o[2].Value = status.FormatMessageID(next)
	}
	return q.Reply(o)
}

func (d *Desk) start(from string) (status.MessageID, error) {
	if from == "" {
		return d.Start, nil
	}
	id, ok := status.ParseMessageID(from)
	if !ok {
		return 0, httpapi.BadRequest(fmt.Sprintf("%.40q is no id of a message", from))
	}
	return id, nil
}

func atMost(text string, otherwise, most int) (int, error) {
	if text == "" {
		return otherwise, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 || n > most {
		return 0, httpapi.BadRequest(fmt.Sprintf("%.40q is not a number from 0 to %d", text, most))
	}
	return n, nil
}

// getMessage shows one message with its whole body.
func (d *Desk) getMessage(q *httpapi.Request) error {
	vhost, name, err := d.queue(q)
	if err != nil {
		return err
	}
	id, ok := status.ParseMessageID(q.Params[2])
	if !ok {
		return httpapi.ErrNotFound()
	}
	var found httpapi.Object
	size := int64(0)
	_, _, err = d.Broker.Browse(vhost, name, id, 0, func(m *status.Browsed) bool {
		size = m.BodyBytes
		return false
	})
	if err != nil {
		return httpapi.ProtocolFailure(err)
	}
	release, err := d.hold(q.HTTP.Context(), answerCopies*min(size, wholeBytes))
	if err != nil {
		return err
	}
	defer release()
	look := d.mayLook(&q.Caller, vhost, name)
	_, _, err = d.Broker.Browse(vhost, name, id, wholeBytes, func(m *status.Browsed) bool {
		if m.ID == id {
			l := letterOf(name, m)
			if found = messageObject(m, l, wholeBytes, look); look && m.Unreadable == "" {
				found = slices.Insert(found, 2, httpapi.Member{"editable", editable(l)})
			}
		}
		return false
	})
	if err != nil {
		return httpapi.ProtocolFailure(err)
	}
	if found == nil {
		return httpapi.NotFound("the message is not in the queue any more")
	}
	q.Send(http.StatusOK, found)
	return nil
}

// messageObject uses the names of RabbitMQ's answer to get, and adds some. A caller who
// may not see the content gets neither properties nor payload.
func messageObject(m *status.Browsed, l *deadletter.Letter, truncate int, look bool) httpapi.Object {
	o := httpapi.Object{{"id", status.FormatMessageID(m.ID)}, {"state", stateName(m.State)}, {"payload_bytes", m.BodyBytes},
		{"redelivered", m.Redelivered}, {"returned", m.Returned}, {"priority", m.Priority}, {"expires", stamp(m.Expires)},
		{"exchange", m.Exchange}, {"routing_key", m.Key}}
	if m.Unreadable != "" {
		return o.With("unreadable", m.Unreadable)
	}
	if !look {
		if l.Dead() {
			o = o.With("death", httpapi.Object{{"reason", l.Reason}, {"queue", l.Queue}, {"at", stamp(l.Died)}})
		}
		return o.With("hidden", true)
	}
	if l.Dead() {
		o = o.With("death", deathObject(l))
	}
	payload := m.Body[:min(len(m.Body), truncate)]
	text, encoding := string(whole(payload)), "string"
	if !utf8.ValidString(text) {
		text, encoding = base64.StdEncoding.EncodeToString(payload), "base64"
	}
	return append(o, httpapi.Member{"properties", httpapi.PropertiesObject(&m.Properties)}, httpapi.Member{"payload", text},
		httpapi.Member{"payload_encoding", encoding})
}

// deathObject says why a message died. Its history has the toolkit's attempts, or else the server's record.
func deathObject(l *deadletter.Letter) httpapi.Object {
	history := []httpapi.Object{}
	for _, a := range l.History {
		history = append(history, httpapi.Object{{"number", a.Number}, {"at", stamp(a.At)}, {"queue", l.Queue}, {"text", a.Error}})
	}
	if len(history) == 0 {
		for _, d := range l.Deaths {
			history = append(history, httpapi.Object{{"number", d.Count}, {"at", stamp(d.At)}, {"queue", d.Queue}, {"text", d.Reason}})
		}
	}
	return httpapi.Object{{"reason", l.Reason}, {"queue", l.Queue}, {"exchange", l.Exchange}, {"routing_key", l.Key},
		{"error", l.Error}, {"attempts", l.Attempts}, {"at", stamp(l.Died)}, {"history", history}}
}

// stamp formats a time as the management API does: milliseconds since 1970, or null.
func stamp(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return t.UnixMilli()
}

// whole removes an incomplete character at the end of a text that was cut off.
func whole(b []byte) []byte {
	for i := len(b) - 1; i >= 0 && i > len(b)-utf8.UTFMax; i-- {
		if utf8.RuneStart(b[i]) {
			if !utf8.FullRune(b[i:]) {
				return b[:i]
			}
			break
		}
	}
	return b
}
