package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

// database is a schema in PostgreSQL that only this process uses.
type database struct {
	pool   *pgxpool.Pool
	schema string
}

// openDatabase connects to PostgreSQL, notes its settings, and creates the schema.
func (c *child) openDatabase() (*database, error) {
	config, err := pgxpool.ParseConfig(c.Settings.Postgres)
	if err != nil {
		return nil, err
	}
	config.MaxConns = max(config.MaxConns, 32)
	pool, err := pgxpool.NewWithConfig(c.ctx, config)
	if err != nil {
		return nil, err
	}
	db := &database{pool: pool, schema: fmt.Sprintf("chronos_bench_%d", os.Getpid())}
	var version, fsync, commit string
	err = pool.QueryRow(c.ctx, "SELECT current_setting('server_version'), current_setting('fsync'), current_setting('synchronous_commit')").Scan(&version, &fsync, &commit)
	if err == nil {
		_, err = pool.Exec(c.ctx, "CREATE SCHEMA "+db.schema)
	}
	if err != nil {
		pool.Close()
		return nil, err
	}
	c.note("PostgreSQL %s, fsync=%s, synchronous_commit=%s", version, fsync, commit)
	return db, nil
}

func (db *database) count(ctx context.Context, table, condition string) (n int64, err error) {
	err = db.pool.QueryRow(ctx, "SELECT count(*) FROM "+db.schema+"."+table+" WHERE "+condition).Scan(&n)
	return n, err
}

func (db *database) analyzeTable(ctx context.Context, table string) error {
	_, err := db.pool.Exec(ctx, "VACUUM ANALYZE "+db.schema+"."+table)
	return err
}

// close leaves nothing in the database.
func (db *database) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	_, _ = db.pool.Exec(ctx, "DROP SCHEMA IF EXISTS "+db.schema+" CASCADE") // a schema that stays harms nobody
	db.pool.Close()
}
