package outbox

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/reliable/dialect"
	"github.com/warrenmq/warren/reliable/internal/commit"
	"github.com/warrenmq/warren/reliable/internal/tables"
)

const (
	// lanes is how many relays can work on a Postgres table at the same time. Messages with the
	// same key are in the same lane. A relay locks the lane, so that no other relay can publish
	// later messages with the key before it.
	lanes = 16
	// defaultBatchTimeout is the default of Options.BatchTimeout.
	defaultBatchTimeout = 30 * time.Second
	// maxErrorBytes bounds the stored text of an error.
	maxErrorBytes = 1000
)

// Options configures [New]. The zero value works.
type Options struct {
	Table string // may begin with a schema; empty means "warren_outbox"
	// Notify makes Add notify a Postgres channel when the transaction commits. It wakes relays in
	// other processes (with package pgnotify), and everybody else who uses LISTEN. [Channel]
	// returns the channel's name. Postgres commits transactions that notify one after the other, so
	// leave it off if many transactions commit at the same time; relays poll anyway. With SQLite it
	// is an error.
	Notify bool
	// BatchTimeout bounds how long a relay can take to publish a batch, from 10 ms to 1 h. 0 means
	// 30 s. Messages that are not confirmed by then are published again.
	BatchTimeout time.Duration
	// Now is the clock. Nil means the server's clock with Postgres, and time.Now with SQLite.
	Now func() time.Time
}

// Outbox is a table of messages in an SQL database. Use it as the Source of a [Relay].
type Outbox struct {
	db      *sql.DB
	dialect dialect.Dialect
	o       Options
	sql     statements
	relays  commit.Listeners
	owner   string        // identifies this Outbox's relay, with SQLite
	turn    atomic.Uint64 // decides which lane comes first, and whether retries do
}

var (
	_ Source   = (*Outbox)(nil)
	_ Notifier = (*Outbox)(nil)
)

// Open calls [New] and then [Outbox.CreateTable].
func Open(ctx context.Context, db *sql.DB, d dialect.Dialect, o Options) (*Outbox, error) {
	b, err := New(db, d, o)
	if err != nil {
		return nil, err
	}
	return b, b.CreateTable(ctx)
}

// New returns the outbox in a table. The table must exist, or be created with [Outbox.CreateTable].
// The caller closes the database.
func New(db *sql.DB, d dialect.Dialect, o Options) (*Outbox, error) {
	o.Table = cmp.Or(o.Table, "warren_outbox")
	if err := dialect.Check(d, o.Table); err != nil {
		return nil, err
	}
	if o.Notify && d != dialect.Postgres {
		return nil, fmt.Errorf("%v has no NOTIFY: relays in this process are woken without it, and those in other processes poll", d)
	}
	o.BatchTimeout = cmp.Or(o.BatchTimeout, defaultBatchTimeout)
	if o.BatchTimeout < 10*time.Millisecond || o.BatchTimeout > time.Hour {
		return nil, fmt.Errorf("a batch timeout of %v: from 10 ms to 1 h", o.BatchTimeout)
	}
	if o.Now == nil && d == dialect.SQLite {
		o.Now = time.Now
	}
	return &Outbox{db: db, dialect: d, o: o, sql: newStatements(d, o.Table), owner: rand.Text()}, nil
}

// CreateTable creates the outbox's tables and indexes if they are missing. If they exist, it only
// reads, and no transaction waits for it. Any number of programs may call it at the same time.
func (b *Outbox) CreateTable(ctx context.Context) error {
	if err := tables.Create(ctx, b.db, b.dialect, parts(b.dialect, b.o.Table)); err != nil {
		return b.wrap(err)
	}
	return nil
}

// InTx begins a transaction and calls fn, which writes the program's changes and adds messages. If
// fn returns nil, InTx commits, and wakes the relays of this Outbox in this process, so that the
// messages are published immediately. In all other cases it rolls back, even if fn panics or ends
// its goroutine (runtime.Goexit), and nothing is published. InTx returns the error of fn or of the
// database. If the commit fails, it is unknown whether it took effect.
//
// In the handler of a consumer with reliable.InTx, Add also wakes the relays after the commit, if
// you pass it the handler's context and transaction. After the commit of any other transaction,
// call Wake.
func (b *Outbox) InTx(ctx context.Context, fn func(ctx context.Context, tx *sql.Tx) error) error {
	tx, err := b.db.BeginTx(ctx, nil)
	if err != nil {
		return b.wrap(err)
	}
	defer tx.Rollback() // does nothing after the commit
	inTx, committed := commit.Context(ctx, tx)
	if err := fn(inTx, tx); err != nil {
		return err
	}
	if err := tx.Commit(); err != nil {
		return b.wrap(fmt.Errorf("commit: %w", err))
	}
	committed()
	return nil
}

// Wake makes the relays of this Outbox in this process look for messages immediately. Call it after
// the commit of a transaction that was begun neither by [Outbox.InTx] nor by reliable.InTx.
func (b *Outbox) Wake() { b.relays.Call() }

