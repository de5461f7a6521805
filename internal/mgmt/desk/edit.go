package desk

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/deadletter"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

// edit says what to change in each message.
type edit struct {
	body []byte // nil: do not change it
	// properties replace those of the message, unless they are nil. JSON has fewer types than AMQP, so
	// apply takes the types from the message. Until then the headers are in headers, as JSON has them.
	properties *amqp.Properties
	headers    map[string]any
}

func parseEdit(raw []byte) (*edit, error) {
	var payload *string
	var properties json.RawMessage
	encoding := "string"
	_, err := decodeObject(raw, "edit", map[string]any{"payload": &payload, "payload_encoding": &encoding, "properties": &properties})
	e := &edit{}
	switch {
	case err != nil:
		return nil, err
	case encoding != "string" && encoding != "base64":
		return nil, httpapi.BadRequest("payload_encoding has to be string or base64")
	case payload != nil && encoding == "base64":
		if e.body, err = base64.StdEncoding.DecodeString(*payload); err != nil {
			return nil, httpapi.BadRequest("payload is not in base64: " + err.Error())
		}
	case payload != nil:
		e.body = []byte(*payload)
	}
	if properties == nil {
		return e, nil
	}
	return e, e.parseProperties(properties)
}

func (e *edit) parseProperties(raw []byte) error {
	d := json.NewDecoder(bytes.NewReader(raw))
	d.UseNumber()
	var v any
	if err := d.Decode(&v); err != nil {
		return httpapi.BadRequest("not_json")
	}
	given, _ := v.(map[string]any)
	known := httpapi.PropertiesObject(&amqp.Properties{Flags: math.MaxUint16})
	for name := range given {
		if _, ok := known.Get(name); !ok { // a mistyped name would remove the property
			return httpapi.BadRequest(fmt.Sprintf("a message has no property %.40q", name))
		}
	}
	// A message can have void headers and timestamps of 64 bits, which ParseProperties refuses.
	if headers, ok := given["headers"].(map[string]any); ok {
		e.headers, given["headers"] = headers, withoutNull(headers)
	}
	number, _ := given["timestamp"].(json.Number)
	timestamp, err := strconv.ParseUint(string(number), 10, 64)
	if err == nil {
		given["timestamp"] = json.Number("0")
	}
	p, err := httpapi.ParseProperties(v)
	p.Timestamp = amqp.Timestamp(timestamp)
	e.properties = &p
	return err
}

// withoutNull returns a copy of a JSON value with false for each null.
func withoutNull(v any) any {
	switch v := v.(type) {
	case nil:
		return false
	case map[string]any:
		object := make(map[string]any, len(v))
		for name := range v {
			object[name] = withoutNull(v[name])
		}
		return object
	case []any:
		list := make([]any, len(v))
		for i := range v {
			list[i] = withoutNull(v[i])
		}
		return list
	}
	return v
}

// apply returns the properties that replace those of a message. What looks the same in JSON is as it was.
func (e *edit) apply(was *amqp.Properties) amqp.Properties {
	if e.properties == nil {
		return *was
	}
	p := *e.properties
	p.Headers = editedTable(e.headers, was.Headers, true)
	old := textsOf(was)
	for i, s := range textsOf(&p) {
		if shown(*old[i]) == *s {
			*s = *old[i]
		}
	}
	return p
}

func textsOf(p *amqp.Properties) []*string {
	return []*string{&p.ContentType, &p.ContentEncoding, &p.CorrelationID, &p.ReplyTo, &p.Expiration, &p.MessageID, &p.Type, &p.UserID, &p.AppID, &p.ClusterID}
}

// shown returns what a reader of the API's JSON gets for a text, which differs if that is not UTF-8.
func shown(s string) (text string) {
	_ = json.Unmarshal(httpapi.AppendJSON(nil, s), &text) // it is a JSON string
	return text
}

// editedTable returns the table that given describes. Its fields keep the order of was, and new ones follow.
// Of fields with the same name JSON shows one, the first if firstShown and else the last; the others stay.
func editedTable(given map[string]any, was amqp.Table, firstShown bool) amqp.Table {
	t, at := amqp.Table{}, map[string]int{}
	for _, f := range was {
		name := shown(f.Key)
		if _, stays := given[name]; !stays {
			continue
		}
		if _, repeated := at[name]; !repeated || !firstShown {
			at[name] = len(t)
		}
		t = append(t, f)
	}
	var added []string
	for name, value := range given {
		if i, ok := at[name]; ok {
			t[i].Value = editedValue(value, t[i].Value)
		} else {
			added = append(added, name)
		}
	}
	slices.Sort(added)
	for _, name := range added {
		t = append(t, amqp.Field{Key: name, Value: editedValue(given[name], nil)})
	}
	return t
}

// editedValue returns the value that given describes, with the type of was if that can hold it: a consumer in Java that
// expects an Integer fails if it gets a Long.
func editedValue(given, was any) any {
	switch given := given.(type) {
	case map[string]any:
		table, _ := was.(amqp.Table)
		return editedTable(given, table, false)
	case []any:
		old, _ := was.(amqp.Array)
		list := make(amqp.Array, len(given))
		for i := range given {
			var before any
			if len(old) > 0 {
				before = old[min(i, len(old)-1)]
			}
			list[i] = editedValue(given[i], before)
		}
		return list
	case string:
		if b, ok := was.([]byte); ok {
			return []byte(editedValue(given, string(b)).(string))
		}
		if s, ok := was.(string); ok && shown(s) == given {
			return s
		}
	case json.Number:
		return editedNumber(given, was)
	}
	return given
}

func editedNumber(given json.Number, was any) any {
	if string(httpapi.AppendJSON(nil, was)) == string(given) {
		return was
	}
	n, err := given.Int64()
	whole := err == nil
	f, _ := given.Float64() // parseProperties has checked it
	switch was := was.(type) {
	case float32:
		if math.Abs(f) <= math.MaxFloat32 {
			return float32(f)
		}
	case float64:
		return f
	case amqp.Decimal:
		if d, ok := decimalOf(f, was.Scale); ok {
			return d
		}
	}
	if !whole {
		return f
	}
	for _, v := range []any{int8(n), uint8(n), int16(n), uint16(n), int32(n), uint32(n)} {
		if fitted, _ := amqp.Int(v); fitted == n && amqp.TypeName(v) == amqp.TypeName(was) {
			return v
		}
	}
	if _, ok := was.(amqp.Timestamp); ok && n >= 0 {
		return amqp.Timestamp(n)
	}
	return n
}

// decimalOf returns f as a decimal with at least that scale.
func decimalOf(f float64, scale uint8) (amqp.Decimal, bool) {
	r, _ := new(big.Rat).SetString(strconv.FormatFloat(f, 'f', -1, 64))
	ten := big.NewRat(10, 1)
	for s := range uint8(math.MaxUint8) {
		if s >= scale && r.IsInt() {
			n := r.Num()
			return amqp.Decimal{Scale: s, Value: int32(n.Int64())}, n.BitLen() < 32
		}
		r.Mul(r, ten)
	}
	return amqp.Decimal{}, false
}

// editable returns the properties that an editor offers, as the text of their JSON: a page that parsed
// them would round large integers. It leaves out the headers that the broker, the toolkit or a job has set.
func editable(l *deadletter.Letter) string {
	p := l.Properties
	p.Flags |= amqp.FlagHeaders
	p.Headers = deadletter.Select(p.Headers, func(name string) bool { return name != hdrEdited })
	return string(httpapi.AppendJSON(nil, httpapi.PropertiesObject(&p)))
}
