package memory

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/internal/core/status"
	"github.com/warrenmq/warren/internal/storage/store"
)

// Budget counts what clients make the broker keep in memory, against one limit. The arena counts
// message bodies itself. Everything else is counted here: when a buffer grows or is given back,
// when a connection begins or ends, and never for each message.
//
// Two things keep the sum below the limit. First, the memory alarm holds publishers, so that
// nothing more comes in. But the alarm cannot free what a held connection itself has: half a body,
// or an open transaction, could never be completed. So there is a second rule: while everything
// except bodies takes more than its share, whatever would make it grow is refused with an error.
type Budget struct {
	limit atomic.Int64 // bytes, 0 for none
	arena *store.Arena

	connections atomic.Int64 // what ConnBytes says for each
	Reading     atomic.Int64 // read buffers and contents that are not complete
	Uploads     atomic.Int64 // bodies that are being written to files
	InTx        atomic.Int64 // open transactions
	Output      atomic.Int64 // output that waits to be written to clients
	requests    atomic.Int64 // messages in requests to the management API
	shovels     atomic.Int64 // messages that shovels have received and not published yet
	Definitions atomic.Int64 // queues, exchanges and bindings
	Channels    atomic.Int64 // channels and consumers
	Histories   atomic.Int64 // messages that exchanges remember
	Values      atomic.Int64 // values by which queues recognize duplicates
	StreamReads atomic.Int64 // parts of streams that were read from files for consumers
	// Streams is the stream data that is in no file. It counts as bodies do.
	Streams atomic.Int64
	// Log and Index are what the janitor last measured. Both have limits of their own.
	Log, Index atomic.Int64

	mu      sync.Mutex
	waiting map[Resumer]struct{} // see AwaitOutput

	// tight: connections may gather only little output. Set by Alarm.Check.
	tight atomic.Bool
}

const (
	// ConnTakesBytes is the estimate for one connection: two goroutines, the smallest read buffer,
	// and the state of the connection and its channels.
	ConnTakesBytes = 32 << 10
	// TLSTakesBytes is what TLS adds to it: its state, and buffers for a record in each direction.
	TLSTakesBytes = 32 << 10
	// UploadTakesBytes is what a body takes while it is written to a file: the piece that is being
	// gathered, and checksums.
	UploadTakesBytes = 96 << 10
	// leastConnBytes is what connections may always take. It is enough for 256 of them.
	leastConnBytes = 256 * ConnTakesBytes
	// TightOutputBytes and tightHardCapBytes are OutputBudgetBytes and OutputHardCapBytes
	// while memory is tight.
	TightOutputBytes  = 16 << 10
	tightHardCapBytes = 256 << 10
	// OutputBudgetBytes is how much output may gather for one connection before its consumers get
	// nothing more; further messages wait in their queues. Replies, confirms and returns do not
	// count towards it.
	OutputBudgetBytes = 256 << 10
	// OutputHardCapBytes is how much output may gather before the connection's reader stops reading
	// until it has drained. A client that sends requests and never reads the answers must not fill
	// the broker's memory.
	OutputHardCapBytes = 4 << 20
	// MaxTxBytes bounds what one transaction holds, measured as it will be in the log. So an open
	// transaction cannot fill the memory, and a commit is one group that fits into half a log file.
	MaxTxBytes = 32 << 20
	// channelsEighths of the limit, and at least leastChannelsBytes, are always allowed for
	// channels and consumers, because consumers free memory.
	channelsEighths    = 2
	leastChannelsBytes = 4 << 20
)

// The shares of the limit, in eighths.
const (
	alwaysEighths    = 1 // below this share connections are admitted, even during an alarm
	growEighths      = 2 // beyond this share buffers grow only if they have to, and output is tight
	OutputEighths    = 3 // the share of output beyond which no large message is handed out
	historiesEighths = 1 // the share of the messages that exchanges remember
	refuseEighths    = 5 // beyond this share incomplete bodies, incomplete frames and transactions are refused
	ConnEighths      = 6 // beyond this share connections are refused, and the alarm counts no more of it
)

