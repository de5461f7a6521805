package status

import (
	"time"

	"github.com/warrenmq/warren/internal/core/amqp"
	"github.com/warrenmq/warren/internal/core/exchange"
	"github.com/warrenmq/warren/internal/core/topology"
)

// Handle gives access to the status of a queue, connection or channel. Name needs no lock. Status takes
// the object's own lock.
type Handle[S any] interface {
	Name() string
	Status() S
}

// ClientHandle is the handle of an object that a client has opened.
type ClientHandle[S any] interface {
	Handle[S]
	Client() Client
}

// Queue is the state of a queue at one moment. Messages on their way to a dead-letter exchange count as
// unacknowledged.
type Queue struct {
	Def                      *topology.Queue
	VHost                    string
	Ready, Unacked           int
	ReadyBytes, UnackedBytes int64 // bodies
	// DeadLettering are the dead letters that the queue keeps until every target has them. In a queue that does
	// not do this, dead letters count as Unacked.
	DeadLettering      int
	DeadLetteringBytes int64
	// Delayed are messages that have come back, and become ready again after a delay.
	Delayed      int
	DelayedBytes int64
	Consumers    int
	// Transient counts the messages that arrived since the start and that a restart would lose.
	Transient uint64
	// Dropped counts the messages that expired or exceeded a limit since the start, and that no
	// dead-letter exchange or parking queue has taken.
	Dropped uint64
	// Deduplicates: the queue removes duplicates. Duplicates counts them since the start, and Values is how
	// many of its messages the queue recognizes.
	Deduplicates bool
	Duplicates   uint64
	Values       int
	// HeldKeys is how many keys dead letters hold (x-key-on-dead).
	HeldKeys int
	// Positions are how far the named consumers of a stream have read.
	Positions []Position
	// Paused: consumers get no messages until somebody resumes the queue.
	Paused bool
	// Willing reports whether a consumer would take a message now. It is also true if there is no
	// consumer that could.
	Willing bool
	// ExclusiveTag and ActiveTag name the exclusive, or single active, consumer.
	ExclusiveTag, ActiveTag string
	// Policy and OperatorPolicy are the names of the policies that apply, "" for none. Their
	// definitions contain the values by policy key.
	Policy, OperatorPolicy               string
	PolicyDefinition, OperatorDefinition amqp.Table
	// DeliveryLimit is the limit that applies, from the argument, a policy or the default. -1 means
	// none.
	DeliveryLimit          int64
	Counts                 Counts
	Rates                  Rates
	ReadyRate, UnackedRate float64 // per second
}

// These estimate a queue's memory without the bodies.
const (
	indexBytesPerMessage = 17
	queueBytes           = 2048
)

// MemoryBytes estimates the memory that the queue takes, without the bodies.
func (q *Queue) MemoryBytes() int {
	if q.Def.Config.Type == topology.Stream {
		return queueBytes
	}
	return queueBytes + indexBytesPerMessage*(q.Ready+q.Unacked)
}

// Position is how far the consumers with one name have read a stream.
type Position struct {
	Name      string
	Next      uint64 // the offset at which they go on
	Consumers int
}

// Client describes the client of a connection, channel or consumer.
type Client struct {
	ID         uint64 // id of the connection
	Connection string // name of the connection: "peer:port -> server:port"
	PeerHost   string
	PeerPort   int
	User       string
	VHost      string
	Protocol   Protocol
}

// Connection is the state of a client connection at one moment.
type Connection struct {
	Client
	ProtocolVersion  string // as negotiated, such as 1.2; empty for AMQP091
	WebSocket        bool
	Host             string // the broker's end
	Port             int
	Properties       amqp.Table // the client's properties, as it sent them
	Mechanism        string     // mechanism of its login
	FrameMax         uint32     // bytes, as negotiated
	ChannelMax       uint16
	HeartbeatSeconds uint16
	TLS              *TLS // nil without TLS
	Opened           time.Time
	Channels         int
	Blocked          bool  // the broker does not read from it, because of an alarm or because too much output is waiting
	PendingBytes     int64 // output that has not been written yet

	Reads, ReadBytes, Writes, WrittenBytes uint64
	ReadRate, WriteRate                    float64 // bytes per second
}

