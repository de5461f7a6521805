package shovel_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/mgmt/definitions"
	"github.com/warrenmq/warren/internal/mgmt/shovel"
)

func parse(t *testing.T, members string) (shovel.Spec, error) {
	t.Helper()
	d := json.NewDecoder(strings.NewReader(`{"src-uri":"amqp://","dest-uri":"amqp://","src-queue":"a",` + members + `}`))
	d.UseNumber()
	var given map[string]any
	if err := d.Decode(&given); err != nil {
		t.Fatal(err)
	}
	value, err := definitions.Value(given)
	if err != nil {
		t.Fatal(err)
	}
	return shovel.Parse("x", value.(amqp.Table))
}

func TestMistakes(t *testing.T) {
	for members, want := range map[string]string{
		`"src-queue-args":[],"dest-queue-args":[],"src-consumer-args":[],"dest-publish-properties":[],"internal":false`: "",
		`"src-queue-args":[1]`:                            "src-queue-args should be an object",
		`"src-consumer-name":1`:                           "src-consumer-name should be binary, actually was 1",
		`"src-delete-after-duration":0`:                   "should be a positive integer (seconds), actually was 0",
		`"src-delete-after-duration":1.5`:                 "should be a positive integer (seconds), actually was 1.5",
		`"src-delete-after-duration":1000000000000`:       "exceeds the maximum supported duration",
		`"dest-publish-properties":{"delivery_mode":"2"}`: `delivery_mode should be a number, actually was <<"2">>`,
		`"dest-publish-properties":{"delivery_mode":3}`:   "delivery_mode should be an integer from 1 to 2",
		`"dest-publish-properties":{"priority":300}`:      "priority should be an integer from 0 to 255",
		`"dest-publish-properties":{"expiration":5}`:      "expiration should be binary, actually was 5",
		`"dest-publish-properties":{"headers":5}`:         "headers should be an object",
		`"dest-queue":"` + strings.Repeat("q", 256) + `"`: "dest-queue should have at most 255 bytes",
		`"dest-exchange":"e","dest-keep-route":true`:      "dest-keep-route needs a dest-queue",
		`"dest-allow-memory":"true"`:                      "dest-allow-memory should be boolean",
		`"internal":true`:                                 "not supported",
	} {
		if _, err := parse(t, members); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", members, err, want)
		}
	}
}

// RabbitMQ 4.3 keeps a shovel for a minute at least.
func TestLifetime(t *testing.T) {
	for seconds, want := range map[string]time.Duration{"1": time.Minute, "3600": time.Hour} {
		if s, err := parse(t, `"src-delete-after-duration":`+seconds); err != nil || s.Lifetime != want {
			t.Errorf("%s: %v (%v), want %v", seconds, s.Lifetime, err, want)
		}
	}
}
