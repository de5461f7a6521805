package httpapi

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"

	"github.com/warrenmq/warren/internal/core/amqp"
)

// PropertiesObject returns the properties that a message has, and leaves out the others.
func PropertiesObject(p *amqp.Properties) Object {
	o := Object{}
	for _, x := range []struct {
		flag  uint16
		name  string
		value any
	}{
		{amqp.FlagContentType, "content_type", p.ContentType}, {amqp.FlagContentEncoding, "content_encoding", p.ContentEncoding},
		{amqp.FlagHeaders, "headers", headersRow(p.Headers)}, {amqp.FlagDeliveryMode, "delivery_mode", p.DeliveryMode},
		{amqp.FlagPriority, "priority", p.Priority}, {amqp.FlagCorrelationID, "correlation_id", p.CorrelationID},
		{amqp.FlagReplyTo, "reply_to", p.ReplyTo}, {amqp.FlagExpiration, "expiration", p.Expiration},
		{amqp.FlagMessageID, "message_id", p.MessageID}, {amqp.FlagTimestamp, "timestamp", p.Timestamp},
		{amqp.FlagType, "type", p.Type}, {amqp.FlagUserID, "user_id", p.UserID}, {amqp.FlagAppID, "app_id", p.AppID},
		{amqp.FlagClusterID, "cluster_id", p.ClusterID},
	} {
		if p.Flags&x.flag != 0 {
			o = o.With(x.name, x.value)
		}
	}
	return o
}

// ParseProperties reads properties. Like RabbitMQ, it ignores unknown names.
func ParseProperties(v any) (p amqp.Properties, err error) {
	given, ok := v.(map[string]any)
	if !ok {
		if list, isList := v.([]any); isList && len(list) == 0 {
			return p, nil // PHP encodes an empty object like this
		}
		return p, BadRequest("properties has to be an object")
	}
	texts := map[string]struct {
		flag  uint16
		field *string
	}{
		"content_type": {amqp.FlagContentType, &p.ContentType}, "content_encoding": {amqp.FlagContentEncoding, &p.ContentEncoding},
		"correlation_id": {amqp.FlagCorrelationID, &p.CorrelationID}, "reply_to": {amqp.FlagReplyTo, &p.ReplyTo},
		"expiration": {amqp.FlagExpiration, &p.Expiration}, "message_id": {amqp.FlagMessageID, &p.MessageID},
		"type": {amqp.FlagType, &p.Type}, "user_id": {amqp.FlagUserID, &p.UserID}, "app_id": {amqp.FlagAppID, &p.AppID},
		"cluster_id": {amqp.FlagClusterID, &p.ClusterID},
	}
	for name, value := range given {
		if t, isText := texts[name]; isText {
			s, isString := value.(string)
			switch {
			case !isString:
				return p, BadRequest([]string{"not_string", name})
			case len(s) > math.MaxUint8:
				return p, BadRequest(fmt.Sprintf("the property %s has %d bytes, at most 255 are allowed", name, len(s)))
			}
			*t.field = s
			p.Flags |= t.flag
			continue
		}
		if err := setProperty(&p, name, value); err != nil {
			return p, err
		}
	}
	return p, nil
}

// setProperty sets one of the properties that are not strings.
func setProperty(p *amqp.Properties, name string, value any) (err error) {
	var flag uint16
	var n int
	switch name {
	case "headers":
		flag = amqp.FlagHeaders
		p.Headers, err = headersOf(value)
	case "delivery_mode":
		flag = amqp.FlagDeliveryMode
		n, err = smallInteger(name, value)
		p.DeliveryMode = uint8(n)
	case "priority":
		flag = amqp.FlagPriority
		n, err = smallInteger(name, value)
		p.Priority = uint8(n)
	case "timestamp":
		flag = amqp.FlagTimestamp
		n, err = integer(name, value, 1<<53)
		p.Timestamp = amqp.Timestamp(n)
	}
	p.Flags |= flag
	return err
}

func headersOf(value any) (amqp.Table, error) {
	switch v := value.(type) {
	case map[string]any:
		return ParseTable(v, 1)
	case []any:
		if len(v) == 0 {
			return nil, nil // PHP encodes an empty object like this
		}
	}
	return nil, BadRequest("headers has to be an object")
}

// headersRow returns the headers of a message. If a key occurs twice, the first value is
// used, as in RabbitMQ. In other tables it is the last one.
func headersRow(t amqp.Table) any {
	o := make(Object, 0, len(t))
	seen := make(map[string]bool, len(t))
	for i := range t {
		if !seen[t[i].Key] {
			seen[t[i].Key] = true
			o = o.With(t[i].Key, t[i].Value)
		}
	}
	return o
}

func smallInteger(name string, value any) (int, error) { return integer(name, value, math.MaxUint8) }

// integer reads a property that is a number from 0 to most.
func integer(name string, value any, most int) (int, error) {
	number, ok := value.(json.Number)
	if !ok {
		return 0, BadRequest([]string{"not_int", name})
	}
	n, err := number.Int64()
	if err != nil {
		return 0, BadRequest([]string{"not_int", name})
	}
	if n < 0 || n > int64(most) {
		return 0, BadRequest(fmt.Sprintf("the property %s is %d, it has to be from 0 to %d", name, n, most))
	}
	return int(n), nil
}

// ParseTable converts a JSON object to a field table. JSON objects have no order, so the
// keys are sorted.
func ParseTable(fields map[string]any, depth int) (amqp.Table, error) {
	if depth > amqp.MaxTableDepth {
		return nil, BadRequest(fmt.Sprintf("values are nested deeper than %d", amqp.MaxTableDepth))
	}
	var t amqp.Table
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		if len(key) > math.MaxUint8 {
			return nil, BadRequest("a key is longer than 255 bytes")
		}
		v, err := fieldOf(fields[key], depth)
		if err != nil {
			return nil, err
		}
		t = append(t, amqp.Field{Key: key, Value: v})
	}
	return t, nil
}

// fieldOf converts a JSON value to a field value, with the types that RabbitMQ chooses.
func fieldOf(v any, depth int) (any, error) {
	switch v := v.(type) {
	case json.Number:
		if n, err := v.Int64(); err == nil {
			return n, nil
		}
		f, err := v.Float64()
		if err != nil {
			return nil, BadRequest("the number " + v.String() + " is too large")
		}
		return f, nil
	case map[string]any:
		return ParseTable(v, depth+1)
	case []any:
		if depth >= amqp.MaxTableDepth {
			return nil, BadRequest(fmt.Sprintf("values are nested deeper than %d", amqp.MaxTableDepth))
		}
		a := make(amqp.Array, len(v))
		for i := range v {
			x, err := fieldOf(v[i], depth+1)
			if err != nil {
				return nil, err
			}
			a[i] = x
		}
		return a, nil
	case nil:
		return nil, BadRequest("null_not_allowed")
	}
	return v, nil // strings and bools stay as they are
}