// TLS describes how a connection is encrypted, in RabbitMQ's terms. It never changes.
type TLS struct {
	Protocol    string // tlsv1.3
	KeyExchange string
	Cipher      string
	Hash        string
	// The client's certificate. These fields are empty if the client has not sent one.
	PeerSubject, PeerIssuer, PeerValidity, PeerSerial string
}

// Channel is the state of a channel at one moment.
type Channel struct {
	Client
	Number      uint16
	Consumers   int
	Unacked     int
	Unconfirmed uint64
	Confirming  bool
	Tx          bool
	Prefetch    int // for new consumers, 0 for none
	// GlobalPrefetch is the limit for the whole channel (qos global), 0 for none.
	GlobalPrefetch int
	Counts         Counts
	Rates          Rates
}

// Consumer is the state of a subscription at one moment.
type Consumer struct {
	Client
	Channel   uint16
	Queue     string
	Tag       string
	NoAck     bool
	Exclusive bool
	Prefetch  int
	// GlobalPrefetch is the limit of its channel, 0 for none.
	GlobalPrefetch int
	Args           amqp.Table
	// Single says that the queue has a single active consumer. Active then says whether it is this one.
	// All other consumers are active.
	Single, Active bool
	Unacked        int
	Timeout        time.Duration // to settle a delivery, 0 for ever
	// Waits says why the consumer would not take another message now.
	Waits Wait
}

// Wait says what a consumer is waiting for.
type Wait string

const (
	WaitsForNothing Wait = ""
	WaitsForAcks    Wait = "prefetch"         // it has as many messages as its prefetch allows
	WaitsForChannel Wait = "channel_prefetch" // its channel has as many messages as the channel's prefetch allows
	WaitsForClient  Wait = "client"           // the client is not reading what was sent
)

// Unacked is a message that a client has received but not acknowledged.
type Unacked struct {
	Client
	ID          MessageID
	Channel     uint16
	Consumer    string // the consumer's tag; "" if the message was polled
	DeliveryTag uint64
	Since       time.Time
}

// Event reports a change when it happens.
type Event struct {
	Key string // for example queue.created
	At  time.Time
	// VHost and User say whose change this is. They are "" if the event is neither about a virtual host
	// nor about something that a client has opened.
	VHost, User string
	Fields      amqp.Table
}

// Reading contains the counts of a queue or virtual host, without rates.
type Reading struct {
	Ready, Unacked int
	Others         int // messages that wait for a retry, or as dead letters
	Counts         Counts
}

// Add adds other to r.
func (r *Reading) Add(other Reading) {
	r.Ready, r.Unacked, r.Others = r.Ready+other.Ready, r.Unacked+other.Unacked, r.Others+other.Others
	r.Counts.Add(&other.Counts)
}

// Bindings selects bindings of a virtual host. If FromAll or ToAll is set, the fields that belong to it
// are ignored.
type Bindings struct {
	// From selects the bindings with this source.
	From    string
	FromAll bool
	// To selects the bindings with this destination.
	To     string
	ToKind exchange.DestKind
	ToAll  bool
}

// VHost contains the totals of a virtual host.
type VHost struct {
	Name                            string
	Queues, Exchanges, Bindings     int
	Connections, Channels           int
	Consumers                       int
	Ready, Unacked                  int
	Delayed                         int // messages that have come back and are not ready yet
	Counts                          Counts
	Rates                           Rates
	ReadyRate, UnackedRate          float64
	ReadBytes, WrittenBytes         uint64
	ReadBytesRate, WrittenBytesRate float64
	// ByProtocol divides Counts by the protocol of the clients.
	ByProtocol [Protocols]ProtocolTotals
	// Discarded counts the messages that were thrown away on request.
	Discarded Discards
	// Publishers is the number of channels on which something was published. Unconfirmed is the number
	// of publishes on all channels that still wait for their confirm.
	Publishers               int
	Unconfirmed              uint64
	ReadyBytes, UnackedBytes int64
}

