//go:build campaign

package campaign

import (
	"context"
	"database/sql"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/chronos-go/chronos/internal/testutil/testdb"
	"github.com/chronos-go/chronos/outbox"
)

// idleConnections is enough for the writers, the stories and the test itself.
const idleConnections = writerCount + nodeCount + 1

// address is what a process needs to open the outbox.
type address struct {
	Dialect        outbox.Dialect
	Driver, Source string
}

func (a address) open(ctx context.Context) (*sql.DB, *outbox.Outbox, error) {
	db, err := sql.Open(a.Driver, a.Source)
	if err != nil {
		return nil, nil, err
	}
	db.SetMaxIdleConns(idleConnections)
	box, err := outbox.New(ctx, db, outbox.Options{Dialect: a.Dialect})
	if err != nil {
		db.Close()
	}
	return db, box, err
}

// database has the outbox, and the program's own table, in which each transaction writes its ID.
type database struct {
	*sql.DB
	t         *testing.T
	address   address
	box       *outbox.Outbox
	server    *testdb.Server // nil for SQLite
	restarts  int
	wellSince atomic.Pointer[time.Time] // nil during a fault
}

func startDatabase(t *testing.T, dialect outbox.Dialect) *database {
	db := &database{t: t}
	db.wellSince.Store(&time.Time{})
	switch dialect {
	case outbox.SQLite:
		file := filepath.Join(t.TempDir(), "program.db")
		db.address = address{dialect, "sqlite", "file:" + file + "?_txlock=immediate&_pragma=busy_timeout(60000)&_pragma=journal_mode(WAL)"}
	case outbox.PostgreSQL:
		db.server = testdb.PostgresServer(t)
		db.address = address{dialect, "pgx", db.server.Source}
	case outbox.MySQL:
		must(t, mysql.SetLogger(&mysql.NopLogger{})) // it would print each broken connection
		db.server = testdb.MySQLServer(t)
		db.address = address{dialect, "mysql", db.server.Source}
	}
	var err error
	db.DB, db.box, err = db.address.open(t.Context())
	must(t, err)
	t.Cleanup(func() { db.Close() })
	_, err = db.ExecContext(t.Context(), "CREATE TABLE committed (id INTEGER PRIMARY KEY)")
	must(t, err)
	return db
}

func (db *database) crash() {
	db.wellSince.Store(nil)
	if db.server == nil {
		db.killWriter()
		return
	}
	db.server.Kill()
}

func (db *database) stop() {
	db.wellSince.Store(nil)
	if db.server == nil {
		db.killWriter()
		return
	}
	db.server.Stop()
}

// killWriter is what SQLite has in place of a server's end: a process dies with the file's lock, and leaves
// half a transaction in the file's log.
func (db *database) killWriter() {
	p := startProcess(db.t, task{Address: db.address}, db.t.Output())
	p.awaitReady()
	p.kill()
}

func (db *database) restart() {
	db.restarts++
	if db.server != nil {
		db.server.Start()
	}
	db.wellSince.Store(new(time.Now()))
}

// isWellSince reports whether the database has had no fault from a time until now.
func (db *database) isWellSince(t time.Time) bool {
	since := db.wellSince.Load()
	return since != nil && since.Before(t)
}

// committed returns the IDs of the transactions that are in effect, whatever their writers have heard.
func (db *database) committed() map[int]bool {
	db.SetMaxIdleConns(0) // some may lead to a server that is gone
	db.SetMaxIdleConns(idleConnections)
	rows, err := db.QueryContext(db.t.Context(), "SELECT id FROM committed")
	must(db.t, err)
	defer rows.Close()
	ids := map[int]bool{}
	for rows.Next() {
		var id int
		must(db.t, rows.Scan(&id))
		ids[id] = true
	}
	must(db.t, rows.Err())
	return ids
}
