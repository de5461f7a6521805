package toolkit

import (
	"context"
	"database/sql"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/warrenmq/warren/reliable/dedup"
	"github.com/warrenmq/warren/reliable/dedup/sqlstore"
	"github.com/warrenmq/warren/reliable/dialect"
	"github.com/warrenmq/warren/reliable/outbox"
)

// address finds the address that docs/go/idempotency.md opens with a driver.
func address(t *testing.T, driver string) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/go/idempotency.md")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`sql\.Open\("`+driver+`", "([^"]+)"\)`).FindAllStringSubmatch(string(page), -1)
	if len(found) != 1 {
		t.Fatalf("docs/go/idempotency.md opens %d databases with %s, want one", len(found), driver)
	}
	return found[0][1]
}

// TestDocumentedSQLite: the settings of the page are in force on every connection.
func TestDocumentedSQLite(t *testing.T) {
	db, err := sql.Open("sqlite", strings.Replace(address(t, "sqlite"), "file:shop.db", "file:"+filepath.Join(t.TempDir(), "shop.db"), 1))
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for range 2 { // two connections at once
		conn, err := db.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		for pragma, want := range map[string]string{"busy_timeout": "5000", "journal_mode": "wal", "synchronous": "2"} {
			var got string
			if err := conn.QueryRowContext(t.Context(), "PRAGMA "+pragma).Scan(&got); err != nil || got != want {
				t.Errorf("%s is %s, %v, want %s", pragma, got, err, want)
			}
		}
	}
	share(t, db, dialect.SQLite, "shop")
}

// TestDocumentedPostgres puts the server's address and user into the page's.
func TestDocumentedPostgres(t *testing.T) {
	server := os.Getenv("WARREN_TEST_POSTGRES_URL")
	if server == "" {
		t.Skip("WARREN_TEST_POSTGRES_URL is not set: test/peers/postgres-debian.sh start prints one")
	}
	at, err := url.Parse(server)
	if err != nil {
		t.Fatal(err)
	}
	shown, err := url.Parse(address(t, "pgx"))
	if err != nil {
		t.Fatal(err)
	}
	shown.User, shown.Host, shown.Path = at.User, at.Host, at.Path
	for i, more := range []string{"", "&default_query_exec_mode=exec", "&default_transaction_isolation=read%20committed"} {
		db, err := sql.Open("pgx", shown.String()+more)
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		db.SetMaxOpenConns(20)
		share(t, db, dialect.Postgres, fmt.Sprintf("documented_%d_%d", os.Getpid(), i))
	}
}

// share has consumers and a relay work on one database at the same time: transactions that read first and then write, and
// that add to an outbox. None of them fails.
func share(t *testing.T, db *sql.DB, d dialect.Dialect, prefix string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	box, err := outbox.Open(ctx, db, d, outbox.Options{Table: prefix + "_outbox"})
	if err != nil {
		t.Fatal(err)
	}
	store, err := sqlstore.New(db, d, sqlstore.Options{Table: prefix + "_dedup"})
	if err == nil {
		err = store.CreateTable(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		for _, table := range []string{"_outbox", "_outbox_lanes", "_dedup"} {
			if _, err := db.Exec("DROP TABLE " + prefix + table); err != nil {
				t.Error(err)
			}
		}
	}()
	relay, err := outbox.NewRelay(box, outbox.PublisherFunc(func(context.Context, outbox.Message) (func(context.Context) error, error) {
		return func(context.Context) error { return nil }, nil
	}), outbox.RelayOptions{Observe: func(b outbox.Batch) {
		if b.Err != nil {
			t.Errorf("the relay: %v", b.Err)
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	running, stop := context.WithCancel(ctx)
	var relaying, handling sync.WaitGroup
	relaying.Go(func() { relay.Run(running) })
	defer relaying.Wait()
	defer stop()
	const consumers, each = 8, 20
	for c := range consumers {
		handling.Go(func() {
			for n := range each {
				id := fmt.Sprint(c, ".", n)
				claim, err := store.InTx(ctx, dedup.Key{Consumer: "shop", ID: id}, dedup.Attempt{Number: 1},
					dedup.Lifetimes{Lease: time.Second, Keep: time.Hour}, func(ctx context.Context) error {
						return box.Add(ctx, sqlstore.TxFrom(ctx), outbox.Message{ID: id})
					})
				if err != nil || claim.Status != dedup.Acquired {
					t.Errorf("%s: %v, %v", id, claim.Status, err)
				}
				if err := box.InTx(ctx, func(ctx context.Context, tx *sql.Tx) error {
					waiting := 0
					if err := tx.QueryRowContext(ctx, "SELECT count(*) FROM "+prefix+"_outbox").Scan(&waiting); err != nil {
						return err
					}
					return box.Add(ctx, tx, outbox.Message{ID: "again-" + id})
				}); err != nil {
					t.Errorf("%s: %v", id, err)
				}
			}
		})
	}
	handling.Wait()
	if t.Failed() {
		return
	}
	until(t, "all messages are published", func() bool { return relay.Confirmed() == 2*consumers*each })
}