// Add adds the numbers of w to v.
func (v *VHost) Add(w VHost) {
	v.Queues += w.Queues
	v.Exchanges += w.Exchanges
	v.Bindings += w.Bindings
	v.Connections += w.Connections
	v.Channels += w.Channels
	v.Consumers += w.Consumers
	v.Ready += w.Ready
	v.Unacked += w.Unacked
	v.Delayed += w.Delayed
	v.Counts.Add(&w.Counts)
	for i := range v.Rates {
		v.Rates[i] += w.Rates[i]
	}
	v.ReadyRate += w.ReadyRate
	v.UnackedRate += w.UnackedRate
	v.ReadBytes += w.ReadBytes
	v.WrittenBytes += w.WrittenBytes
	v.ReadBytesRate += w.ReadBytesRate
	for i := range v.ByProtocol {
		v.ByProtocol[i].Add(&w.ByProtocol[i])
	}
	v.Discarded.Add(&w.Discarded)
	v.Publishers += w.Publishers
	v.Unconfirmed += w.Unconfirmed
	v.ReadyBytes += w.ReadyBytes
	v.UnackedBytes += w.UnackedBytes
	v.WrittenBytesRate += w.WrittenBytesRate
}

// Churn counts how many objects were created and removed.
type Churn struct {
	ConnectionsOpened, ConnectionsClosed         uint64
	ChannelsOpened, ChannelsClosed               uint64
	QueuesDeclared, QueuesCreated, QueuesDeleted uint64
	DeadLetters                                  []DeadLetters
	// Parked counts the messages that went to parking queues, by the reason in x-death.
	Parked map[string]uint64
	// TimedOut counts the messages that went back to their queues because their consumers did not
	// acknowledge them in time.
	TimedOut uint64
	// Deduplicated counts the duplicates that exchanges and queues have dropped.
	Deduplicated uint64
	// EventsLost counts the readers of events that were disconnected because they were too slow.
	EventsLost uint64
	// DecoderPanics counts the connections that were ended by a panic while their bytes were decoded.
	DecoderPanics [Protocols]uint64
}

// DeadLetters is how many messages have left their queues as dead letters, for a reason and one kind of queue.
type DeadLetters struct {
	Reason string // in x-death
	Type   topology.QueueType
	// AtLeastOnce: the queue kept them until every target had them.
	AtLeastOnce bool
	Count       uint64
}

// Log describes how the log of a data directory writes.
type Log struct {
	Syncs   Histogram // seconds for a write with its sync
	Batches Histogram // bytes that became durable together
	// Bytes is the size of the log's files. LiveBytes is an estimate of the part that is still needed.
	Bytes, LiveBytes int64
}

// Histogram counts values by size.
type Histogram struct {
	Bounds []float64 // the largest value of each class
	Counts []uint64  // one more than Bounds, for values above the last bound
	Sum    float64
}

// Node is the state of the whole broker.
type Node struct {
	Started          time.Time
	MemoryAlarm      bool
	DiskAlarm        bool
	BodyBytes        int64 // memory for message bodies
	Memory           []MemoryPart
	MemoryLimitBytes int64 // limit for message bodies; 0 for none
	DiskFree         uint64
	DiskFreeLimit    uint64
	Dir              string // the data directory, "" for none
	Log              *Log   // nil without a directory
	Failed           error  // the reason why nothing is confirmed any more
	Churn            Churn
	// Deleted contains the counts of deleted virtual hosts: Counts, ByProtocol and bytes. Sums over
	// all virtual hosts include it, so that they only grow.
	Deleted VHost
}

// Listener is an address on which the broker accepts connections.
type Listener struct {
	Protocol string // http, https, or what Protocol.Listener returns
	Host     string
	Port     int
	TLS      bool
}

// Certificates describes the certificates of the broker's TLS listeners. Server and CA say when each
// certificate in the two files is valid.
type Certificates struct {
	File, CAFile string
	Server, CA   []Validity
}

// Validity is the period in which a certificate is valid.
type Validity struct{ From, To time.Time }

// Disposal says what happens to messages that a client only wanted to look at.
type Disposal uint8

const (
	// PutBack returns the messages to their places in the queue.
	PutBack Disposal = iota
	// PutBackFailed does the same, and counts as a failed delivery in queues that count these.
	PutBackFailed
	// Take removes the messages, as an acknowledgement does.
	Take
	// Reject removes the messages, or dead-letters them if the queue has a dead-letter exchange.
	Reject
)

// Message is a polled message. Its bytes are valid until the call that returned it ends.
type Message struct {
	Exchange, Key string
	Redelivered   bool
	Left          int // number of ready messages behind it
	Properties    amqp.Properties
	Body          []byte
}

// Publication is a message to publish.
type Publication struct {
	Exchange, Key string
	Properties    amqp.Properties
	Body          []byte
}

// MemoryPart is memory of one kind whose size depends on the clients.
type MemoryPart struct {
	Kind  string // a single word
	Bytes int64
}
