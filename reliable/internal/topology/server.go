package topology

import (
	"strconv"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// Server is how the broker describes itself.
type Server struct {
	Product      string
	Version      string // as the server writes it
	major, minor int    // of the version; 0 if they are not numbers
}

// ServerOf reads the properties that a server sends when a client connects.
func ServerOf(properties amqp.Table) Server {
	s := Server{}
	s.Product, _ = properties["product"].(string)
	s.Version, _ = properties["version"].(string)
	if truth, ok := properties["warren_version"].(string); ok {
		// A WarrenMQ can call itself RabbitMQ, because some clients insist on that.
		s.Product, s.Version = warrenMQ, truth
	}
	parts := strings.SplitN(s.Version, ".", 3)
	if len(parts) >= 2 {
		s.major, _ = strconv.Atoi(parts[0]) // not a number: 0, as for an unknown version
		s.minor, _ = strconv.Atoi(parts[1])
	}
	return s
}

// String returns product and version as the server writes them.
func (s Server) String() string { return strings.TrimSpace(s.Product + " " + s.Version) }

const (
	rabbitMQ = "RabbitMQ"
	warrenMQ = "WarrenMQ"
)

func (s Server) rabbitFrom(major, minor int) bool {
	return s.Product == rabbitMQ && (s.major > major || s.major == major && s.minor >= minor)
}

// Kind returns the type that Auto stands for. The quorum queues of RabbitMQ have a time to live and
// at-least-once dead-lettering from 3.10 on.
func (s Server) Kind() Kind {
	if s.Product == warrenMQ || s.rabbitFrom(3, 10) {
		return Quorum
	}
	return Classic
}

// unlimitedArgument reports whether a quorum queue has a delivery limit unless it is declared with
// -1. Older servers have no default limit, and refuse -1.
func (s Server) unlimitedArgument() bool { return s.Product == warrenMQ || s.rabbitFrom(4, 0) }

// delaysMessages reports whether the server has exchanges of type x-delayed-message. On RabbitMQ they need a
// plugin, and nobody can ask for it: declaring such an exchange without it closes the connection.
func (s Server) delaysMessages() bool { return s.Product == warrenMQ }

// Deduplicates reports whether the server itself can remove duplicates, without a plugin.
func (s Server) Deduplicates() bool { return s.Product == warrenMQ }

// CountsExactly reports whether the number of messages in queue.declare-ok is never out of date.
func (s Server) CountsExactly() bool { return s.Product == warrenMQ }

// FairQueues reports whether the server knows the arguments x-fair-by and x-key. Others ignore them.
func (s Server) FairQueues() bool { return s.Product == warrenMQ }

// quorumPriorities reports whether quorum queues deliver by priority.
func (s Server) quorumPriorities() bool { return s.Product == warrenMQ || s.rabbitFrom(4, 0) }

// SettleTime returns how long to keep a channel open after its last acknowledgement. On RabbitMQ
// 3.10, if the channel of a quorum queue was closed right after many acknowledgements, some
// acknowledged messages were delivered again. With this pause none were. The protocol does not say
// when the server has processed the acknowledgements.
func (s Server) SettleTime() time.Duration {
	if s.Product == rabbitMQ {
		return 200 * time.Millisecond
	}
	return 0
}

// ReturnsBehindReturned reports whether a quorum queue puts a message that is given back behind those that
// were given back earlier, and not where it was.
func (s Server) ReturnsBehindReturned() bool { return s.rabbitFrom(4, 3) }

// RequeueCounts reports whether giving a message back to a quorum queue by basic.nack counts
// towards its delivery limit.
func (s Server) RequeueCounts() bool { return !s.rabbitFrom(4, 3) }
