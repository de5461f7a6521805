package topology

import (
	"fmt"
	"math/bits"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/warrenmq/warren/internal/core/deadletter"
)

// The delay network has one level for each power of two. A level has a queue whose time to live is
// the level's delay, and a topic exchange. The exchange looks at one bit of the routing key to
// decide whether a message waits in the queue or skips it. A message enters at the highest bit of
// its delay. After it has waited in one queue for each bit that is set, it goes to the work queue
// at the end of its key. All work queues of a virtual host share the network.
//
// Names contain the version and the unit, because a queue's arguments cannot be changed.
const (
	// Levels is the number of levels in a delay network.
	Levels = deadletter.DelayLevels
	// Unit is the delay of the lowest level. Delays are rounded up to a multiple of it.
	Unit = 250 * time.Millisecond
	// MaxDelay is the longest delay: 72.8 hours.
	MaxDelay = (1<<Levels - 1) * Unit

	networkVersion = "wrn.v1"
	// defaultDeliveryLimit is RabbitMQ's default from 4.0 on. The toolkit uses it on all servers.
	defaultDeliveryLimit = 20
)

// A server that can delay messages itself has an exchange for that, which takes one step instead of up to
// 20. The network is still declared there: it delivers what other versions of the toolkit delay.

// Network has the names of the exchanges and queues that work queues of one type share.
type Network struct {
	prefix string
	kind   Kind // Quorum or Classic
	direct bool // messages are delayed by the exchange delayed, see On
}

// NetworkIn returns the network of a namespace, which can be empty.
func NetworkIn(namespace string, t Kind) Network {
	prefix := networkVersion
	if t == Classic { // a separate network, because the arguments differ
		prefix += "c"
	}
	if namespace != "" {
		prefix = namespace + "." + prefix
	}
	return Network{prefix: prefix, kind: t}
}

// On returns the network as a client of that server uses it. With passive, the client declares nothing, and
// the exchange that delays messages may be missing.
func (n Network) On(s Server, passive bool) Network {
	n.direct = s.delaysMessages() && !passive
	return n
}

// Lost is the name of the queue, and of its exchange, for messages whose work queue does not exist.
func (n Network) Lost() string { return n.prefix + ".lost" }

const (
	dlxSuffix     = ".dlx"
	delayedSuffix = ".delayed"

	// delayedType is the type of the exchange that delays messages.
	delayedType = "x-delayed-message"
)

// DLX is the name of the exchange for dead letters.
func (n Network) DLX() string { return n.prefix + dlxSuffix }

// delays is the prefix of the names of all levels.
func (n Network) delays() string { return fmt.Sprintf("%s.d%d", n.prefix, Unit.Milliseconds()) }

func (n Network) level(i int) string { return fmt.Sprintf("%s.L%02d", n.delays(), i) }
func (n Network) out() string        { return n.delays() + ".out" }

// below is the exchange to which a message goes after level i.
func (n Network) below(i int) string {
	if i == 0 {
		return n.out()
	}
	return n.level(i - 1)
}

// delayed is the name of the exchange that delays messages, on a server that can do that.
func (n Network) delayed() string { return n.prefix + delayedSuffix }

// delayHeader says for how many milliseconds such an exchange delays a message.
const delayHeader = "x-delay"

// Send returns the exchange and key with which to publish m if queue should get it after d. It may add a
// header to m.
func (n Network) Send(m *amqp.Publishing, d time.Duration, queue string) (exchange, key string) {
	units := Units(d)
	if units == 0 || !n.direct {
		return n.Route(d, queue)
	}
	if m.Headers == nil {
		m.Headers = amqp.Table{}
	}
	m.Headers[delayHeader] = (time.Duration(units) * Unit).Milliseconds()
	return n.delayed(), queue
}

// ExpiresInto reports whether a message with the delay d gets to its queue by expiring from others.
func (n Network) ExpiresInto(d time.Duration) bool { return d > 0 && !n.direct }

