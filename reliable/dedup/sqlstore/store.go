// Package sqlstore keeps the records of package dedup in a table of an SQL database: PostgreSQL or
// SQLite, with any driver for database/sql.
//
// [Store.BeginTx] records a message inside the transaction in which the handler writes. Only this
// gives exact effects: the record and the effect are committed together or not at all, so neither a
// crash nor a duplicate delivery can repeat or lose the effect. It needs a connection for each
// message that is being handled, and the transaction lasts as long as the handler.
//
// If you use the store as a dedup.Store, with leases, no transaction is open while a handler runs.
// A crash between the handler's effect and Complete then repeats the work. Both ways use the same
// rows, and you can mix them.
//
// Each method takes one statement, or two if another consumer has the message. With Postgres the
// server's clock counts, so the clocks of the consumers' machines do not matter. Methods may be
// called from any goroutine. Nothing runs in the background: every 500th Begin or InTx first
// deletes up to 1000 expired rows.
package sqlstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/warrenmq/warren/reliable/dedup"
	"github.com/warrenmq/warren/reliable/dialect"
	"github.com/warrenmq/warren/reliable/internal/tables"
)

const (
	// purgeEvery is the number of calls of Begin between two that delete expired rows. Each of
	// these deletes more rows than were added in between.
	purgeEvery = 500
	purgeRows  = 1000
	// beginTries bounds how often Begin tries again if the row that blocked it is gone when it
	// looks.
	beginTries = 3
	// defaultLockTimeout is the default of Options.LockTimeout.
	defaultLockTimeout = 5 * time.Second
)

// Store implements dedup.Store.
type Store struct {
	db          *sql.DB
	dialect     dialect.Dialect
	table       string
	now         func() time.Time // nil means the server's clock
	lockTimeout time.Duration
	sql         statements
	begins      atomic.Uint64
}

var _ dedup.Store = (*Store)(nil)

// Options configures [New]. The zero value works.
type Options struct {
	Table string // may begin with a schema; empty means "warren_dedup"
	// Now is the clock. Nil means the server's clock with Postgres, and time.Now with SQLite.
	Now func() time.Time
	// LockTimeout is how long BeginTx waits, with Postgres, for another transaction that has
	// claimed the same message: from 1 ms to 1 h. 0 means 5 s. With SQLite, the busy timeout of the
	// connection applies instead.
	LockTimeout time.Duration
}

// New returns the store in a table. The table must exist, or be created with [Store.CreateTable].
// The caller closes the database.
func New(db *sql.DB, d dialect.Dialect, o Options) (*Store, error) {
	s := &Store{db: db, dialect: d, table: o.Table, now: o.Now, lockTimeout: o.LockTimeout}
	s.table = cmp.Or(s.table, "warren_dedup")
	if err := dialect.Check(d, s.table); err != nil {
		return nil, err
	}
	s.lockTimeout = cmp.Or(s.lockTimeout, defaultLockTimeout)
	if s.lockTimeout < time.Millisecond || s.lockTimeout > time.Hour {
		return nil, fmt.Errorf("a lock timeout of %v: from 1 ms to 1 h", s.lockTimeout)
	}
	if s.now == nil && d == dialect.SQLite {
		s.now = time.Now
	}
	s.sql = newStatements(d, s.table)
	return s, nil
}

// CreateTable creates the table and its index if they are missing. If they exist, it only reads, and
// no handler waits for it. Any number of programs may call it at the same time.
func (s *Store) CreateTable(ctx context.Context) error {
	if err := tables.Create(ctx, s.db, s.dialect, parts(s.dialect, s.table)); err != nil {
		return s.wrap(err)
	}
	return nil
}

// Begin implements dedup.Store.
func (s *Store) Begin(ctx context.Context, key dedup.Key, attempt dedup.Attempt, life dedup.Lifetimes) (dedup.Claim, error) {
	if err := dedup.CheckBegin(key, attempt, life); err != nil {
		return dedup.Claim{}, err
	}
	if err := s.purgeNowAndThen(ctx); err != nil {
		return dedup.Claim{}, err
	}
	c, err := s.begin(ctx, s.db, s.sql.lease, key, attempt, life)
	if err != nil {
		return dedup.Claim{}, s.wrap(err)
	}
	return c, nil
}

// BeginTx does the work of Begin and Complete inside the caller's transaction, in which the handler
// also writes. If the claim is Acquired, let the handler write, commit, and then ack. With any
// other Status, roll back: then ack if it is Done or Superseded, and try again later if it is
// InProgress.
//
// If the handler fails, roll back. After the copy for the retry has been confirmed, call
// dedup.Raise, and then ack.
//
// If a duplicate arrives at the same time, its BeginTx waits for this transaction. If that takes
// longer than the lock timeout, the duplicate is InProgress; with Postgres, the duplicate's
// transaction can then only be rolled back. Begin of the same message waits for the transaction as
// long as its context allows, and so does Raise.
//
// Use the isolation level READ COMMITTED, which is Postgres's default. At a higher level, a
// duplicate is InProgress instead of Done.
func (s *Store) BeginTx(ctx context.Context, tx *sql.Tx, key dedup.Key, attempt dedup.Attempt, life dedup.Lifetimes) (dedup.Claim, error) {
	if err := dedup.CheckBegin(key, attempt, life); err != nil {
		return dedup.Claim{}, err
	}
	restore, err := s.limitWait(ctx, tx)
	if err != nil {
		return dedup.Claim{}, s.wrap(err)
	}
	c, err := s.begin(ctx, tx, s.sql.record, key, attempt, life)
	if s.dialect.Busy(err) {
		return dedup.Claim{Key: key, Attempt: attempt, Status: dedup.InProgress, Left: s.lockTimeout, Life: life}, nil
	}
	if err == nil {
		err = restore()
	}
	if err != nil {
		return dedup.Claim{}, s.wrap(err)
	}
	return c, nil
}

