package cli_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/cli/clitest"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
)

// It is here because these tests also run on RabbitMQ, where a classic delay queue would drop the retry if
// its work queue were full. A quorum queue keeps it, but tries again only after minutes.
func TestDeadLettersRetryOfALimitedClassicQueue(t *testing.T) {
	m := clitest.NewManaged(t)
	c, err := reliable.Open(t.Context(), reliable.Transport{URLs: []string{m.URL}}, reliable.Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(context.Background())
	var retried toolkittest.Log[amqp.Table]
	q := reliable.Queue{Name: m.Own("work"), Type: reliable.Classic, Arguments: amqp.Table{"x-max-length": int32(1)}}
	toolkittest.Consume(t, c, q, func(_ context.Context, m *reliable.Message[[]byte]) error {
		if m.Attempt == 1 {
			return reliable.RetryAfter(errors.New("later"), time.Millisecond)
		}
		retried.Add(m.Headers)
		return nil
	})
	if err := m.Channel.PublishWithContext(t.Context(), "", q.Name, false, false, amqp.Publishing{}); err != nil {
		t.Fatal(err)
	}
	toolkittest.Until(t, "it is retried", func() bool { return retried.Len() == 1 })
	if way := fmt.Sprint(retried.All()[0]["x-death"]); os.Getenv(clitest.PeerEnv) != "" && !strings.Contains(way, "queue:wrn.v1.d250.L00") {
		t.Errorf("it has waited in %s", way)
	}
}
