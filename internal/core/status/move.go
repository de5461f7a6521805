package status

// Result says what has become of a publish.
type Result uint8

// The results of a publish. Only Accepted allows a mover to remove the original.
const (
	// Accepted: a queue has stored the message, and none has refused it.
	Accepted Result = iota
	// Unroutable: there was no queue for it when it was to be stored.
	Unroutable
	// Refused: a queue was full, or the body could not be written. Other queues may have it.
	Refused
	// Duplicate: deduplication has dropped it on every way that it took.
	Duplicate
)

// String returns the result in one word.
func (r Result) String() string {
	return [...]string{Accepted: "accepted", Unroutable: "unroutable", Refused: "refused", Duplicate: "duplicate"}[r]
}

// Route is an exchange and a routing key.
type Route struct{ Exchange, Key string }

// Move is the copy of a message that is being moved.
type Move struct {
	// Publication is the copy, and says how it is routed. Its CC and BCC headers route nothing.
	Publication
	// Shown is the route that its consumer sees, nil for that of the publication.
	Shown *Route
	// Again says that the message has been accepted once, so it is no duplicate of itself.
	Again bool
}