// limitWait sets Postgres's lock timeout. restore sets it back for the handler's own statements.
func (s *Store) limitWait(ctx context.Context, tx *sql.Tx) (restore func() error, err error) {
	if s.dialect != dialect.Postgres {
		return func() error { return nil }, nil
	}
	const set = `SELECT set_config('lock_timeout', $1, true)`
	var before, ignored string
	if err := tx.QueryRowContext(ctx, `SELECT current_setting('lock_timeout')`).Scan(&before); err != nil {
		return nil, err
	}
	if err := tx.QueryRowContext(ctx, set, fmt.Sprintf("%dms", s.lockTimeout.Milliseconds())).Scan(&ignored); err != nil {
		return nil, err
	}
	return func() error { return tx.QueryRowContext(ctx, set, before).Scan(&ignored) }, nil
}

// runner is a database or a transaction.
type runner interface {
	ExecContext(ctx context.Context, query string, args ...any) (sql.Result, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// affected returns how many rows a statement has changed.
func affected(result sql.Result, err error) (int64, error) {
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// begin runs the statement that claims the row. If that fails, it finds out why.
func (s *Store) begin(ctx context.Context, db runner, take string, key dedup.Key, attempt dedup.Attempt, life dedup.Lifetimes) (dedup.Claim, error) {
	c := dedup.Claim{Key: key, Attempt: attempt, Status: dedup.Acquired, Token: rand.Text(), Life: life}
	consumer, id := dialect.Text(key.Consumer), dialect.Text(key.ID)
	for range beginTries {
		asked := s.local()
		n, err := affected(db.ExecContext(ctx, take, s.micros(), consumer, id,
			attempt.Generation, attempt.Number, c.Token, life.Lease.Microseconds(), life.Keep.Microseconds()))
		if err != nil {
			return c, err
		}
		if n == 1 {
			// The lease began with the statement, which may have waited for another transaction.
			c.Left = life.Lease - s.local().Sub(asked)
			return c, nil
		}
		r, now, err := s.look(ctx, db, consumer, id)
		if err != nil {
			return c, err
		}
		if status, left := r.Look(now, attempt); status != dedup.Acquired {
			return dedup.Claim{Key: key, Attempt: attempt, Status: status, Left: left, Life: life}, nil
		}
	}
	// Another consumer was faster every time.
	return dedup.Claim{Key: key, Attempt: attempt, Status: dedup.InProgress, Left: dedup.MinLease, Life: life}, nil
}

// look reads a row. It returns the zero Record if there is none.
func (s *Store) look(ctx context.Context, db runner, consumer, id string) (r dedup.Record, nowMicros int64, err error) {
	err = db.QueryRowContext(ctx, s.sql.look, s.micros(), consumer, id).Scan(&nowMicros,
		&r.Attempt.Generation, &r.Attempt.Number, &r.Done, &r.Token, &r.LeaseUntilMicros, &r.KeepUntilMicros)
	if errors.Is(err, sql.ErrNoRows) {
		return dedup.Record{}, 0, nil
	}
	return r, nowMicros, err
}

// Renew implements dedup.Store.
func (s *Store) Renew(ctx context.Context, c dedup.Claim) error {
	return s.change(ctx, s.sql.renew, c, c.Life.Lease.Microseconds())
}

// Complete implements dedup.Store.
func (s *Store) Complete(ctx context.Context, c dedup.Claim) error {
	return s.change(ctx, s.sql.complete, c)
}

// Release implements dedup.Store.
func (s *Store) Release(ctx context.Context, c dedup.Claim, next dedup.Attempt) error {
	if err := dedup.CheckRelease(c, next); err != nil {
		return err
	}
	return s.change(ctx, s.sql.release, c, next.Generation, next.Number)
}

func (s *Store) change(ctx context.Context, statement string, c dedup.Claim, args ...any) error {
	if c.Token == "" {
		return dedup.ErrLost
	}
	args = append([]any{s.micros(), dialect.Text(c.Key.Consumer), dialect.Text(c.Key.ID), c.Token, c.Life.Keep.Microseconds()}, args...)
	n, err := affected(s.db.ExecContext(ctx, statement, args...))
	if err != nil {
		return s.wrap(err)
	}
	if n == 0 {
		return dedup.ErrLost
	}
	return nil
}

// purgeNowAndThen keeps the table from growing, by calling Purge once in purgeEvery calls.
func (s *Store) purgeNowAndThen(ctx context.Context) error {
	if s.begins.Add(1)%purgeEvery != 0 {
		return nil
	}
	_, err := s.Purge(ctx)
	return err
}

// Purge deletes up to 1000 expired rows and returns how many it has deleted. Begin and InTx call it
// often enough. Call it yourself if you use only BeginTx, or after the last consumer has stopped
// for good.
func (s *Store) Purge(ctx context.Context) (rows int, err error) {
	n, err := affected(s.db.ExecContext(ctx, s.sql.purge, s.micros(), purgeRows))
	if err != nil {
		return 0, s.wrap(err)
	}
	return int(n), nil
}

// micros returns the statements' first parameter: the time, or NULL for the server's.
func (s *Store) micros() any {
	if s.now == nil {
		return nil
	}
	return s.now().UnixMicro()
}

// local returns the time of this process, to measure how long something took.
func (s *Store) local() time.Time {
	if s.now == nil {
		return time.Now()
	}
	return s.now()
}

func (s *Store) wrap(err error) error { return fmt.Errorf("dedup table %s: %w", s.table, err) }