func (b *Budget) share(eighths int64) int64 { return b.limit.Load() / 8 * eighths }

// Clients is the memory that clients use, without bodies.
func (b *Budget) Clients() int64 {
	return b.connections.Load() + b.Reading.Load() + b.Uploads.Load() + b.InTx.Load() + b.Output.Load() + b.requests.Load() +
		b.Definitions.Load() + b.Channels.Load() + b.Histories.Load() + b.Values.Load() + b.StreamReads.Load() +
		b.shovels.Load()
}

// besideBodies is everything that the arena does not count.
func (b *Budget) besideBodies() int64 { return b.Clients() + b.Log.Load() + b.Index.Load() }

// forAlarm is the part of besideBodies that the memory alarm counts. It is capped, so that the
// alarm can always clear once all bodies are gone.
func (b *Budget) forAlarm() int64 {
	return min(b.besideBodies(), max(0, b.share(ConnEighths)-store.ChunkBytes))
}

// Refuses reports whether something may not grow any more. takes is what it takes already, and it
// may always take up to least. Beyond that it is refused if everything except bodies has used up
// its share, or if everything together is over the limit.
func (b *Budget) Refuses(takes, least int64) bool {
	if b.limit.Load() <= 0 || takes <= least {
		return false
	}
	beside := b.besideBodies()
	return beside > b.share(refuseEighths) || beside+b.arena.Used()+b.Streams.Load() > b.limit.Load()
}

// OutputBytes is how much output may gather for a connection before its consumers get nothing more.
func (b *Budget) OutputBytes() int64 {
	if b.tight.Load() {
		return TightOutputBytes
	}
	return OutputBudgetBytes
}

// OutputHardCap is how much output may gather before the connection's reader stops reading.
func (b *Budget) OutputHardCap() int64 {
	if b.tight.Load() {
		return tightHardCapBytes
	}
	return OutputHardCapBytes
}

// MaxInTx is the limit for all open transactions together.
func (b *Budget) MaxInTx() int64 { return max(b.limit.Load()/2, MaxTxBytes) }

// GrowTx counts bytes that are added to an open transaction. If open transactions would then take
// too much, it counts nothing and returns false. EndTx takes back the bytes of a transaction that
// has ended.
func (b *Budget) GrowTx(bytes int) bool {
	now := b.InTx.Add(int64(bytes))
	if b.limit.Load() > 0 && now > b.MaxInTx() || b.Refuses(now, MaxTxBytes) {
		b.InTx.Add(-int64(bytes))
		return false
	}
	return true
}

// EndTx is explained at GrowTx.
func (b *Budget) EndTx(bytes int) { b.InTx.Add(-int64(bytes)) }

// ConnBytes is the estimate for a new connection.
func ConnBytes(withTLS bool) int64 {
	if withTLS {
		return ConnTakesBytes + TLSTakesBytes
	}
	return ConnTakesBytes
}

// Admit counts a new connection. It refuses if there are many connections and clients use too much
// of the memory. Each connection that was admitted has to be given back with Alarm.Dismiss.
func (b *Budget) Admit(withTLS bool) bool {
	all := b.connections.Add(ConnBytes(withTLS))
	if b.limit.Load() <= 0 || all <= max(b.share(alwaysEighths), leastConnBytes) {
		return true // even during an alarm, and whatever the others hold: a new consumer can end the alarm
	}
	if now := b.Clients(); now > b.share(ConnEighths) || now+b.arena.Used() > b.limit.Load() {
		b.connections.Add(-ConnBytes(withTLS))
		return false
	}
	return true
}

// Dismiss gives back a connection that Budget.Admit has counted.
func (a *Alarm) Dismiss(withTLS bool) {
	a.Budget.connections.Add(-ConnBytes(withTLS))
	a.Check()
}

// holdPoll is how often a request checks whether there is room.
const holdPoll = 20 * time.Millisecond

