package main

import (
	"database/sql"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testdb"
)

// The tests of a dead database prove nothing unless the server is really gone, and comes back with its data.
func TestServersGoDownAndComeBack(t *testing.T) {
	for driver, start := range map[string]func(*testing.T) *testdb.Server{"pgx": testdb.PostgresServer, "mysql": testdb.MySQLServer} {
		t.Run(driver, func(t *testing.T) {
			t.Parallel()
			server := start(t)
			db, err := sql.Open(driver, server.Source)
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			db.SetMaxIdleConns(0) // no connection outlives its server
			if _, err := db.ExecContext(t.Context(), `CREATE TABLE marks (n INTEGER)`); err != nil {
				t.Fatal(err)
			}
			for i, end := range []func(){server.Kill, server.Stop} {
				if _, err := db.ExecContext(t.Context(), `INSERT INTO marks VALUES (1)`); err != nil {
					t.Fatal(err)
				}
				end()
				if db.PingContext(t.Context()) == nil {
					t.Fatal("the server still answers")
				}
				server.Start()
				var marks int
				err := db.QueryRowContext(t.Context(), `SELECT count(*) FROM marks`).Scan(&marks)
				if err != nil || marks != i+1 {
					t.Fatalf("%d rows of %d are left, %v", marks, i+1, err)
				}
			}
		})
	}
}
