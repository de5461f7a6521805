// Package boltoutbox is an outbox (package outbox) in a bbolt file. Messages that a transaction of
// the file adds are published after its commit.
//
// Only one process can open the file. The rules of package outbox hold here, too. The file has
// three buckets. Rows are numbered in the order of Add. An index sorts them by the time when they
// are due, with 0 for immediately. Another index has the rows that have failed, by their key,
// because no later row with the same key may be published before them.
//
// The methods of an [Outbox] may be called from any goroutine. Use only one Outbox for each bucket:
// the relays of several would publish the same messages twice. No transaction is open while
// messages are published.
package boltoutbox

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/warrenmq/warren/reliable/internal/commit"
	"github.com/warrenmq/warren/reliable/outbox"
	"go.etcd.io/bbolt"
)

const (
	rowsName   = "rows"   // seq -> row
	dueName    = "due"    // due time, seq -> nothing
	failedName = "failed" // key, seq -> nothing
	// defaultBatchTimeout is the default of Options.BatchTimeout.
	defaultBatchTimeout = 30 * time.Second
	// maxErrorBytes bounds the stored text of an error.
	maxErrorBytes = 1000
)

// Options configures [New]. The zero value works.
type Options struct {
	Bucket       string           // top-level bucket; empty means "warren.outbox"
	BatchTimeout time.Duration    // bounds how long a relay can take to publish a batch, from 10 ms to 1 h; 0 means 30 s
	Now          func() time.Time // nil means time.Now
}

// Outbox is a bucket of messages. Use it as the Source of an outbox.Relay.
type Outbox struct {
	db           *bbolt.DB
	bucket       []byte
	batchTimeout time.Duration
	now          func() time.Time
	relays       commit.Listeners

	delivering sync.Mutex // held while a relay delivers a batch
	turn       int        // guarded by delivering: decides whether retries and scheduled messages come first
}

var (
	_ outbox.Source   = (*Outbox)(nil)
	_ outbox.Notifier = (*Outbox)(nil)
)

// New returns the outbox in a bucket of db, and creates the bucket if it is missing. The caller
// closes db.
func New(db *bbolt.DB, o Options) (*Outbox, error) {
	b := &Outbox{db: db, bucket: []byte(cmp.Or(o.Bucket, "warren.outbox")), batchTimeout: o.BatchTimeout, now: o.Now}
	b.batchTimeout = cmp.Or(b.batchTimeout, defaultBatchTimeout)
	if b.batchTimeout < 10*time.Millisecond || b.batchTimeout > time.Hour {
		return nil, fmt.Errorf("a batch timeout of %v: from 10 ms to 1 h", b.batchTimeout)
	}
	if b.now == nil {
		b.now = time.Now
	}
	err := db.Update(func(tx *bbolt.Tx) error {
		top, err := tx.CreateBucketIfNotExists(b.bucket)
		for _, name := range []string{rowsName, dueName, failedName} {
			if err == nil {
				_, err = top.CreateBucketIfNotExists([]byte(name))
			}
		}
		return err
	})
	if err != nil {
		return nil, b.wrap(err)
	}
	return b, nil
}

// OnCommit implements outbox.Notifier. Until forget is called, wake is called after each commit of
// a transaction that has added messages, in the goroutine that commits. [outbox.Relay.Run] calls
// OnCommit, so the relay does not have to wait for its next poll.
func (b *Outbox) OnCommit(wake func()) (forget func()) { return b.relays.Add(wake) }

// row is the stored form of a message.
type row struct {
	Message  json.RawMessage `json:"message"`
	Added    int64           `json:"added"` // microseconds since 1970, like Due
	Due      int64           `json:"due,omitempty"`
	Attempts int             `json:"attempts,omitempty"`
	Error    string          `json:"error,omitempty"`
}

// Add writes messages to the outbox inside the caller's transaction. They are published only if the
// transaction commits. After an error, roll back.
func (b *Outbox) Add(tx *bbolt.Tx, messages ...outbox.Message) error {
	if !tx.Writable() {
		return b.wrap(errors.New("the transaction is for reading only"))
	}
	in, err := b.open(tx)
	if err != nil {
		return err
	}
	added := b.now().UnixMicro()
	for _, m := range messages {
		text, err := outbox.Encode(m)
		if err != nil {
			return err
		}
		seq, err := in.rows.NextSequence()
		if err != nil {
			return b.wrap(err)
		}
		r := row{Message: text, Added: added}
		if !m.DeliverAt.IsZero() {
			r.Due = max(m.DeliverAt.UnixMicro(), 0)
		}
		if err := in.put(seq, r); err != nil {
			return b.wrap(err)
		}
	}
	if len(messages) > 0 {
		tx.OnCommit(b.relays.Call)
	}
	return nil
}

// Backlog returns the number of messages in the outbox, including those with a later DeliverAt.
func (b *Outbox) Backlog() (messages int, err error) {
	err = b.db.View(func(tx *bbolt.Tx) error {
		in, err := b.open(tx)
		if err == nil {
			messages = in.rows.Stats().KeyN
		}
		return err
	})
	return messages, err
}

