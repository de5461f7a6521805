package sqlstore

import (
	"strings"

	"github.com/warrenmq/warren/reliable/dialect"
	"github.com/warrenmq/warren/reliable/internal/tables"
)

// Schema returns the statements that create the table and its index, for programs that manage their
// own migrations. They do nothing if both exist. Times are in microseconds since 1970.
func Schema(d dialect.Dialect, table string) ([]string, error) {
	if err := dialect.Check(d, table); err != nil {
		return nil, err
	}
	return tables.Statements(parts(d, table)), nil
}

func parts(d dialect.Dialect, table string) []tables.Part {
	withoutRowID := ""
	if d == dialect.SQLite {
		withoutRowID = " WITHOUT ROWID"
	}
	return []tables.Part{
		tables.Table(d, table, `(
	consumer    text    NOT NULL,
	id          text    NOT NULL,
	generation  integer NOT NULL,
	attempt     integer NOT NULL,
	done        boolean NOT NULL,
	token       text    NOT NULL,
	lease_until bigint  NOT NULL,
	keep_until  bigint  NOT NULL,
	PRIMARY KEY (consumer, id)
)`+withoutRowID),
		tables.Index(d, table, "_keep", "(keep_until)"),
	}
}

// statements are the statements of a store. They implement the rules of dedup.Record. Parameter 1
// is the time, or NULL for the server's; parameters 2 and 3 are the key.
type statements struct {
	lease, record string // 4, 5 attempt, 6 token, 7 lease, 8 keep
	look          string
	renew         string // 4 token, 5 keep, 6 lease
	complete      string // 4 token, 5 keep
	release       string // 4 token, 5 keep, 6, 7 next attempt
	purge         string // 2 rows
}

func newStatements(d dialect.Dialect, table string) statements {
	const expired = `FROM {table} WHERE keep_until <= {start} ORDER BY keep_until LIMIT ?2`
	purge := `DELETE FROM {table} WHERE (consumer, id) IN (SELECT consumer, id ` + expired + `)`
	if d == dialect.Postgres {
		// The lock makes sure that none of the rows has just been claimed again. They are deleted by
		// their addresses, because for a join the planner may read the whole table. In a table with
		// partitions an address is not unique, so the time is checked again.
		purge = `DELETE FROM {table} WHERE keep_until <= {now} AND ctid = ANY (ARRAY (SELECT ctid ` + expired + ` FOR UPDATE SKIP LOCKED))`
	}
	fill := func(text string) string {
		return d.Bind(strings.NewReplacer("{table}", table,
			"{start}", "COALESCE(CAST(?1 AS bigint), "+d.StatementMicros()+")",
			"{now}", "COALESCE(CAST(?1 AS bigint), "+d.ServerMicros()+")").Replace(text))
	}
	// excluded.keep_until minus the time to keep the record is the current time, which is the same
	// in the whole statement.
	const take = `
INSERT INTO {table} AS r (consumer, id, generation, attempt, done, token, lease_until, keep_until)
SELECT CAST(?2 AS text), CAST(?3 AS text), CAST(?4 AS integer), CAST(?5 AS integer), {done}, CAST(?6 AS text),
	{lease until}, n.now + CAST(?8 AS bigint)
FROM (SELECT {now} AS now) AS n WHERE true
ON CONFLICT (consumer, id) DO UPDATE SET generation = excluded.generation, attempt = excluded.attempt, done = excluded.done,
	token = excluded.token, lease_until = excluded.lease_until, keep_until = excluded.keep_until
WHERE r.keep_until <= excluded.keep_until - CAST(?8 AS bigint)
	OR (NOT r.done AND r.lease_until <= excluded.keep_until - CAST(?8 AS bigint)
		AND (r.generation, r.attempt) <= (excluded.generation, excluded.attempt))`
	const change = `
UPDATE {table} SET {set}, keep_until = {now} + CAST(?5 AS bigint)
WHERE consumer = ?2 AND id = ?3 AND token = ?4 AND keep_until > {now} AND `
	held := "lease_until <> 0" // done rows have none
	return statements{
		lease:  fill(strings.NewReplacer("{done}", "false", "{lease until}", "n.now + CAST(?7 AS bigint)").Replace(take)),
		record: fill(strings.NewReplacer("{done}", "true", "{lease until}", "0 * CAST(?7 AS bigint)").Replace(take)),
		look: fill(`SELECT {now}, generation, attempt, done, token, lease_until, keep_until FROM {table}
WHERE consumer = ?2 AND id = ?3`),
		renew:    fill(strings.ReplaceAll(change, "{set}", "lease_until = {now} + CAST(?6 AS bigint)") + held),
		complete: fill(strings.ReplaceAll(change, "{set}", "done = true, lease_until = 0") + "(done OR lease_until <> 0)"),
		release: fill(strings.ReplaceAll(change, "{set}", "generation = CAST(?6 AS integer), attempt = CAST(?7 AS integer), lease_until = 0") +
			"NOT done AND (lease_until <> 0 OR generation = CAST(?6 AS integer) AND attempt = CAST(?7 AS integer))"),
		purge: fill(purge),
	}
}
