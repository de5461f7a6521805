package desk

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/core/queue"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// filter selects messages: by the rules for dead letters, and by what only the broker knows. Empty
// fields do not restrict anything.
type filter struct {
	deadletter.Filter
	ids    []status.MessageID // if set, only these; all other fields but job are ignored
	job    string             // the job that has redriven the messages; it applies in addition to ids
	header string             // NAME or NAME=VALUE of any header, also of the broker's
	exact  bool               // an empty reason, origin, error or type selects only messages that have none

	// These are the fields of Filter as they were given.
	messageID, since, until string
}

// texts returns the filter's text fields by the names of their parameters.
func (f *filter) texts() map[string]*string {
	return map[string]*string{"message_id": &f.messageID, "type": &f.Type, "text": &f.Text, "header": &f.header,
		"reason": &f.Reason, "origin": &f.Queue, "error": &f.ErrorKind, "since": &f.since, "until": &f.until}
}

// object returns the text fields that are set.
func (f *filter) object() httpapi.Object {
	o, fields := httpapi.Object{}, f.texts()
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if *fields[name] != "" {
			o = o.With(name, *fields[name])
		}
	}
	return o
}

// maxTextBytes is how much of a body is searched for a text.
const maxTextBytes = 1 << 20

// filterOf reads a filter from the parameters of a query.
func filterOf(get func(name string) string) (*filter, error) {
	f := &filter{}
	for name, to := range f.texts() {
		*to = get(name)
	}
	for name, to := range map[string]*bool{"dead": &f.Dead, "exact": &f.exact} {
		value := get(name)
		if *to = value == "true"; !*to && value != "" && value != "false" {
			return nil, httpapi.BadRequest(name + " has to be true or false")
		}
	}
	return f, f.complete()
}

// parseFilter reads a filter from a JSON object. Nothing, or null, selects every message.
func parseFilter(raw []byte) (*filter, error) {
	f := &filter{}
	if raw == nil || isNull(raw) {
		return f, nil
	}
	var ids []string
	fields := map[string]any{"ids": &ids, "dead": &f.Dead, "exact": &f.exact}
	for name, to := range f.texts() {
		fields[name] = to
	}
	if _, err := decodeObject(raw, "filter", fields); err != nil {
		return nil, err
	}
	if ids != nil && len(ids) == 0 {
		return nil, httpapi.BadRequest("ids has to be a list of ids, and not an empty one")
	}
	for _, s := range ids {
		id, ok := status.ParseMessageID(s)
		if !ok {
			return nil, httpapi.BadRequest(fmt.Sprintf("%.40q is no id of a message", s))
		}
		f.ids = append(f.ids, id)
	}
	slices.Sort(f.ids)
	return f, f.complete()
}

// complete sets the fields of Filter that are given in another form.
func (f *filter) complete() error {
	if f.messageID != "" {
		f.IDs = []string{f.messageID}
	}
	for text, to := range map[*string]*time.Time{&f.since: &f.Since, &f.until: &f.Until} {
		if *text == "" {
			continue
		}
		at, err := time.Parse(time.RFC3339Nano, *text)
		if err != nil || at.IsZero() && to == &f.Until { // the zero time would be no bound
			return httpapi.BadRequest(fmt.Sprintf("%.40q is not a time such as 2026-12-24T18:00:00Z", *text))
		}
		*to = at
	}
	return nil
}

// bodyBytes is how much of each body the filter needs.
func (f *filter) bodyBytes() int {
	if f.Text != "" {
		return maxTextBytes
	}
	return 0
}

// letterOf reads a message of a queue by the rules for dead letters.
func letterOf(queue string, m *status.Browsed) *deadletter.Letter {
	l := deadletter.Read(queue, deadletter.Message{Exchange: m.Exchange, Key: m.Key, Properties: m.Properties, Body: m.Body})
	return &l
}

// matches tells whether the filter selects m, whose letter is l.
func (f *filter) matches(m *status.Browsed, l *deadletter.Letter) bool {
	if job, _ := m.Properties.Headers.Get(deadletter.HeaderJob); f.job != "" && job != f.job {
		return false
	}
	if f.ids != nil {
		_, found := slices.BinarySearch(f.ids, m.ID)
		return found
	}
	if f.exact && groupOf(l) != (group{f.Reason, f.Queue, f.ErrorKind, f.Type}) {
		return false
	}
	return (f.header == "" || deadletter.HasHeader(m.Properties.Headers, f.header)) && f.Matches(l)
}

func (f *filter) selectsAll() bool {
	return !f.looksInside() && f.ids == nil && !f.Dead && f.job+f.Reason+f.Queue == ""
}

// looksInside tells whether the answer reveals something about the content of messages.
func (f *filter) looksInside() bool {
	return f.exact || f.messageID+f.Type+f.Text+f.header+f.ErrorKind+f.since+f.until != ""
}

func stateName(s queue.State) string {
	return [...]string{queue.Ready: "ready", queue.Out: "unacked", queue.Delayed: "delayed", queue.DeadLettering: "dead"}[s]
}
