package queue

// Output collects the results of a batch of inputs. The host owns it and passes it to every
// input of the batch. Afterwards it carries out the results and calls Reset. Because the
// Output is reused, a steady flow allocates nothing.
type Output struct {
	Facts      []Fact
	Deliveries []Delivery
	Dead       []Dead
	// Released are messages that are done. The host must drop their body references.
	Released []Entry
	// Unused is set when an auto-delete queue has lost its last consumer. The host must
	// delete the queue.
	Unused bool
	// Fetch is the body reference of the message at the head if the body is not in memory,
	// zero otherwise. Nothing is delivered until the host has loaded the body and calls
	// Dispatch again.
	Fetch uint64
	// Warm is set when the first message of a level is in a cold page. Nothing continues
	// until the host has passed the pages from ColdHead to Warm and called Requeued.
	Warm bool
	// Cold are the pages that Purge or Remains.Next dropped without reading them. The host drops
	// their references with the help of their homes.
	Cold []*Cold
	// LastSeq is the Seq of the last message that Enqueue accepted.
	LastSeq Seq
	// NoEnqueued makes Enqueue leave out the Enqueued facts. It is for a host that logs its
	// publishes itself. Reset does not change it.
	NoEnqueued bool
}

// Reset empties o but keeps its memory.
func (o *Output) Reset() {
	o.Facts = o.Facts[:0]
	clear(o.Deliveries) // drop consumer pointers
	o.Deliveries = o.Deliveries[:0]
	o.Dead = o.Dead[:0]
	o.Released = o.Released[:0]
	o.Unused = false
	o.Fetch = 0
	o.Warm = false
	clear(o.Cold)
	o.Cold = o.Cold[:0]
}

// FactKind says what a Fact records.
type FactKind uint8

const (
	// Enqueued: Entry is now in the queue as Seq.
	Enqueued FactKind = iota + 1
	// Delivered: Seq was handed out.
	Delivered
	// Returned: Seq is ready again. ReturnCounts says how often it has come back. It does not grow
	// if the message never reached a consumer.
	Returned
	// Settled: Seq is done (acked, dropped, expired, or moved).
	Settled
	// Died: Seq is dead because of Reason, and the queue keeps it until every target has
	// it.
	Died
)

// extend adds a fact about one message. If the message follows the range of the last fact,
// it extends that range.
func extend(facts []Fact, kind FactKind, s Seq) []Fact {
	if n := len(facts); n > 0 && facts[n-1].Kind == kind && facts[n-1].To+1 == s {
		facts[n-1].To = s
		return facts
	}
	return append(facts, Fact{Kind: kind, Seq: s, To: s})
}

// extendRange does the same for a range of messages.
func extendRange(facts []Fact, kind FactKind, from, to Seq) []Fact {
	if n := len(facts); n > 0 && facts[n-1].Kind == kind && facts[n-1].To+1 == from {
		facts[n-1].To = to
		return facts
	}
	return append(facts, Fact{Kind: kind, Seq: from, To: to})
}

// Fact is something that has happened to a persistent message of a durable queue. The log
// must contain all facts, so that a replay can rebuild the queue.
type Fact struct {
	Kind         FactKind
	Seq          Seq
	To           Seq // for Settled and Delivered: the last message of the range that begins with Seq
	ReturnCounts ReturnCounts
	Reason       Reason
	Entry        Entry
	Note         uint64 // only for Died; see notes.go
}

// Delivery is the effect of handing a message to a consumer.
type Delivery struct {
	Consumer     *Consumer
	Seq          Seq
	Entry        Entry
	ReturnCounts ReturnCounts // how often the message has come back
	// Record is what Machine.Resident has returned, nil if it was not asked. It stays readable if the host evicts the message
	// meanwhile, so a delivery never needs the disk.
	Record []byte
	// Done is set for consumers that do not acknowledge. The message has left the queue,
	// and the host drops the body reference once it has copied the body.
	Done bool
}

// Reason says why a message was dead-lettered. String returns RabbitMQ's word for it.
type Reason uint8

const (
	Rejected Reason = iota + 1
	Expired
	MaxLen
	DeliveryLimit
	// QueueExpired: the queue itself has expired. RabbitMQ has no such dead letters, and no
	// record in the log has this reason.
	QueueExpired
)

// String returns the value of the reason field in x-death.
func (r Reason) String() string {
	switch r {
	case Rejected:
		return "rejected"
	case Expired:
		return "expired"
	case MaxLen:
		return "maxlen"
	case DeliveryLimit:
		return "delivery_limit"
	case QueueExpired:
		return "queue_expired"
	}
	return "unknown"
}

// Dead is a message that must go to the queue's dead-letter exchange. It is in the state
// moving until the host calls FinishMove, or gives it back with Postpone.
type Dead struct {
	Seq    Seq
	Entry  Entry
	Reason Reason
}

// MustArrive reports whether the queue dead-lettered at least once when the message died.
// Only then may the host postpone the message.
func (d *Dead) MustArrive() bool { return d.Entry.Flags.death() != 0 }
