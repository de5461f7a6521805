package exchange

import "github.com/warrenmq/warren/internal/core/amqp"

// DestKind is the kind of a binding's destination.
type DestKind uint8

const (
	// Queue is a destination that stores messages.
	Queue DestKind = iota
	// Exchange is a destination that routes messages further (exchange.bind).
	Exchange
)

// String returns RabbitMQ's word for the kind, as used in its error texts.
func (k DestKind) String() string {
	if k == Exchange {
		return "exchange"
	}
	return "queue"
}

// Dest is a binding's destination. Queues and exchanges have separate id spaces.
type Dest struct {
	Kind DestKind
	ID   uint64
}

// Message is the part of a message that routing uses.
type Message struct {
	Key string
	// Headers is the raw AMQP header table without its length, nil if there is none. Of a
	// malformed table, only the fields before the first bad one are used.
	Headers []byte
	// Props are all properties, for types that use more than the headers. The zero value
	// has no properties.
	Props amqp.PropsView
	// Random is a different number for each message, for types that spread messages. Tables
	// have no randomness of their own.
	Random uint64
}

// Names returns the name of a destination.
type Names func(Dest) string

// bindingKey identifies a binding of an exchange.
type bindingKey struct {
	key  string
	args string // encoded, see EncodeArgs
	dest Dest
}

// Table holds the bindings of one exchange.
type Table interface {
	// Bind adds a binding. It returns false if the binding already existed.
	Bind(key string, args amqp.Table, d Dest) bool
	// Unbind removes exactly this binding. It returns false if the binding did not exist.
	Unbind(key string, args amqp.Table, d Dest) bool
	// Route appends the destinations of a message to dst and returns it. A destination with
	// several matching bindings may be appended more than once.
	Route(dst []Dest, m Message) []Dest
	// Len returns the number of bindings.
	Len() int
}
