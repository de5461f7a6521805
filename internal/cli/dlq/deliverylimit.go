package dlq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/warrenmq/warren/internal/cli/connect"
	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/reliable"
)

// askTimeout bounds the wait for a management API that the user may not have.
const askTimeout = 5 * time.Second

// addReadingFlags adds the flags of the commands that read the queue.
func (l *letters) addReadingFlags(cmd *cobra.Command) {
	l.reads = true
	cmd.Flags().BoolVar(&l.ignoreLimit, "ignore-delivery-limit", false,
		"read the queue even if that counts towards its delivery limit, as it does on RabbitMQ before 4.3")
	l.AddFlags(cmd)
}

// harmless returns a way to read d that does not change it. On RabbitMQ before 4.3, a quorum queue with
// a delivery limit counts each read, and so in the end removes its messages. One without changes its order,
// unless all of it is read. Only the management API knows which it is. Without that, the user gets a warning.
func (l *letters) harmless(cmd *cobra.Command, server string, d *reliable.DeadLetters) (*reliable.DeadLetters, error) {
	queue := d.Name()
	var major, minor int
	if _, err := fmt.Sscanf(server, "RabbitMQ %d.%d", &major, &minor); err != nil || major > 4 || major == 4 && minor >= 3 || l.ignoreLimit {
		return d, nil
	}
	q, err := l.lookUp(cmd, queue)
	if err != nil {
		warn(cmd, fmt.Sprintf("if %s is a quorum queue with a delivery limit, %s counts this look towards it; $%s names a management API that can tell: %v",
			queue, server, connect.APIEnv, err))
		return d, nil
	}
	if limit, has := deliveryLimit(q, major); has {
		return nil, fmt.Errorf("%s has a delivery limit of %d, and %s counts each look towards it, so looking could remove messages; "+
			"nothing was read: lift the limit, or give --ignore-delivery-limit", queue, limit, server)
	}
	if q.Type == "quorum" {
		return d.ToTheEnd(), nil
	}
	return d, nil
}

// deliveryLimit returns the limit of a queue on a major version of RabbitMQ.
func deliveryLimit(q *mgmtclient.Queue, major int) (limit int, has bool) {
	const defaultFrom4 = 20
	if q.Type != "quorum" {
		return 0, false
	}
	if set, ok := q.Argument("x-delivery-limit").(float64); ok {
		return int(set), set >= 0
	}
	return defaultFrom4, major >= 4
}

// lookUp returns what the broker's management API says about a queue: nothing if there is no such queue.
func (l *letters) lookUp(cmd *cobra.Command, queue string) (*mgmtclient.Queue, error) {
	api, uri, err := new(connect.API).AlwaysClient(cmd, &l.Target)
	if err != nil {
		return nil, err
	}
	defer api.Close()
	ctx, cancel := context.WithTimeout(cmd.Context(), askTimeout)
	defer cancel()
	queues, err := api.Queues(ctx, uri.Vhost)
	if err != nil {
		return nil, err
	}
	if l.SameBroker(cmd, api) != nil {
		return nil, errors.New(api.Address() + " is not certain to be that of this broker")
	}
	if i := slices.IndexFunc(queues, func(q mgmtclient.Queue) bool { return q.Name == queue }); i >= 0 {
		return &queues[i], nil
	}
	return &mgmtclient.Queue{}, nil
}
