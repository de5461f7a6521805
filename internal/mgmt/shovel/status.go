package shovel

import (
	"context"
	"log/slog"
	"net"
	"time"

	"github.com/warrenmq/warren/internal/core/catalog"
)

// State is what a shovel is doing.
type State string

// The states of RabbitMQ.
const (
	Starting   State = "starting"
	Running    State = "running"
	Terminated State = "terminated" // it has failed, and starts again after its delay
)

// Status describes a shovel that exists.
type Status struct {
	VHost, Name string
	State       State
	Since       time.Time // when the state began
	Reason      string    // of the failure, or why a running shovel waits
	Spec        Spec
	// SourceURI and TargetURI are the ones in use, without passwords.
	SourceURI, TargetURI string
	// Pending is how many messages are on their way, and Forwarded how many the target has since the
	// shovel was created or the broker started.
	Pending, Forwarded int64
	// Unroutable, Duplicates and Unconfirmed count the messages that have left the source and are not known to
	// be at the target: an exchange has routed them nowhere, deduplication has dropped them, or the ack mode
	// is NoAck. WithoutUserID counts the forwarded ones whose user-id the target has not accepted.
	Unroutable, Duplicates, Unconfirmed, WithoutUserID int64
	// Remaining is how many messages the shovel still takes from the source, and RemainingUnacked how
	// many it still has to finish. They are negative if there is no limit.
	Remaining, RemainingUnacked int64
	// Blocked: the target accepts no messages at the moment, because it is full, slow, or has an alarm.
	Blocked bool
}

// Shovels runs the shovels of a broker. It is safe for concurrent use.
type Shovels interface {
	// Changed is called after parameters may have changed. It does not block.
	Changed()
	// Status describes all shovels, by virtual host and name.
	Status() []Status
	// Restart connects a shovel again. It returns false if there is no such shovel.
	Restart(vhost, name string) bool
	// Close ends all shovels, after the messages on their way, and waits for that. When ctx ends, it cuts
	// their connections.
	Close(ctx context.Context)
}

// Host is the broker that runs shovels.
type Host struct {
	Catalog func() *catalog.Catalog
	// Remove deletes the parameter of a shovel that has finished, unless it has changed meanwhile.
	Remove func(catalog.Entry) error
	// Dial connects to this broker, where User may do everything.
	Dial           func(network, addr string) (net.Conn, error)
	User, Password string
	// ActAs before the name of another user, with the same Password, gives that user's rights.
	ActAs string
	// InMemory: the broker has no data directory. HasClient then tells its own connections from others, whatever
	// address they were made to: it reports whether a client has a property with this text.
	InMemory  bool
	HasClient func(property, text string) bool
	// Hold counts the memory of messages on their way. It may be nil.
	Hold   func(bytes int64)
	Node   string // the broker's name
	Logger *slog.Logger
	Now    func() time.Time
}
