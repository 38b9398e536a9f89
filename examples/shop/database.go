package main

import (
	"context"
	"database/sql"
	_ "embed" // for the schema
	"errors"
	"fmt"
	"strings"

	_ "github.com/jackc/pgx/v5/stdlib" // the driver pgx
	_ "modernc.org/sqlite"             // the driver sqlite, without cgo
)

//go:embed schema.sql
var schema string

// openDatabase opens PostgreSQL if postgres is a connection string, and otherwise the SQLite file. It creates
// the tables in a new database.
func openDatabase(ctx context.Context, file, postgres string) (*sql.DB, error) {
	driver := "pgx"
	source := postgres
	connections := 16
	tables := "SELECT pg_advisory_xact_lock(1);\n" + schema // processes that start together take turns
	if postgres == "" {
		// SQLite has one writer at a time, so transactions lock the file from their beginning, and wait for each other.
		driver, connections = "sqlite", 1
		source = file + "?_txlock=immediate&_pragma=busy_timeout(30000)&_pragma=journal_mode(WAL)&_pragma=foreign_keys(1)"
		tables = strings.ReplaceAll(schema, "BIGSERIAL PRIMARY KEY", "INTEGER PRIMARY KEY AUTOINCREMENT")
	}
	db, err := sql.Open(driver, source)
	if err != nil {
		return nil, err
	}
	db.SetMaxOpenConns(connections)
	db.SetMaxIdleConns(connections)
	// Skip the schema if the tables exist: even with IF NOT EXISTS, CREATE INDEX waits for all writers, and blocks
	// new writers. One transaction creates all tables, so it suffices to look for the one that was added last.
	if _, err := db.ExecContext(ctx, `SELECT 1 FROM newsletters LIMIT 1`); err == nil {
		return db, nil
	}
	err = inTransaction(ctx, db, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, tables)
		return err
	})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create the tables: %w", err), db.Close())
	}
	return db, nil
}

// inTransaction calls change in a transaction, and commits unless change fails.
func inTransaction(ctx context.Context, db *sql.DB, change func(*sql.Tx) error) error {
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // without effect after Commit
	if err := change(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// column returns the result of a query that selects one column.
func column[T any](ctx context.Context, db *sql.DB, query string, args ...any) (values []T, err error) {
	rows, err := db.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var v T
		if err := rows.Scan(&v); err != nil {
			return nil, err
		}
		values = append(values, v)
	}
	return values, rows.Err()
}

// unlessGone returns err, or nil if err means that a row is missing. A handler then has nothing left to do, as
// after an erasure.
func unlessGone(err error) error {
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	return err
}
