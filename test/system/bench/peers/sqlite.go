package main

import (
	"context"
	"database/sql"
	"os"

	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riversqlite"
	_ "modernc.org/sqlite" // like Chronos, it needs no cgo
)

// sqliteFile is a database in the directory of a measurement.
type sqliteFile struct{ pool *sql.DB }

// openRiverOnSQLite prepares River inside this process. With synchronous=FULL, an acknowledged job survives a power
// cut, as it does in Chronos.
func (c *child) openRiverOnSQLite(options *river.Config) (*riverClient, error) {
	if err := os.MkdirAll(c.Dir, 0o755); err != nil {
		return nil, err
	}
	pool, err := sql.Open("sqlite", c.path("river.db")+"?_pragma=journal_mode(WAL)&_pragma=synchronous(FULL)")
	if err != nil {
		return nil, err
	}
	pool.SetMaxOpenConns(1) // River's advice against SQLITE_BUSY
	db := sqliteFile{pool}
	var version, journal, synchronous string
	row := pool.QueryRowContext(c.ctx, "SELECT sqlite_version(), * FROM pragma_journal_mode, pragma_synchronous")
	if err := row.Scan(&version, &journal, &synchronous); err != nil {
		db.close()
		return nil, err
	}
	c.note("SQLite %s, journal_mode=%s, synchronous=%s", version, journal, synchronous)
	return newRiver(c.ctx, db, riversqlite.New(pool), options)
}

func (db sqliteFile) count(ctx context.Context, table, condition string) (n int64, err error) {
	err = db.pool.QueryRowContext(ctx, "SELECT count(*) FROM "+table+" WHERE "+condition).Scan(&n)
	return n, err
}

func (db sqliteFile) close() { _ = db.pool.Close() } // nobody reads the file again