// Deliver implements outbox.Source.
func (b *Outbox) Deliver(ctx context.Context, limit int, publish func(context.Context, []outbox.Row) []outbox.Outcome) (taken int, err error) {
	if !b.delivering.TryLock() {
		return 0, nil
	}
	defer b.delivering.Unlock()
	b.turn++
	var rows []outbox.Row
	err = b.db.View(func(tx *bbolt.Tx) error {
		in, err := b.open(tx)
		if err != nil {
			return err
		}
		now := b.now().UnixMicro()
		// Every second time, look for rows with a due time first. Otherwise they would wait for as
		// long as there is a backlog.
		if b.turn%2 == 1 {
			if rows, err = in.take(1, now, limit); err != nil || len(rows) > 0 {
				return err
			}
		}
		rows, err = in.take(0, now, limit)
		return err
	})
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	publishing, cancel := context.WithTimeout(ctx, b.batchTimeout)
	outcomes := publish(publishing, rows)
	cancel()
	err = b.db.Update(func(tx *bbolt.Tx) error {
		in, err := b.open(tx)
		if err != nil {
			return err
		}
		now := b.now().UnixMicro()
		for i, o := range outcomes {
			if err := in.settle(rows[i], o, now); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return len(rows), b.wrap(err)
	}
	return len(rows), nil
}

func (b *Outbox) wrap(err error) error { return fmt.Errorf("outbox bucket %q: %w", b.bucket, err) }

// buckets are the buckets of an outbox in one transaction.
type buckets struct{ rows, due, failed *bbolt.Bucket }

func (b *Outbox) open(tx *bbolt.Tx) (buckets, error) {
	top := tx.Bucket(b.bucket)
	if top == nil {
		return buckets{}, b.wrap(errors.New("it is not there"))
	}
	in := buckets{top.Bucket([]byte(rowsName)), top.Bucket([]byte(dueName)), top.Bucket([]byte(failedName))}
	if in.rows == nil || in.due == nil || in.failed == nil {
		return in, b.wrap(errors.New("it is not an outbox"))
	}
	return in, nil
}

func number(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

func dueKey(due int64, seq uint64) []byte { return append(number(uint64(due)), number(seq)...) }

// failedKey puts the key's length first, so that no key is a prefix of another.
func failedKey(key string, seq uint64) []byte {
	return append(append(binary.AppendUvarint(nil, uint64(len(key))), key...), number(seq)...)
}

// put writes a row and its entry in the index of due times.
func (in buckets) put(seq uint64, r row) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := in.rows.Put(number(seq), text); err != nil {
		return err
	}
	return in.due.Put(dueKey(r.Due, seq), nil)
}

func (in buckets) get(seq uint64) (r row, err error) {
	text := in.rows.Get(number(seq))
	if text == nil {
		return r, fmt.Errorf("row %d is in the index only", seq)
	}
	if err := json.Unmarshal(text, &r); err != nil {
		return r, fmt.Errorf("row %d: %w", seq, err)
	}
	return r, nil
}

// take reads up to limit rows that are due between from and now and are not behind a failed row.
func (in buckets) take(from, now int64, limit int) (list []outbox.Row, err error) {
	end := number(uint64(now) + 1)
	cursor := in.due.Cursor()
	for k, _ := cursor.Seek(number(uint64(from))); k != nil && len(list) < limit && bytes.Compare(k, end) < 0; k, _ = cursor.Next() {
		seq := binary.BigEndian.Uint64(k[8:])
		r, err := in.get(seq)
		if err != nil {
			return nil, err
		}
		m, err := outbox.Decode(r.Message)
		if err != nil {
			return nil, fmt.Errorf("row %d: %w", seq, err)
		}
		if !in.blocked(m.Key, seq) {
			list = append(list, outbox.Row{Message: m, Seq: int64(seq), Attempts: r.Attempts, Added: time.UnixMicro(r.Added)})
		}
	}
	return list, nil
}

// blocked reports whether an earlier row with the same key has failed.
func (in buckets) blocked(key string, seq uint64) bool {
	if key == "" {
		return false
	}
	first, _ := in.failed.Cursor().Seek(failedKey(key, 0))
	return first != nil && bytes.Compare(first, failedKey(key, seq)) < 0
}

// settle deletes a confirmed row, and sets the time of the next attempt for one that failed.
func (in buckets) settle(taken outbox.Row, o outbox.Outcome, now int64) error {
	if !o.Confirmed && o.Err == nil {
		return nil
	}
	seq := uint64(taken.Seq)
	r, err := in.get(seq)
	if err != nil {
		return err
	}
	if err := in.due.Delete(dueKey(r.Due, seq)); err != nil {
		return err
	}
	if o.Confirmed {
		if r.Attempts > 0 && taken.Key != "" {
			if err := in.failed.Delete(failedKey(taken.Key, seq)); err != nil {
				return err
			}
		}
		return in.rows.Delete(number(seq))
	}
	r.Attempts++
	r.Due = now + o.Retry.Microseconds()
	r.Error = o.Err.Error()
	r.Error = r.Error[:min(len(r.Error), maxErrorBytes)]
	if taken.Key != "" {
		if err := in.failed.Put(failedKey(taken.Key, seq), nil); err != nil {
			return err
		}
	}
	return in.put(seq, r)
}