// Hold counts the memory of a request to the management API. It waits until there is room, and
// returns false if there is none before ctx ends. A single request always has room.
func (a *Alarm) Hold(ctx context.Context, bytes int64) (release func(), ok bool) {
	b := &a.Budget
	for b.Refuses(b.requests.Add(bytes), bytes) {
		b.requests.Add(-bytes)
		select {
		case <-ctx.Done():
			return nil, false
		case <-time.After(holdPoll):
		}
	}
	return func() {
		b.requests.Add(-bytes)
		a.Check()
	}, true
}

// HoldForShovels counts the memory of messages that shovels move. bytes is negative when it is given back.
func (a *Alarm) HoldForShovels(bytes int64) {
	a.Budget.shovels.Add(bytes)
	a.Check()
}

// RefusesDefinitions reports whether takes bytes are too much for all queues, exchanges and
// bindings together.
func (b *Budget) RefusesDefinitions(takes int64) bool {
	return b.Refuses(takes, b.share(alwaysEighths))
}

// RefusesChannels reports whether takes bytes are too much for all channels and consumers together.
func (b *Budget) RefusesChannels(takes int64) bool {
	return b.Refuses(takes, max(b.share(channelsEighths), leastChannelsBytes))
}

// RefusesHistories reports whether takes bytes are too much for the messages that all exchanges
// remember.
func (b *Budget) RefusesHistories(takes int64) bool {
	return b.limit.Load() > 0 && takes > b.share(historiesEighths) || b.Refuses(takes, 0)
}

// RefusesValues reports whether queues may not remember another value by which they recognize duplicates.
func (b *Budget) RefusesValues() bool {
	return b.limit.Load() > 0 && b.Values.Load() > b.share(historiesEighths)
}

// Tight reports whether clients use so much memory that buffers should grow only if they have to.
func (b *Budget) Tight() bool { return b.tight.Load() }

// LargeBytes is the body size above which a message is handed out only if output is not Crowded.
const LargeBytes = TightOutputBytes

// Crowded reports whether output takes more than its share.
func (b *Budget) Crowded() bool {
	return b.limit.Load() > 0 && b.Output.Load() > b.share(OutputEighths)
}

// OutputPoll is how often waiting consumers and readers check whether output is still Crowded.
const OutputPoll = 20 * time.Millisecond

// Resumer is called once, some time after AwaitOutput. If output is still crowded it may wait
// again.
type Resumer interface{ Resume() }

// AwaitOutput makes Resume be called when output may have become less. AwaitOutput may be called
// with r's lock held. Resume is called without locks.
func (b *Budget) AwaitOutput(r Resumer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.waiting) == 0 {
		b.waiting = make(map[Resumer]struct{})
		time.AfterFunc(OutputPoll, b.resume)
	}
	b.waiting[r] = struct{}{}
}

func (b *Budget) resume() {
	b.mu.Lock()
	waiting := b.waiting
	b.waiting = nil
	b.mu.Unlock()
	for r := range waiting {
		r.Resume()
	}
}

// Parts lists what takes memory, by kind, for status reports.
func (b *Budget) Parts() []status.MemoryPart {
	return []status.MemoryPart{
		{Kind: "bodies", Bytes: b.arena.Used()},
		{Kind: "connections", Bytes: b.connections.Load()},
		{Kind: "reading", Bytes: b.Reading.Load()},
		{Kind: "uploads", Bytes: b.Uploads.Load()},
		{Kind: "transactions", Bytes: b.InTx.Load()},
		{Kind: "output", Bytes: b.Output.Load()},
		{Kind: "requests", Bytes: b.requests.Load()},
		{Kind: "shovels", Bytes: b.shovels.Load()},
		{Kind: "definitions", Bytes: b.Definitions.Load()},
		{Kind: "channels", Bytes: b.Channels.Load()},
		{Kind: "histories", Bytes: b.Histories.Load() + b.Values.Load()},
		{Kind: "streams", Bytes: b.Streams.Load() + b.StreamReads.Load()},
		{Kind: "log", Bytes: b.Log.Load()},
		{Kind: "index", Bytes: b.Index.Load()},
	}
}
