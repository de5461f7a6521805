package status

// Discard is a reason for which the broker throws messages away because it was told to. Messages that expire or exceed
// a limit are counted in Queue.Dropped instead.
type Discard int

// The reasons to discard messages.
const (
	Rejected     Discard = iota // by a consumer, in a queue without a dead-letter exchange
	Purged                      // with queue.purge
	QueueDeleted                // by a client, because it has expired or is unused, or with the exchange that it delays for
	Retention                   // by the limits of a stream
	DiscardKinds                // number of reasons
)

// String returns the name in the management API and in metrics.
func (d Discard) String() string {
	return [DiscardKinds]string{"rejected", "purged", "queue_deleted", "retention"}[d]
}

// Discards says how many messages were discarded for each reason. The numbers only grow.
type Discards [DiscardKinds]uint64

// Add adds other to d.
func (d *Discards) Add(other *Discards) {
	for i := range d {
		d[i] += other[i]
	}
}
