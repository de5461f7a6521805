package tables

import (
	"context"
	"crypto/rand"
	"database/sql"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/warrenmq/warren/reliable/dedup"
	"github.com/warrenmq/warren/reliable/dedup/sqlstore"
	"github.com/warrenmq/warren/reliable/dialect"
	"github.com/warrenmq/warren/reliable/outbox"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// postgres connects to an empty schema of the test's own. The schemas behind follow it in the search path.
func postgres(t *testing.T, behind ...string) (db *sql.DB, schema string) {
	url := os.Getenv("WARREN_TEST_POSTGRES_URL")
	if url == "" {
		t.Skip("WARREN_TEST_POSTGRES_URL is not set: test/peers/postgres-debian.sh start prints one")
	}
	schema = "s_" + strings.ToLower(rand.Text()[:10])
	config := must(pgx.ParseConfig(url))
	config.RuntimeParams["search_path"] = strings.Join(append([]string{schema}, behind...), ",")
	db = stdlib.OpenDB(*config)
	must(db.Exec("CREATE SCHEMA " + schema))
	t.Cleanup(func() {
		must(db.Exec("DROP SCHEMA " + schema + " CASCADE"))
		db.Close()
	})
	return db, schema
}

func everywhere(t *testing.T, test func(t *testing.T, db *sql.DB, d dialect.Dialect, schema string)) {
	t.Run("SQLite", func(t *testing.T) {
		db := must(sql.Open("sqlite", "file:"+filepath.Join(t.TempDir(), "db")+"?_pragma=busy_timeout(60000)&_pragma=synchronous(OFF)&_txlock=immediate"))
		defer db.Close()
		must(db.Exec("PRAGMA journal_mode = WAL"))
		test(t, db, dialect.SQLite, "main")
	})
	t.Run("Postgres", func(t *testing.T) {
		db, schema := postgres(t)
		test(t, db, dialect.Postgres, schema)
	})
}

// program has both kinds of tables.
type program struct {
	store *sqlstore.Store
	box   *outbox.Outbox
}

// start does what a program does when it starts. The names of its tables begin with prefix.
func start(ctx context.Context, db *sql.DB, d dialect.Dialect, prefix string) (p program, err error) {
	if p.box, err = outbox.Open(ctx, db, d, outbox.Options{Table: prefix + "outbox"}); err != nil {
		return p, err
	}
	p.store = must(sqlstore.New(db, d, sqlstore.Options{Table: prefix + "dedup"}))
	return p, p.store.CreateTable(ctx)
}

// handle writes to both tables, and calls meanwhile before it commits.
func (p program) handle(ctx context.Context, id string, meanwhile func()) error {
	life := dedup.Lifetimes{Lease: time.Minute, Keep: time.Hour}
	_, err := p.store.InTx(ctx, dedup.Key{Consumer: "c", ID: id}, dedup.Attempt{Number: 1}, life, func(ctx context.Context) error {
		defer meanwhile()
		return p.box.Add(ctx, sqlstore.TxFrom(ctx), outbox.Message{ID: id, RoutingKey: "k"})
	})
	return err
}

// deliver lets a relay take a batch, and returns its size.
func (p program) deliver(ctx context.Context) int {
	return must(p.box.Deliver(ctx, 20, func(_ context.Context, rows []outbox.Row) (outcomes []outbox.Outcome) {
		for range rows {
			outcomes = append(outcomes, outbox.Outcome{Confirmed: true})
		}
		return outcomes
	}))
}

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func TestProgramsThatStartTogetherAllWork(t *testing.T) {
	everywhere(t, func(t *testing.T, db *sql.DB, d dialect.Dialect, schema string) {
		const programs = 10
		ctx := patient(t)
		db.SetMaxIdleConns(programs)
		for _, prefix := range []string{"a_", "Mixed_Case_", schema + ".b_"} {
			var wg sync.WaitGroup
			for range programs {
				wg.Go(func() {
					p, err := start(ctx, db, d, prefix)
					if err == nil {
						err = p.handle(ctx, rand.Text(), func() {})
					}
					if err != nil {
						t.Errorf("%s: %v", prefix, err)
					}
				})
			}
			wg.Wait()
			p, delivered := must(start(ctx, db, d, prefix)), 0
			for n := -1; n != 0; delivered += n {
				n = p.deliver(ctx)
			}
			if delivered != programs {
				t.Errorf("%s: %d messages of %d programs", prefix, delivered, programs)
			}
		}
	})
}

// A start that needed a lock would wait for the handler, and all other handlers behind it.
func TestAStartDoesNotWaitForAHandler(t *testing.T) {
	everywhere(t, func(t *testing.T, db *sql.DB, d dialect.Dialect, schema string) {
		ctx := patient(t)
		for _, prefix := range []string{"a_", "Mixed_Case_", schema + ".b_"} {
			err := must(start(ctx, db, d, prefix)).handle(ctx, "slow", func() { must(start(ctx, db, d, prefix)) })
			if err != nil {
				t.Error(err)
			}
		}
	})
}

func TestHandlersGoOnWhileAMissingIndexWaitsForItsLock(t *testing.T) {
	db, _ := postgres(t)
	ctx := patient(t)
	p := must(start(ctx, db, dialect.Postgres, ""))
	must(db.Exec("DROP INDEX dedup_keep"))
	started := make(chan error, 1)
	err := p.handle(ctx, "slow", func() {
		go func() { started <- p.store.CreateTable(ctx) }()
		for number(db, "SELECT count(*) FROM pg_locks WHERE relation = 'dedup'::regclass AND NOT granted") == 0 && ctx.Err() == nil {
			<-time.After(time.Millisecond)
		}
		if err := p.handle(ctx, "quick", func() {}); err != nil {
			t.Errorf("another handler: %v", err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := <-started; err != nil || number(db, "SELECT count(to_regclass('dedup_keep'))") != 1 {
		t.Errorf("the index was not created: %v", err)
	}
}

func TestATableFurtherDownTheSearchPathIsNotOurs(t *testing.T) {
	shared, schema := postgres(t)
	tenant, _ := postgres(t, schema)
	ctx := patient(t)
	other := must(start(ctx, shared, dialect.Postgres, ""))
	if err := must(start(ctx, tenant, dialect.Postgres, "")).handle(ctx, "m", func() {}); err != nil {
		t.Fatal(err)
	}
	if n := other.deliver(ctx); n != 0 {
		t.Errorf("%d messages in the outbox of the other schema", n)
	}
}

func TestAStartThatCannotWorkSaysWhy(t *testing.T) {
	everywhere(t, func(t *testing.T, db *sql.DB, d dialect.Dialect, _ string) {
		if _, err := start(patient(t), db, d, "nowhere."); err == nil || strings.Count(err.Error(), "nowhere") < 2 {
			t.Errorf("got %v", err)
		}
	})
}

func number(db *sql.DB, query string) (n int) {
	must(0, db.QueryRow(query).Scan(&n))
	return n
}
