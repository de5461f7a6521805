package samebroker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/platform/clock"
)

// ErrDifferent says that the two addresses certainly lead to two brokers.
var ErrDifferent = errors.New("they are different brokers")

const (
	// queueWithin is how long another node of a RabbitMQ cluster may take to know a new queue.
	queueWithin = time.Second
	// connectionWithin is how long RabbitMQ may take to list a new connection.
	connectionWithin = 3 * mgmtclient.StatsDelay
	askEvery         = 250 * time.Millisecond
	closeWithin      = 5 * time.Second
)

// Check returns nil if api belongs to the broker that amqp.DialConfig(url, config) reaches, and ErrDifferent if it does
// not. Any other error means that it cannot tell.
func Check(ctx context.Context, api *mgmtclient.Client, url string, config amqp.Config) error {
	uri, err := amqp.ParseURI(url)
	if err != nil {
		return errors.New("the AMQP URL is not valid") // the parser's error repeats the password
	}
	about, err := api.Overview(ctx)
	if err != nil {
		return err
	}
	who, err := api.Whoami(ctx)
	if err != nil {
		return err
	}
	name := "warren address check " + rand.Text()
	properties := amqp.NewConnectionProperties()
	maps.Copy(properties, config.Properties)
	properties.SetClientConnectionName(name)
	config.Properties = properties
	conn, err := amqp.DialConfig(url, config)
	if err != nil {
		return err
	}
	defer func() { _ = conn.CloseDeadline(time.Now().Add(closeWithin)) }() // the broker removes the queue in any case
	stop := context.AfterFunc(ctx, func() { _ = conn.CloseDeadline(time.Now()) })
	defer stop()

	listed := func() (bool, error) { return api.HasConnection(ctx, name) }
	seesConnection := who.Monitors() || who.Name == uri.Username
	if about.Warren != "" && seesConnection {
		return await(ctx, 0, listed)
	}
	err = findQueue(ctx, api, conn)
	if err == nil || errors.Is(err, ErrDifferent) || !seesConnection || about.DisableStats {
		return err
	}
	return await(ctx, connectionWithin, listed) // the user may not declare queues
}

// findQueue declares an exclusive queue, and looks for it in the API.
func findQueue(ctx context.Context, api *mgmtclient.Client, conn *amqp.Connection) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	q, err := ch.QueueDeclare("", false, true, true, false, amqp.Table{"x-queue-type": "classic"})
	if err != nil {
		return err
	}
	defer func() { _, _ = ch.QueueDelete(q.Name, false, false, false) }() // so that the caller's next list does not have it
	return await(ctx, queueWithin, func() (bool, error) {
		err := api.Send(ctx, mgmtclient.Request{Method: http.MethodGet, Path: mgmtclient.Path("queues", conn.Config.Vhost, q.Name)}, nil)
		if status, ok := errors.AsType[*mgmtclient.StatusError](err); ok && status.Code == http.StatusNotFound {
			return false, nil
		}
		return err == nil, err
	})
}

// await asks until found says yes. It returns ErrDifferent if a question that began after the time was up says no.
func await(ctx context.Context, within time.Duration, found func() (bool, error)) error {
	for end := time.Now().Add(within); ; {
		last := !time.Now().Before(end)
		if ok, err := found(); ok || err != nil {
			return err
		}
		if last {
			return ErrDifferent
		}
		if clock.Sleep(ctx, askEvery) != nil {
			return fmt.Errorf("interrupted: %w", ctx.Err())
		}
	}
}
