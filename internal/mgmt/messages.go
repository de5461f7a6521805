package mgmt

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"unicode/utf8"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/mgmt/httpapi"
)

const (
	// maxGetMessages limits how many messages one request can get, and maxGetBytes their
	// total size. The messages beyond that stay in the queue.
	maxGetMessages = 10_000
	maxGetBytes    = 64 << 20
)

// integerOf reads a number from 0 to 2^53, with or without quotes, because rabbitmqadmin
// writes them.
func integerOf(v any) (int, error) {
	text := fmt.Sprint(v)
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 || n > 1<<53 {
		return 0, httpapi.BadRequest([]string{"not_integer", text})
	}
	return int(n), nil
}

func disposalOf(ackmode any) (status.Disposal, error) {
	switch ackmode {
	case "ack_requeue_true":
		return status.PutBack, nil
	case "reject_requeue_true":
		return status.PutBackFailed, nil
	case "ack_requeue_false":
		return status.Take, nil
	case "reject_requeue_false":
		return status.Reject, nil
	}
	return 0, httpapi.BadRequest(fmt.Sprintf("Invalid ackmode value: %v. Valid values are: ack_requeue_true, "+
		"ack_requeue_false, reject_requeue_true, reject_requeue_false", ackmode))
}

// getMessages is POST …/get. It gets messages and requeues them, unless the request asks
// to remove them.
func (q *request) getMessages() error {
	h, err := q.queue()
	if err != nil {
		if isMissing(err) {
			return httpapi.NotFound("queue_not_found")
		}
		return err
	}
	body, err := q.Body("ackmode", "count", "encoding")
	if err != nil {
		return err
	}
	count, err := integerOf(body["count"])
	if err != nil {
		return err
	}
	what, err := disposalOf(body["ackmode"])
	if err != nil {
		return err
	}
	encoding := body["encoding"]
	if encoding != "auto" && encoding != "base64" {
		return httpapi.BadRequest("Unsupported encoding. Please use auto or base64.")
	}
	truncate := -1
	if v, ok := body["truncate"]; ok {
		if truncate, err = integerOf(v); err != nil {
			return err
		}
	}
	noWait, cancel := context.WithCancel(q.HTTP.Context())
	cancel()
	answer, bytes := []byte{'['}, 0
	var releases []func()
	uncounted := 0
	defer func() {
		for _, release := range releases {
			release()
		}
	}()
	err = q.api.Messages.GetMessages(q.Params[0], h.Name(), q.Caller.User, min(count, maxGetMessages), what, func(m status.Message) bool {
		if len(answer) > 1 {
			answer = append(answer, ',')
		}
		before := len(answer)
		answer = httpapi.AppendJSON(answer, messageRow(&m, encoding == "base64", truncate))
		size := max(len(m.Body), len(answer)-before) // headers can be larger than the body
		bytes += size
		if uncounted += size; uncounted > countBytes {
			release, ok := q.api.Messages.HoldMemory(noWait, answerCopies*int64(uncounted))
			if !ok {
				return false // answer with the messages so far; the others stay in the queue
			}
			releases, uncounted = append(releases, release), 0
		}
		return bytes < maxGetBytes
	})
	var e *amqp.Error
	if errors.As(err, &e) && e.Code == amqp.AccessRefused {
		return httpapi.NotAuthorised(e.Error())
	}
	if err != nil {
		return protocolFailure(err)
	}
	q.SendJSON(http.StatusOK, append(answer, ']'))
	return nil
}

// countBytes is how much is added to an answer before its memory is counted again.
const countBytes = 64 << 10

// answerCopies is how many copies of a message's body can be in memory while it is sent.
// The answer's buffer grows by doubling, and the body may be in base64.
const answerCopies = 5

func isMissing(err error) bool {
	var f *httpapi.Failure
	return errors.As(err, &f) && f.Err == "Object Not Found"
}

// protocolFailure converts an AMQP error to RabbitMQ's answer here.
func protocolFailure(err error) error {
	var e *amqp.Error
	if !errors.As(err, &e) {
		return err
	}
	return httpapi.BadRequest(fmt.Sprintf("%d %s", e.Code, e.Error()))
}

func messageRow(m *status.Message, inBase64 bool, truncate int) object {
	payload := m.Body
	if truncate >= 0 && truncate < len(payload) {
		payload = payload[:truncate]
	}
	text, encoding := string(payload), "string"
	if inBase64 || !utf8.Valid(payload) {
		text, encoding = base64.StdEncoding.EncodeToString(payload), "base64"
	}
	var properties any = []any{} // RabbitMQ's value if there are none
	if o := httpapi.PropertiesObject(&m.Properties); len(o) > 0 {
		properties = o
	}
	return object{
		{"payload_bytes", len(m.Body)}, {"redelivered", m.Redelivered}, {"exchange", m.Exchange}, {"routing_key", m.Key},
		{"message_count", m.Left}, {"properties", properties}, {"payload", text}, {"payload_encoding", encoding},
	}
}

// publishMessage is POST …/publish.
func (q *request) publishMessage() error {
	vhost, err := q.VHost(0)
	if err != nil {
		return err
	}
	name := exchangeName(q.Params[1])
	if q.api.Topology.Exchange(vhost, name) == nil {
		return httpapi.NotFound("exchange_not_found")
	}
	body, err := q.Body("routing_key", "properties", "payload", "payload_encoding")
	if err != nil {
		return err
	}
	key, isString := body["routing_key"].(string)
	if !isString || len(key) > 255 {
		return httpapi.BadRequest("routing_key has to be a string of at most 255 bytes")
	}
	p := status.Publication{Exchange: name, Key: key}
	if p.Body, err = payloadOf(body["payload"], body["payload_encoding"]); err != nil {
		return err
	}
	if int64(len(p.Body)) > q.api.MaxMessageBytes {
		return httpapi.BadRequest(fmt.Sprintf("406 PRECONDITION_FAILED - message size %d is larger than configured max size %d",
			len(p.Body), q.api.MaxMessageBytes))
	}
	if p.Properties, err = httpapi.ParseProperties(body["properties"]); err != nil {
		return err
	}
	routed, err := q.api.Messages.PublishMessage(q.HTTP.Context(), vhost, q.Caller.User, p)
	if err != nil {
		return protocolFailure(err)
	}
	q.Send(http.StatusOK, object{{"routed", routed}})
	return nil
}

func payloadOf(payload, encoding any) ([]byte, error) {
	text, ok := payload.(string)
	if !ok {
		return nil, httpapi.BadRequest("payload_not_string")
	}
	switch encoding {
	case "string":
		return []byte(text), nil
	case "base64":
		b, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, httpapi.BadRequest([]string{"not_base64", text})
		}
		return b, nil
	}
	return nil, httpapi.BadRequest([]any{"unsupported_encoding", encoding})
}

func (q *request) purge() error {
	h, err := q.queue()
	if err != nil {
		return err
	}
	if err := q.api.Messages.PurgeQueue(q.Params[0], h.Name(), q.Caller.User); err != nil {
		return changeFailure(err)
	}
	return q.NoContent()
}
