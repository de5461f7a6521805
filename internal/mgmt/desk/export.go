package desk

import (
	"net/http"

	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// exportBytes is how much of an export is collected before it is sent.
const exportBytes = 1 << 20

// exportDeadLetters sends dead letters as lines of JSON, in the form that warren dlq
// import reads. The messages stay in the queue. The parameters are those of a filter.
// Messages that arrive during the export are not included.
func (d *Desk) exportDeadLetters(q *httpapi.Request) error {
	vhost, name, err := d.queue(q)
	if err != nil {
		return err
	}
	if !d.mayLook(&q.Caller, vhost, name) {
		return errMayNotRead(name)
	}
	h := d.Broker.Queue(vhost, name)
	if h == nil {
		return httpapi.ErrNotFound()
	}
	release, err := d.hold(q.HTTP.Context(), answerCopies*wholeBytes)
	if err != nil {
		return err
	}
	defer release()
	f, err := filterOf(q.HTTP.URL.Query().Get)
	if err != nil {
		return err
	}
	f.Dead = true
	s := h.Status()
	left := s.Ready + s.Unacked + s.Delayed + s.DeadLettering
	out := q.Stream("application/x-ndjson")
	for from, more := d.Start, q.HTTP.Method != http.MethodHead; more && left > 0; {
		var lines []byte
		from, more, err = d.Broker.Browse(vhost, name, from, wholeBytes, func(m *status.Browsed) bool {
			left--
			if l := letterOf(name, m); f.matches(m, l) || m.Unreadable != "" {
				lines = append(append(lines, exportLine(m, l)...), '\n')
			}
			return left > 0 && len(lines) < exportBytes
		})
		if err != nil {
			panic(http.ErrAbortHandler) // so the client sees that the end is missing
		}
		if out.Send(lines) != nil {
			return nil // the client has gone
		}
	}
	return nil
}

// exportLine formats a dead letter. A message that cannot be exported gets a line that an import
// refuses, so that nobody takes the file for complete.
func exportLine(m *status.Browsed, l *deadletter.Letter) []byte {
	if m.Unreadable == "" && m.BodyBytes <= int64(len(m.Body)) {
		if line, err := l.MarshalJSON(); err == nil {
			return line
		}
	}
	return httpapi.AppendJSON(nil, httpapi.Object{{"not_exported", status.FormatMessageID(m.ID)}})
}
