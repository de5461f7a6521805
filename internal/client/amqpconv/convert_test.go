package amqpconv

import (
	"reflect"
	"testing"

	client "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/core/deadletter/deadlettertest"
)

// Properties and headers of every type come back as they were, also a timestamp of 0.
func TestThereAndBack(t *testing.T) {
	want := deadlettertest.Cases()[0].Message.Properties
	want.Timestamp = 0
	p := Publishing(&want, nil)
	if err := p.Headers.Validate(); err != nil {
		t.Fatal(err)
	}
	got := Properties(&client.Delivery{Headers: p.Headers, ContentType: p.ContentType, DeliveryMode: p.DeliveryMode, Priority: p.Priority,
		CorrelationId: p.CorrelationId, ReplyTo: p.ReplyTo, MessageId: p.MessageId, Timestamp: p.Timestamp, Type: p.Type, AppId: p.AppId})
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%+v\nwant %+v", got, want)
	}
}
