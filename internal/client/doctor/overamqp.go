package doctor

import (
	"fmt"
	"slices"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/client/mgmtclient"
	"github.com/warrenmq/warren/internal/client/topoplan"
	"github.com/warrenmq/warren/internal/mgmt/checks"
)

// LookOverAMQP reads the length and the number of consumers of the queues in o.Queues.
// AMQP shows nothing else about a queue. sample is how many messages to take from each
// queue and requeue, see Sample; 0 for none.
func LookOverAMQP(conn *amqp.Connection, vhost string, o *Options, sample int) (*Look, error) {
	server := topoplan.ServerOf(conn.Properties)
	l := &Look{Overview: mgmtclient.Overview{Product: server.Product, Version: server.Version}}
	ch, err := conn.Channel()
	if err != nil {
		return nil, fmt.Errorf("no channel: %w", err)
	}
	defer ch.Close() // after an error it is already closed
	for _, name := range o.Queues {
		q, err := ch.QueueDeclarePassive(name, true, false, false, false, nil)
		if err != nil {
			if isMissing(err) {
				return nil, fmt.Errorf("there is no queue %s in virtual host %s", name, vhost)
			}
			return nil, fmt.Errorf("queue %s: %w", name, err)
		}
		l.Queues = append(l.Queues, mgmtclient.Queue{VHost: vhost, Name: name, Durable: true, Messages: q.Messages, Ready: q.Messages, Consumers: q.Consumers})
		if sample > 0 && q.Messages > 0 {
			if o.Samples == nil {
				o.Samples = map[checks.Place][]mgmtclient.Message{}
			}
			if o.Samples[checks.Place{VHost: vhost, Name: name}], err = sampleOver(ch, name, sample); err != nil {
				return nil, err
			}
		}
	}
	return l, nil
}

// ExamineOverAMQP makes the checks for which AMQP shows enough. second may be nil. If the
// delay network exists, it is compared too. To do this, the objects that exist are
// declared again with the properties that they should have.
func ExamineOverAMQP(conn *amqp.Connection, vhost string, first, second *Look, o Options) (*Report, error) {
	var damaged []checks.Finding
	for _, n := range networksFor(first.Overview.Product, first.Overview.Version) {
		notes, err := survey(conn, &n)
		if err != nil {
			return nil, err
		}
		if len(notes) > 0 {
			damaged = append(damaged, checks.Damaged(vhost, &n.Network, notes, checks.ApplyTopology(o.Broker, vhost)))
		}
	}
	r := checks.ExamineLengths(first, second, withNetworks(first, o), damaged)
	r.Examined += " over AMQP"
	skip := func(format string, args ...any) { r.Unexamined = append(r.Unexamined, fmt.Sprintf(format, args...)) }
	skip("consumers, publishers, arguments, policies, bindings and all other queues: AMQP does not show them, --api does")
	if second == nil {
		skip("%s: it needs two readings (--interval)", checks.GrowingBacklog)
	}
	if !o.Sampled {
		skip("%s, %s: they need --sample, because they take messages from the queues for a moment and mark them redelivered", checks.NoMessageID, checks.TransientMessages)
	}
	return r, nil
}

// survey says what is wrong with a delay network, unless it does not exist at all.
func survey(conn *amqp.Connection, n *network) (notes []string, err error) {
	found, err := topoplan.Survey(conn, &n.topology)
	if err != nil {
		return nil, err
	}
	there := false // a publisher declares the other objects, but no levels
	for _, f := range found {
		there = there || f.Kind == "queue" && slices.Contains(n.Levels, f.Name) && f.State != topoplan.Missing
		if f.State == topoplan.Missing || f.State == topoplan.Different {
			notes = append(notes, noteOf(&f))
		}
	}
	if !there {
		return nil, nil
	}
	return notes, nil
}
