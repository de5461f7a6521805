package promises

// run.sh puts this file beside stores_test.go in a module with the drivers, and runs it twice: with the first
// release to write, and with today's code to read.

import (
	"database/sql"
	"os"
	"path/filepath"
	"testing"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/redis/go-redis/v9"
	_ "modernc.org/sqlite"

	"github.com/warrenmq/warren/reliable/dedup/redisstore"
	"github.com/warrenmq/warren/reliable/dedup/sqlstore"
	"github.com/warrenmq/warren/reliable/dialect"
	"github.com/warrenmq/warren/reliable/outbox"
)

var (
	thisStep = step(os.Getenv("STEP"))
	folder   = os.Getenv("FOLDER")
	name     = os.Getenv("NAME") // of tables and keys: another one in each run
)

func TestBolt(t *testing.T) { useBolt(t, filepath.Join(folder, "stores.bolt"), thisStep) }

func TestSQLite(t *testing.T) {
	useSQL(t, "sqlite", "file:"+filepath.Join(folder, "stores.db")+"?_txlock=immediate&_pragma=busy_timeout(60000)", dialect.SQLite)
}

func TestPostgres(t *testing.T) {
	useSQL(t, "pgx", serverURL(t, "WARREN_TEST_POSTGRES_URL"), dialect.Postgres)
}

func TestRedis(t *testing.T) {
	client := redis.NewClient(must(redis.ParseURL(serverURL(t, "WARREN_TEST_REDIS_URL"))))
	defer client.Close()
	useRecords(t, redisstore.New(client, redisstore.Options{Prefix: name + ":"}), thisStep)
}

func serverURL(t *testing.T, variable string) string {
	if os.Getenv(variable) == "" {
		t.Skip(variable + " names the server")
	}
	return os.Getenv(variable)
}

func useSQL(t *testing.T, driver, address string, d dialect.Dialect) {
	db := must(sql.Open(driver, address))
	defer db.Close()
	ctx, clock := t.Context(), newStoreClock()
	store := must(sqlstore.New(db, d, sqlstore.Options{Table: name + "_dedup", Now: clock.Now}))
	check(store.CreateTable(ctx))
	useRecords(t, store, thisStep)
	box := must(outbox.New(db, d, outbox.Options{Table: name + "_outbox", Now: clock.Now}))
	check(box.CreateTable(ctx))
	useOutbox(t, box, clock, thisStep, func(m []outbox.Message) error {
		tx := must(db.BeginTx(ctx, nil))
		check(box.Add(ctx, tx, m...))
		return tx.Commit()
	})
	if thisStep == read {
		for _, table := range []string{"_dedup", "_outbox", "_outbox_lanes"} {
			must(db.ExecContext(ctx, "DROP TABLE "+name+table))
		}
	}
}
