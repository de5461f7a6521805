package status

// HeadTimestamp returns the timestamp property, in seconds, of the first message that a queue
// holds. It may read from disk, so it is no part of the status, which lists ask for often.
func HeadTimestamp(q Handle[Queue]) (seconds uint64, ok bool) {
	if h, can := q.(interface{ HeadTimestamp() (uint64, bool) }); can {
		return h.HeadTimestamp()
	}
	return 0, false
}