// OnCommit implements [Notifier]. [Relay.Run] calls it.
func (b *Outbox) OnCommit(wake func()) (forget func()) { return b.relays.Add(wake) }

// Tx is a transaction in which to add messages: a *sql.Tx, or a *sql.Conn that has begun one.
type Tx interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// Add writes messages to the outbox inside the caller's transaction. They are published only if the
// transaction commits. After an error, roll back. In [Outbox.InTx], pass on the context that fn
// gets.
func (b *Outbox) Add(ctx context.Context, tx Tx, messages ...Message) error {
	for i := range messages {
		m := &messages[i]
		headers, err := m.validHeaders()
		if err != nil {
			return err
		}
		properties, err := json.Marshal(m.Properties)
		if err != nil {
			return fmt.Errorf("%w: message %q: %w", ErrInvalid, m.ID, err)
		}
		due := int64(0)
		if !m.DeliverAt.IsZero() {
			due = m.DeliverAt.UnixMicro()
		}
		body := m.Body
		if body == nil {
			body = []byte{}
		}
		_, err = tx.ExecContext(ctx, b.sql.add, b.micros(), dialect.Text(m.ID), dialect.Text(m.Key), lane(m),
			dialect.Text(m.Exchange), dialect.Text(m.RoutingKey), string(properties), string(headers), body, due)
		if err != nil {
			return b.wrap(err)
		}
	}
	if len(messages) > 0 {
		commit.Then(ctx, tx, b.Wake)
	}
	if b.o.Notify && len(messages) > 0 {
		if _, err := tx.ExecContext(ctx, `SELECT pg_notify($1, '')`, Channel(b.o.Table)); err != nil {
			return b.wrap(err)
		}
	}
	return nil
}

// Channel returns the name of the Postgres channel for a table: the table's name, with a _ instead
// of the dot.
func Channel(table string) string { return strings.ReplaceAll(table, ".", "_") }

func lane(m *Message) int {
	h := fnv.New32a()
	if m.Key != "" {
		h.Write([]byte(m.Key))
	} else {
		h.Write([]byte(m.ID))
	}
	return int(h.Sum32() % lanes)
}

// Backlog returns the number of messages in the outbox, including those with a later DeliverAt, and
// for how long the oldest one has been due.
func (b *Outbox) Backlog(ctx context.Context) (messages int, oldest time.Duration, err error) {
	var micros sql.NullInt64
	err = b.db.QueryRowContext(ctx, b.sql.backlog, b.micros()).Scan(&messages, &micros)
	if err != nil {
		return 0, 0, b.wrap(err)
	}
	return messages, time.Duration(max(micros.Int64, 0)) * time.Microsecond, nil
}

// Deliver implements Source. With Postgres it locks a lane in a transaction that lasts until
// publishing has ended. With SQLite such a transaction would block all writers. There the relay
// registers as the owner, for twice the batch timeout, and has no transaction open while it
// publishes.
func (b *Outbox) Deliver(ctx context.Context, limit int, publish func(context.Context, []Row) []Outcome) (taken int, err error) {
	// The relay must not stop for ever if the database does not respond.
	ctx, cancel := context.WithTimeout(ctx, 2*b.o.BatchTimeout)
	defer cancel()
	if b.dialect == dialect.Postgres {
		// A lane can look as if it had messages when another relay has just published them. Then
		// try the other lanes.
		for again := true; again && err == nil; {
			taken, again, err = b.deliverLocked(ctx, limit, publish)
		}
	} else {
		taken, err = b.deliverOwned(ctx, limit, publish)
	}
	if err != nil {
		return taken, b.wrap(err)
	}
	return taken, nil
}

func (b *Outbox) deliverLocked(ctx context.Context, limit int, publish func(context.Context, []Row) []Outcome) (taken int, again bool, err error) {
	// Set the level explicitly, because the database's default may be higher. With repeatable
	// reads, a relay that waited for a lane would not see that the previous relay has removed its
	// messages, and would publish them again.
	tx, err := b.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return 0, false, err
	}
	defer tx.Rollback() // does nothing after the commit
	turn := b.turn.Add(1)
	var locked int
	err = tx.QueryRowContext(ctx, b.sql.lock, b.micros(), int(turn%lanes)).Scan(&locked)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, err
	}
	rows, err := b.take(ctx, tx, turn, limit, locked)
	if err != nil || len(rows) == 0 {
		return 0, err == nil, err
	}
	outcomes := b.publish(ctx, rows, publish)
	if err := b.settle(ctx, tx, rows, outcomes); err != nil {
		return len(rows), false, err
	}
	return len(rows), false, tx.Commit()
}

