package outbox

import (
	"fmt"
	"strings"

	"github.com/warrenmq/warren/reliable/dialect"
	"github.com/warrenmq/warren/reliable/internal/tables"
)

// Schema returns the statements that create the outbox's tables and indexes, for programs that
// manage their own migrations. They do nothing if everything exists. Times are in microseconds
// since 1970.
//
// A message without DeliverAt has due_at 0, so the order by due_at and seq is the order of Add for
// all such messages. A message that has failed has attempts above 0, and the time of its next
// attempt in due_at.
func Schema(d dialect.Dialect, table string) ([]string, error) {
	if err := dialect.Check(d, table); err != nil {
		return nil, err
	}
	return tables.Statements(parts(d, table)), nil
}

func parts(d dialect.Dialect, table string) []tables.Part {
	seq, bytes := "bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY", "bytea"
	if d == dialect.SQLite {
		seq, bytes = "integer PRIMARY KEY AUTOINCREMENT", "blob"
	}
	rows := tables.Part{Exists: fmt.Sprintf(`SELECT count(*) >= %d FROM %s_lanes`, lanes, table)}
	for lane := range lanes {
		rows.Create = append(rows.Create, fmt.Sprintf(`INSERT INTO %s_lanes (lane) VALUES (%d) ON CONFLICT (lane) DO NOTHING`, table, lane))
	}
	return []tables.Part{
		tables.Table(d, table, `(
	seq         `+seq+`,
	id          text    NOT NULL,
	key         text    NOT NULL,
	lane        integer NOT NULL,
	exchange    text    NOT NULL,
	routing_key text    NOT NULL,
	properties  text    NOT NULL,
	headers     text    NOT NULL,
	body        `+bytes+` NOT NULL,
	deliver_at  bigint  NOT NULL,
	added_at    bigint  NOT NULL,
	due_at      bigint  NOT NULL,
	attempts    integer NOT NULL DEFAULT 0,
	last_error  text    NOT NULL DEFAULT ''
)`),
		tables.Index(d, table, "_due", "(lane, due_at, seq)"),
		tables.Index(d, table, "_failed", "(key, seq) WHERE attempts > 0"),
		tables.Table(d, table+"_lanes", `(
	lane  integer PRIMARY KEY,
	owner text   NOT NULL DEFAULT '',
	until bigint NOT NULL DEFAULT 0
)`),
		rows,
	}
}

// statements are the statements of an outbox. Parameter 1 is the time, or NULL for the server's.
type statements struct {
	add       string // 2 id, 3 key, 4 lane, 5 exchange, 6 routing key, 7 properties, 8 headers, 9 body, 10 due
	lock      string // 2 the lane to start with
	own       string // 2 owner, 3 until
	disown    string // 2 owner
	take      string // 2 limit, 3 lane
	takeLater string // like take, for rows with a due_at
	failed    string // 2 seq, 3 pause, 4 error
	remove    string // ends before the list of seqs
	backlog   string
}

func newStatements(d dialect.Dialect, table string) statements {
	inLane := "o.lane = ?3 AND "
	if d == dialect.SQLite {
		inLane = "?3 = 0 AND " // a single relay has all lanes
	}
	// A row is ready if it is due, and no earlier row with the same key has failed.
	const ready = `o.due_at <= {start} AND (o.key = '' OR NOT EXISTS
	(SELECT 1 FROM {table} AS f WHERE f.attempts > 0 AND f.key = o.key AND f.seq < o.seq))`
	const take = `
SELECT o.seq, o.id, o.key, o.exchange, o.routing_key, o.properties, o.headers, o.body, o.deliver_at, o.added_at, o.attempts
FROM {table} AS o WHERE `
	const order = ` ORDER BY o.due_at, o.seq LIMIT ?2`
	fill := func(text string) string {
		text = strings.ReplaceAll(text, "{ready}", ready)
		return d.Bind(strings.NewReplacer("{table}", table, "{lanes}", fmt.Sprint(lanes),
			"{start}", "COALESCE(CAST(?1 AS bigint), "+d.StatementMicros()+")",
			"{now}", "COALESCE(CAST(?1 AS bigint), "+d.ServerMicros()+")").Replace(text))
	}
	return statements{
		add: fill(`
INSERT INTO {table} (id, key, lane, exchange, routing_key, properties, headers, body, deliver_at, added_at, due_at)
VALUES (?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, CAST(?10 AS bigint), {now}, CAST(?10 AS bigint))`),
		// It asks for each lane's first row in the order of the index. For EXISTS, the planner may read all rows.
		lock: fill(`
SELECT l.lane FROM {table}_lanes AS l
WHERE (SELECT o.seq FROM {table} AS o WHERE o.lane = l.lane AND {ready} ORDER BY o.due_at, o.seq LIMIT 1) IS NOT NULL
ORDER BY (l.lane - CAST(?2 AS integer) + {lanes}) % {lanes} LIMIT 1 FOR UPDATE OF l SKIP LOCKED`),
		own:       fill(`UPDATE {table}_lanes SET owner = ?2, until = ?3 WHERE lane = 0 AND (owner = ?2 OR until <= ?1)`),
		disown:    fill(`UPDATE {table}_lanes SET until = 0 WHERE lane = 0 AND owner = ?2`),
		take:      fill(take + inLane + "{ready}" + order),
		takeLater: fill(take + inLane + "o.due_at > 0 AND {ready}" + order),
		failed: fill(`
UPDATE {table} SET attempts = attempts + 1, due_at = {now} + CAST(?3 AS bigint), last_error = ?4 WHERE seq = ?2`),
		remove: fill(`DELETE FROM {table} WHERE seq IN `),
		backlog: fill(`
SELECT count(*), {now} - min(CASE WHEN deliver_at > added_at THEN deliver_at ELSE added_at END) FROM {table}`),
	}
}