// WaitsForRoom reports whether a delayed message that finds its queue full stays in the network until there is room.
func (n Network) WaitsForRoom() bool { return n.direct || n.kind == Quorum }

// Route returns the exchange and key with which to publish a message that queue should get after d.
// Without a delay they are the default exchange and the queue's name.
func (n Network) Route(d time.Duration, queue string) (exchange, key string) {
	units := Units(d)
	if units == 0 {
		return "", queue
	}
	var b strings.Builder
	b.Grow(2*Levels + len(queue))
	for i := Levels - 1; i >= 0; i-- {
		b.WriteByte('0' + byte(units>>i&1))
		b.WriteByte('.')
	}
	b.WriteString(queue)
	return n.level(bits.Len64(units) - 1), b.String()
}

// Units returns d in units, rounded up, so that no message arrives early.
func Units(d time.Duration) uint64 {
	if d <= 0 {
		return 0
	}
	d = min(d, MaxDelay)
	return uint64((d + Unit - 1) / Unit)
}

// atLeastOnce adds the arguments that make a quorum queue keep a dead letter until its next queue
// has confirmed it.
func atLeastOnce(t Kind, args amqp.Table) amqp.Table {
	if t == Quorum {
		args["x-queue-type"] = "quorum"
		args["x-dead-letter-strategy"] = "at-least-once"
	}
	args["x-overflow"] = "reject-publish"
	return args
}

// keepForever returns the arguments of a queue whose messages people look at. It has no delivery
// limit, because otherwise looking at messages would delete them.
func keepForever(t Kind, s Server) amqp.Table {
	args := amqp.Table{}
	if t == Quorum {
		args["x-queue-type"] = "quorum"
		if s.unlimitedArgument() {
			args["x-delivery-limit"] = int64(-1)
		}
	}
	return args
}

// Base returns what every work queue needs: the exchange for dead letters, and a queue for messages
// whose work queue does not exist. Without the latter, such a message would block a level of the
// delay network.
func (n Network) Base(s Server) (topo Topology) {
	topo.AddExchange(n.Lost(), amqp.ExchangeFanout, nil)
	topo.queue(n.Lost(), keepForever(n.kind, s))
	topo.bindQueue(n.Lost(), "", n.Lost(), nil)
	topo.AddExchange(n.DLX(), amqp.ExchangeDirect, amqp.Table{"alternate-exchange": n.Lost()})
	return topo
}

// Topology returns the whole network, lowest level first, so that no level refers to an exchange
// that does not exist yet.
func (n Network) Topology() (topo Topology) {
	topo.AddExchange(n.out(), amqp.ExchangeTopic, amqp.Table{"alternate-exchange": n.Lost()})
	for i := range Levels {
		name := n.level(i)
		topo.AddExchange(name, amqp.ExchangeTopic, nil)
		topo.queue(name, atLeastOnce(n.kind, amqp.Table{
			"x-message-ttl":          (Unit << i).Milliseconds(),
			"x-dead-letter-exchange": n.below(i),
		}))
		skip := strings.Repeat("*.", Levels-1-i)
		topo.bindQueue(name, skip+"1.#", name, nil)
		topo.bindExchange(name, skip+"0.#", n.below(i))
	}
	return topo
}

// TwoHops returns the delay closest to d that has at most two bits set, counted in units, so that a
// message waits in at most two levels. It differs from d by at most a sixth.
func TwoHops(d time.Duration) time.Duration {
	units := Units(d)
	if bits.OnesCount64(units) > 2 {
		high := uint64(1) << (bits.Len64(units) - 1)
		next := uint64(1) << (bits.Len64(units&^high) - 1)
		below, above := high|next, high+2*next
		if units = below; above-Units(d) < Units(d)-below {
			units = above
		}
	}
	return time.Duration(units) * Unit
}
