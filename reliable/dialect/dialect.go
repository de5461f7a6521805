// Package dialect describes how the SQL databases differ in which the toolkit can keep its tables.
//
// It only needs database/sql. The program chooses the driver; errors are recognized by what the
// usual drivers have in common. The functions are pure and may be called from any goroutine.
package dialect

import (
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Dialect is a kind of SQL database.
type Dialect uint8

const (
	// Postgres is PostgreSQL, 11 or newer.
	Postgres Dialect = iota + 1
	// SQLite is SQLite 3.35 or newer. One process writes at a time, so open the database with a
	// busy timeout and with BEGIN IMMEDIATE (with modernc.org/sqlite:
	// "_pragma=busy_timeout(5000)&_txlock=immediate").
	SQLite
)

func (d Dialect) String() string {
	switch d {
	case Postgres:
		return "Postgres"
	case SQLite:
		return "SQLite"
	}
	return fmt.Sprintf("Dialect(%d)", uint8(d))
}

// Check returns an error if the dialect is unknown, or if table is not a valid name: letters,
// digits and underscores, at most 48 bytes, with or without a schema in front. Statements contain
// the name unquoted.
func Check(d Dialect, table string) error {
	if d != Postgres && d != SQLite {
		return fmt.Errorf("%v is not a database: choose dialect.Postgres or dialect.SQLite", d)
	}
	if len(table) > maxTableBytes || !regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*(\.[A-Za-z_][A-Za-z0-9_]*)?$`).MatchString(table) {
		return fmt.Errorf("%q is not a name for a table: use letters, digits and underscores, at most %d, with a schema in front if need be", table, maxTableBytes)
	}
	return nil
}

// maxTableBytes leaves room for the suffixes of index names. Postgres truncates names at 63 bytes.
const maxTableBytes = 48

// Bind converts the parameters of a statement from ?1, ?2 to the form of the database. The
// statement must not contain any other question marks.
func (d Dialect) Bind(statement string) string {
	if d == Postgres {
		return strings.ReplaceAll(statement, "?", "$")
	}
	return statement
}

// ServerMicros returns an SQL expression for the server's time in microseconds since 1970, or NULL
// if the database has no server. Its value changes while a statement runs, so Postgres does not
// search an index for it: see [Dialect.StatementMicros].
func (d Dialect) ServerMicros() string {
	if d == Postgres {
		return "CAST(extract(epoch from clock_timestamp()) * 1000000 AS bigint)"
	}
	return "NULL"
}

// StatementMicros is like [Dialect.ServerMicros], for the time at which the statement began. It can
// be the bound of a search in an index.
func (d Dialect) StatementMicros() string {
	if d == Postgres {
		return "CAST(extract(epoch from statement_timestamp()) * 1000000 AS bigint)"
	}
	return "NULL"
}

// Text converts any bytes to text, because neither database accepts all bytes in a text column.
// Different bytes give different texts, and ordinary text stays as it is. Bytes is the inverse.
func Text(s string) string {
	if strings.HasPrefix(s, `\x`) || strings.ContainsRune(s, 0) || strings.ToValidUTF8(s, "") != s {
		return fmt.Sprintf(`\x%x`, s)
	}
	return s
}

// Busy reports whether a statement failed because of another transaction, so that it may work a
// little later. Either it did not get a lock in time, or the transaction could not be serialized.
func (d Dialect) Busy(err error) bool {
	if d == Postgres {
		var state interface{ SQLState() string } // pgx and lib/pq
		if !errors.As(err, &state) {
			return false
		}
		switch state.SQLState() {
		case "55P03", "40001", "40P01": // lock_not_available, serialization_failure, deadlock_detected
			return true
		}
		return false
	}
	var code interface{ Code() int } // modernc.org/sqlite
	if errors.As(err, &code) {
		const busy, locked = 5, 6
		return code.Code()&0xff == busy || code.Code()&0xff == locked
	}
	return err != nil && strings.Contains(err.Error(), "database is locked") // mattn/go-sqlite3
}

// Bytes is the inverse of [Text]. It returns an error if Text cannot have written the text.
func Bytes(text string) (string, error) {
	digits, escaped := strings.CutPrefix(text, `\x`)
	if !escaped {
		return text, nil
	}
	b, err := hex.DecodeString(digits)
	if err != nil {
		return "", fmt.Errorf("%.40q is not what was written: %w", text, err)
	}
	return string(b), nil
}
