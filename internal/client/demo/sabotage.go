package demo

// sabotage breaks the lesson on purpose, so that tests can show that each check can fail.
// The zero value breaks nothing, and only tests use any other.
type sabotage struct {
	loseBinding      bool // step 1: a queue is not bound, so a copy gets lost
	leakBinding      bool // step 1: a queue is bound to everything
	ignoreConfirm    bool // step 2: the last confirm of a batch is not waited for
	fixSlip          bool // step 2: the queue with the mistyped name exists
	noPrefetch       bool // step 3: the slow consumer sets no limit
	everyoneSlow     bool // step 3: the fast consumer is not faster
	ackBeforeCrash   bool // step 4: the consumer acks before it works, then dies
	loseAck          bool // step 4: the survivor does not ack its last message
	hideMalformed    bool // step 5: the malformed message is acked
	skipRepair       bool // step 5: the dead letter is deleted
	flatRetry        bool // step 6: every delay is the first one
	giveUpEarly      bool // step 6: the last attempt reports success
	noLimit          bool // step 6: the last attempt is retried too
	handleDuplicates bool // step 7: ids are not remembered
	loseConfirmed    bool // step 8: a confirmed message disappears with the broker
}