func (b *Outbox) deliverOwned(ctx context.Context, limit int, publish func(context.Context, []Row) []Outcome) (taken int, err error) {
	turn := b.turn.Add(1)
	// Look first: registering is a write, and an idle relay should not write once a second.
	rows, err := b.take(ctx, b.db, turn, limit, 0)
	if err != nil || len(rows) == 0 {
		return 0, err
	}
	now := b.o.Now()
	result, err := b.db.ExecContext(ctx, b.sql.own, now.UnixMicro(), b.owner, now.Add(2*b.o.BatchTimeout).UnixMicro())
	if err != nil {
		return 0, err
	}
	if n, err := result.RowsAffected(); err != nil || n == 0 {
		return 0, err
	}
	// Look again: another relay may have published the messages before this one became the owner.
	if rows, err = b.take(ctx, b.db, turn, limit, 0); err != nil {
		return 0, err
	}
	outcomes := b.publish(ctx, rows, publish)
	tx, err := b.db.BeginTx(ctx, nil)
	if err != nil {
		return len(rows), err
	}
	defer tx.Rollback()
	if err := b.settle(ctx, tx, rows, outcomes); err != nil {
		return len(rows), err
	}
	// Give up the ownership, so that only a relay that crashes during a batch makes others wait.
	if _, err := tx.ExecContext(ctx, b.sql.disown, b.micros(), b.owner); err != nil {
		return len(rows), err
	}
	return len(rows), tx.Commit()
}

// publish bounds the time for publishing, and makes sure that there is one outcome for each row.
func (b *Outbox) publish(ctx context.Context, rows []Row, publish func(context.Context, []Row) []Outcome) []Outcome {
	if len(rows) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, b.o.BatchTimeout)
	defer cancel()
	return append(publish(ctx, rows), make([]Outcome, len(rows))...)[:len(rows)]
}

// querier is a database or a transaction.
type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
}

// take reads the rows that are due, in order. Every second time it looks for scheduled messages and
// retries first. Otherwise they would wait for as long as there is a backlog.
func (b *Outbox) take(ctx context.Context, db querier, turn uint64, limit, lane int) ([]Row, error) {
	if turn%2 == 1 {
		rows, err := b.rows(ctx, db, b.sql.takeLater, limit, lane)
		if err != nil || len(rows) > 0 {
			return rows, err
		}
	}
	return b.rows(ctx, db, b.sql.take, limit, lane)
}

func (b *Outbox) rows(ctx context.Context, db querier, query string, limit, lane int) (list []Row, err error) {
	rows, err := db.QueryContext(ctx, query, b.micros(), limit, lane)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var r Row
		var properties, headers string
		var added, deliverAt int64
		if err := rows.Scan(&r.Seq, &r.ID, &r.Key, &r.Exchange, &r.RoutingKey, &properties, &headers, &r.Body, &deliverAt, &added, &r.Attempts); err != nil {
			return nil, err
		}
		for _, s := range []*string{&r.ID, &r.Key, &r.Exchange, &r.RoutingKey} {
			if *s, err = dialect.Bytes(*s); err != nil {
				return nil, fmt.Errorf("row %d: %w", r.Seq, err)
			}
		}
		if err := json.Unmarshal([]byte(properties), &r.Properties); err != nil {
			return nil, fmt.Errorf("properties of row %d: %w", r.Seq, err)
		}
		if r.Headers, err = decodeHeaders([]byte(headers)); err != nil {
			return nil, fmt.Errorf("headers of row %d: %w", r.Seq, err)
		}
		r.Added = time.UnixMicro(added)
		if deliverAt != 0 {
			r.DeliverAt = time.UnixMicro(deliverAt)
		}
		list = append(list, r)
	}
	return list, rows.Err()
}

// settle deletes the confirmed rows, and sets the time of the next attempt for those that failed.
func (b *Outbox) settle(ctx context.Context, tx querier, rows []Row, outcomes []Outcome) error {
	var confirmed []any
	for i, o := range outcomes {
		switch {
		case o.Confirmed:
			confirmed = append(confirmed, rows[i].Seq)
		case o.Err != nil:
			text := o.Err.Error()
			text = dialect.Text(strings.ToValidUTF8(text[:min(len(text), maxErrorBytes)], "?"))
			if _, err := tx.ExecContext(ctx, b.sql.failed, b.micros(), rows[i].Seq, o.Retry.Microseconds(), text); err != nil {
				return err
			}
		}
	}
	if len(confirmed) == 0 {
		return nil
	}
	marks := make([]string, len(confirmed))
	for i := range marks {
		marks[i] = fmt.Sprintf("?%d", i+1)
	}
	_, err := tx.ExecContext(ctx, b.dialect.Bind(b.sql.remove+"("+strings.Join(marks, ", ")+")"), confirmed...)
	return err
}

// micros returns the statements' first parameter: the time, or NULL for the server's.
func (b *Outbox) micros() any {
	if b.o.Now == nil {
		return nil
	}
	return b.o.Now().UnixMicro()
}

func (b *Outbox) wrap(err error) error { return fmt.Errorf("outbox table %s: %w", b.o.Table, err) }
