// Package tables creates the toolkit's SQL tables and indexes.
//
// What must hold: if everything exists, Create only reads. It takes no lock that a writer could
// wait for, and needs no right to create anything. Any number of programs can call it at the same
// time, and all succeed. Any goroutine may call the functions.
package tables

import (
	"context"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/warrenmq/warren/internal/platform/clock"
	"github.com/warrenmq/warren/reliable/dialect"
)

const (
	// firstWait is how long the first try waits for a lock, and the pause after it. Writers queue up
	// behind a statement that waits, so it is short. It doubles with each try.
	firstWait = 20 * time.Millisecond
	maxPause  = time.Second
	maxTries  = 12
)

// Part is a table, an index, or rows that have to be there.
type Part struct {
	Exists string   // a query for one boolean; it may rely on the parts before it
	Create []string // statements that do nothing if the part exists
}

// Table describes a table. The name has passed dialect.Check.
func Table(d dialect.Dialect, name, definition string) Part {
	return Part{exists(d, name), []string{"CREATE TABLE IF NOT EXISTS " + name + " " + definition}}
}

// Index describes an index whose name is that of its table with a suffix.
func Index(d dialect.Dialect, table, suffix, definition string) Part {
	_, bare := split(table)
	index, on := bare+suffix, table
	if d == dialect.SQLite { // it wants the schema in front of the index
		index, on = table+suffix, bare
	}
	return Part{exists(d, table+suffix), []string{"CREATE INDEX IF NOT EXISTS " + index + " ON " + on + " " + definition}}
}

func split(name string) (schema, bare string) {
	if schema, bare, qualified := strings.Cut(name, "."); qualified {
		return schema, bare
	}
	return "", name
}

// exists returns a query for whether a table or an index exists. Without a schema it looks only
// where CREATE would put it, and not along the search path, where it may be somebody else's.
func exists(d dialect.Dialect, name string) string {
	schema, bare := split(strings.ToLower(name))
	if d == dialect.SQLite {
		if schema != "" {
			schema += "."
		}
		return fmt.Sprintf(`SELECT count(*) > 0 FROM %ssqlite_master WHERE lower(name) = '%s'`, schema, bare)
	}
	return fmt.Sprintf(`SELECT count(*) > 0 FROM pg_catalog.pg_class AS c JOIN pg_catalog.pg_namespace AS n ON n.oid = c.relnamespace
WHERE c.relname = '%s' AND n.nspname = COALESCE(NULLIF('%s', ''), current_schema())`, bare, schema)
}

// Statements returns the statements that create the parts.
func Statements(parts []Part) (list []string) {
	for _, p := range parts {
		list = append(list, p.Create...)
	}
	return list
}

// Create creates the parts that are missing, in one transaction.
//
// IF NOT EXISTS is not enough. On Postgres, two such statements at the same time can both find
// nothing, and then one fails. And CREATE INDEX locks its table before it looks.
func Create(ctx context.Context, db *sql.DB, d dialect.Dialect, parts []Part) error {
	var failed error
	before := 0
	for try := 0; ; try++ {
		have, err := present(ctx, db, parts)
		switch {
		case err == nil && have == len(parts):
			return nil
		case err != nil && !d.Busy(err):
			return err
		case failed != nil && (try >= maxTries || !d.Busy(failed) && err == nil && have <= before):
			return failed // it did not fail because another program was faster
		}
		wait := firstWait << try
		if before, failed = have, err; failed == nil {
			if failed = create(ctx, db, d, parts[have:], wait); failed == nil {
				return nil
			}
		}
		if d.Busy(failed) {
			if clock.Sleep(ctx, min(wait, maxPause)+rand.N(firstWait)) != nil {
				return fmt.Errorf("%w: %w", context.Cause(ctx), failed)
			}
		}
	}
}

// present returns the number of parts before the first one that is missing.
func present(ctx context.Context, db *sql.DB, parts []Part) (int, error) {
	for i, p := range parts {
		var there bool
		if err := db.QueryRowContext(ctx, p.Exists).Scan(&there); err != nil || !there {
			return i, err
		}
	}
	return len(parts), nil
}

func create(ctx context.Context, db *sql.DB, d dialect.Dialect, parts []Part, lockTimeout time.Duration) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // does nothing after the commit
	list := Statements(parts)
	if d == dialect.Postgres {
		list = append([]string{fmt.Sprintf("SET LOCAL lock_timeout = %d", lockTimeout.Milliseconds())}, list...)
	}
	for _, statement := range list {
		if _, err := tx.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return tx.Commit()
}
