package status

import (
	"fmt"

	"github.com/warrenmq/warren/internal/core/topology"
)

// Protocol is what a client speaks. All names of protocols that users see are in this file. They are RabbitMQ's.
type Protocol uint8

// The protocols. What the broker does on its own counts as AMQP091.
const (
	AMQP091 Protocol = iota
	STOMP
	Protocols // number of protocols
)

// String returns the protocol's label in metrics.
func (p Protocol) String() string { return [Protocols]string{"amqp091", "stomp"}[p] }

// Listener returns the value of Listener.Protocol for a listener of this protocol.
func (p Protocol) Listener(tls, webSocket bool) string {
	name := [Protocols]string{"amqp", "stomp"}[p]
	switch {
	case webSocket && tls:
		return "https/web-" + name
	case webSocket:
		return "http/web-" + name
	case tls:
		return name + "/ssl"
	}
	return name
}

// ProtocolName returns the protocol and its version as the management API shows them, such as "Web STOMP 1.2".
func (c *Connection) ProtocolName() string {
	if c.Protocol == AMQP091 {
		return "AMQP 0-9-1"
	}
	return c.family() + " " + c.ProtocolVersion
}

// ProtocolTerm is ProtocolName as the Erlang term that events have.
func (c *Connection) ProtocolTerm() string {
	if c.Protocol == AMQP091 {
		return "{0,9,1}"
	}
	return fmt.Sprintf("{'%s',%q}", c.family(), c.ProtocolVersion)
}

func (c *Connection) family() string {
	name := [Protocols]string{"AMQP", "STOMP"}[c.Protocol]
	if c.WebSocket {
		return "Web " + name
	}
	return name
}

// ProtocolTotals is the share of one protocol in the totals of a virtual host.
type ProtocolTotals struct {
	Published Counts                      // what happens before a message is in a queue
	ByType    [topology.QueueTypes]Counts // deliveries and acknowledgements, by queue type
	Inflow    Inflow
	// Publishers is the number of channels on which something was published.
	Connections, Publishers, Consumers int
}

// Add adds other to t.
func (t *ProtocolTotals) Add(other *ProtocolTotals) {
	t.Published.Add(&other.Published)
	for i := range t.ByType {
		t.ByType[i].Add(&other.ByType[i])
	}
	t.Inflow.Add(&other.Inflow)
	t.Connections += other.Connections
	t.Publishers += other.Publishers
	t.Consumers += other.Consumers
}
