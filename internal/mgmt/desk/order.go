package desk

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/warrenmq/warren/internal/auth/rights"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

const (
	// maxRate is the maximum rate of a job in messages per second.
	maxRate = 1_000_000
	// maxOrderBytes is the longest order with which a job can be resumed.
	maxOrderBytes = 16 << 10
)

// order says what a job has to do.
type order struct {
	action      string // redrive, undo, move, copy or delete
	vhost, name string // the queue
	user        rights.User
	anyUserID   bool // the user may keep the user ids of others in messages
	filter      *filter
	target      *target // nil: for redrive, the queue where each message died
	edit        *edit
	rate        int // messages per second, 0 for no limit
	dryRun      bool
	skipCopies  bool   // a redrive sends only the first of several copies of a dead letter
	job         string // the id of the job that is undone or resumed
	resumes     *job   // the job of which this one does the rest, or nil
	after       string // a resumed copy begins after the message with this id; "" means at the head
	body        []byte // the order as JSON, with which the job can be resumed
	shortened   bool   // body lacks filter and edit, so the job cannot be resumed
}

// target is the destination of messages.
type target struct{ exchange, key string }

// decodeObject decodes the members of a JSON object into the typed fields with their names, and
// returns the names that were there. Any member might have been meant to protect messages, so unlike
// package json it refuses one that is unknown, spelled otherwise, repeated, or null. Only a
// json.RawMessage takes null.
func decodeObject(raw []byte, what string, fields map[string]any) (given []string, err error) {
	d := json.NewDecoder(bytes.NewReader(raw))
	if first, err := d.Token(); err != nil || first != json.Delim('{') {
		return nil, httpapi.BadRequest(what + " has to be an object")
	}
	for d.More() {
		token, err := d.Token()
		var value json.RawMessage
		if err != nil || d.Decode(&value) != nil {
			return nil, httpapi.BadRequest("not_json")
		}
		name, _ := token.(string)
		field := fields[name]
		_, takesNull := field.(*json.RawMessage)
		switch {
		case field == nil:
			return nil, httpapi.BadRequest(fmt.Sprintf("%s has no %.40q", what, name))
		case slices.Contains(given, name):
			return nil, httpapi.BadRequest(fmt.Sprintf("%s has %q twice", what, name))
		case isNull(value) && !takesNull, json.Unmarshal(value, field) != nil:
			return nil, httpapi.BadRequest(fmt.Sprintf("%s of %s has to be %s", name, what, typeName(field)))
		}
		given = append(given, name)
	}
	return given, nil
}

func isNull(value []byte) bool { return string(value) == "null" }

func typeName(field any) string {
	switch field.(type) {
	case *bool:
		return "true or false"
	case *int:
		return "a whole number"
	case *[]string:
		return "a list of strings"
	}
	return "a string"
}

// decode reads an order from the body of a request, and returns the names of its members.
func (o *order) decode(raw []byte) (given []string, err error) {
	var filter, target, edit json.RawMessage
	given, err = decodeObject(raw, "a job", map[string]any{"action": &o.action, "filter": &filter, "target": &target, "edit": &edit,
		"rate": &o.rate, "job": &o.job, "dry_run": &o.dryRun, "skip_duplicates": &o.skipCopies})
	if err == nil {
		o.filter, err = parseFilter(filter)
	}
	if err == nil && target != nil {
		o.target, err = parseTarget(target)
	}
	if err == nil && edit != nil {
		o.edit, err = parseEdit(edit)
	}
	return given, err
}

// read decodes an order and checks that its members fit together.
func (o *order) read(raw []byte) error {
	if _, err := o.decode(raw); err != nil {
		return err
	}
	switch {
	case !slices.Contains([]string{"redrive", "undo", "move", "copy", "delete"}, o.action):
		return httpapi.BadRequest("action has to be redrive, undo, move, copy, delete or resume")
	case o.rate < 0 || o.rate > maxRate:
		return httpapi.BadRequest(fmt.Sprintf("rate has to be a number of messages a second, from 0 (no limit) to %d", maxRate))
	case (o.action == "undo") != (o.job != ""):
		return httpapi.BadRequest("undo and resume need a job, and no other action has one")
	case o.action == "undo" && (o.target != nil || o.edit != nil):
		return httpapi.BadRequest("undo has neither target nor edit")
	case o.target == nil && !o.dryRun && (o.action == "move" || o.action == "copy"):
		return httpapi.BadRequest(o.action + " needs a target")
	case o.target != nil && o.action == "delete":
		return httpapi.BadRequest("delete has no target")
	case o.skipCopies && o.action != "redrive":
		return httpapi.BadRequest("only redrive has skip_duplicates")
	case o.action != "redrive" && o.target != nil && o.target.exchange == "" && o.target.key == o.name:
		return httpapi.BadRequest("the target is the queue itself")
	}
	if o.action == "redrive" {
		o.filter.Dead = true
	}
	return nil
}

// parseTarget reads {"queue": NAME} or {"exchange": NAME, "routing_key": KEY}.
func parseTarget(raw []byte) (*target, error) {
	var t target
	var queue string
	given, err := decodeObject(raw, "target", map[string]any{"queue": &queue, "exchange": &t.exchange, "routing_key": &t.key})
	switch {
	case err != nil:
		return nil, err
	case max(len(queue), len(t.exchange), len(t.key)) > maxNameBytes:
		return nil, httpapi.BadRequest(fmt.Sprintf("the names in target have at most %d bytes", maxNameBytes))
	case len(given) == 1 && queue != "":
		return &target{key: queue}, nil
	case len(given) == 2 && !slices.Contains(given, "queue") && t != (target{}):
		return &t, nil
	}
	return nil, httpapi.BadRequest(`target has to be {"queue": NAME} or {"exchange": NAME, "routing_key": KEY}`)
}

// maxNameBytes is the longest name that AMQP can carry. A longer one would be cut, and name something else.
const maxNameBytes = 255

// rewritten returns a JSON object, which has been read before, with the changes of a function.
func rewritten(raw []byte, change func(members map[string]json.RawMessage)) []byte {
	members := map[string]json.RawMessage{}
	if json.Unmarshal(raw, &members) != nil || members == nil {
		return raw
	}
	change(members)
	out, _ := json.Marshal(members) // they are JSON
	return out
}

// keep notes the order, so that the job can be resumed.
func (o *order) keep(raw []byte) {
	o.shortened = len(raw) > maxOrderBytes
	o.body = rewritten(raw, func(members map[string]json.RawMessage) {
		maps.DeleteFunc(members, func(name string, _ json.RawMessage) bool {
			return name == "dry_run" || o.shortened && (name == "filter" || name == "edit")
		})
	})
}

// restore reads the order that keep has noted. Earlier versions took values of the wrong type. Such a
// job stays on the list, but cannot be resumed unless its meaning is plain.
func (o *order) restore() error {
	o.body = rewritten(o.body, func(members map[string]json.RawMessage) {
		var rate string
		if json.Unmarshal(members["rate"], &rate) == nil {
			n, _ := strconv.Atoi(rate) // it was checked in that way
			members["rate"] = strconv.AppendInt(nil, int64(n), 10)
		}
		if json.Unmarshal(members["job"], new(string)) != nil || isNull(members["job"]) {
			delete(members, "job")
		}
	})
	if o.read(o.body) == nil {
		return nil
	}
	o.shortened, o.edit = true, nil
	o.body = rewritten(o.body, func(members map[string]json.RawMessage) {
		delete(members, "filter")
		delete(members, "edit")
	})
	return o.read(o.body)
}
