package tables

import (
	"context"
	"database/sql"
	"fmt"
	"testing"

	"github.com/warrenmq/warren/reliable/dialect"
)

// rowsRead returns how many rows and index entries have been read from a table. db has a single connection.
func rowsRead(db *sql.DB, table string) int {
	must(db.Exec("SELECT pg_stat_force_next_flush()"))
	return number(db, fmt.Sprintf(`SELECT seq_tup_read + (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes AS i WHERE i.relid = t.relid)
FROM pg_stat_user_tables AS t WHERE relid = '%s'::regclass`, table))
}

func TestCostIsFlatAtTenTimesTheRows(t *testing.T) {
	const never = "4e15" // microseconds since 1970
	records := func(keepUntil string) string {
		return `INSERT INTO dedup SELECT 'c', md5(n::text), 0, 1, true, 't', 0, ` + keepUntil + ` FROM generate_series(1, $1::int) AS n`
	}
	messages := func(dueAt, attempts string) string {
		return `INSERT INTO outbox (id, key, lane, exchange, routing_key, properties, headers, body, deliver_at, added_at, due_at, attempts)
SELECT n, n, n % 16, '', 'k', '{}', '{}', '', 0, 1, ` + dueAt + `, ` + attempts + ` FROM generate_series(1, $1::int) AS n`
	}
	purge := func(ctx context.Context, p program) int { return must(p.store.Purge(ctx)) }
	poll := func(ctx context.Context, p program) int { return p.deliver(ctx) }
	for _, c := range []struct {
		name, table, fill string
		work              func(context.Context, program) int
		want              int
	}{
		{"purge, nothing has expired", "dedup", records(never + " + n"), purge, 0},
		{"purge, a few have expired", "dedup", records("CASE WHEN n <= 7 THEN n ELSE " + never + " + n END"), purge, 7},
		{"purge, all have expired", "dedup", records("n"), purge, 1000},
		{"poll, all are scheduled", "outbox", messages(never+" + n", "0"), poll, 0},
		{"poll, all wait for a retry", "outbox", messages(never+" + n", "1"), poll, 0},
		{"poll, one is due", "outbox", messages("CASE WHEN n = 999 THEN 0 ELSE "+never+" + n END", "n % 2"), poll, 1},
		{"poll, all are due", "outbox", messages("0", "0"), poll, 20},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx := patient(t)
			var read [2][2]int
			for size, rows := range []int{3_000, 30_000} {
				db, _ := postgres(t)
				db.SetMaxOpenConns(1)
				if number(db, "SHOW server_version_num") < 150000 {
					t.Skip("before PostgreSQL 15, statistics arrive late")
				}
				p := must(start(ctx, db, dialect.Postgres, ""))
				must(db.Exec("ALTER TABLE " + c.table + " SET (autovacuum_enabled = false)"))
				// A driver that prepares statements gets either kind of plan.
				for i, plan := range []string{"force_custom_plan", "force_generic_plan"} {
					must(db.Exec("SET plan_cache_mode = " + plan))
					must(db.Exec("TRUNCATE " + c.table))
					must(db.Exec(c.fill, rows))
					must(db.Exec("ANALYZE " + c.table))
					before := rowsRead(db, c.table)
					if got := c.work(ctx, p); got != c.want {
						t.Fatalf("%d rows were handled, want %d", got, c.want)
					}
					read[size][i] = rowsRead(db, c.table) - before
				}
			}
			for i := range 2 {
				if small, large := read[0][i], read[1][i]; large > small+100 || large < c.want {
					t.Errorf("plan %d: %d rows read in a small table, and %d at ten times the size", i, small, large)
				}
			}
		})
	}
}
