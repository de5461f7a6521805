package toolkit

import (
	"context"
	"database/sql"
	"path/filepath"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	_ "modernc.org/sqlite"

	"github.com/warrenmq/warren/brokertest"
	"github.com/warrenmq/warren/internal/testkit/toolkittest"
	"github.com/warrenmq/warren/reliable"
)

// Short names for what nearly every test calls.
const patience = toolkittest.Patience

var within, until = toolkittest.Within, toolkittest.Until

// openDatabase opens a database in a file of its own.
func openDatabase(t testing.TB) *sql.DB {
	t.Helper()
	db, err := sql.Open("sqlite", "file:"+filepath.Join(t.TempDir(), "shop.db")+"?_pragma=busy_timeout(20000)&_pragma=journal_mode(WAL)&_pragma=synchronous(NORMAL)&_txlock=immediate")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return db
}

// open opens a client that connects again quickly, and closes it with the test.
func open(t testing.TB, b *brokertest.Broker) *reliable.Client {
	t.Helper()
	client, err := reliable.Open(within(t, patience), reliable.Via(b), reliable.Config{MinPause: time.Millisecond, MaxPause: 20 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		defer cancel()
		client.Close(ctx) // what is unsettled is the test's intention
	})
	return client
}

// plain is a connection of the official client, to look at the broker from outside.
func plain(t testing.TB, b *brokertest.Broker) *amqp.Channel {
	t.Helper()
	conn, err := amqp.DialConfig("amqp://guest:guest@embedded/", amqp.Config{Dial: b.Dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	return ch
}
