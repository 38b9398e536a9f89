package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronos-go/chronos/internal/testutil/testdb"
	"github.com/chronos-go/chronos/internal/testutil/testleak"
	"github.com/chronos-go/chronos/outbox"
)

func TestMain(m *testing.M) {
	if os.Getenv(killAt) != "" {
		os.Exit(orderUntilKilled())
	}
	os.Exit(testleak.Run(m, "gorm.io/gorm/internal/lru.NewLRU[...].func1")) // nothing can stop GORM's cache of prepared statements
}

var drivers = map[outbox.Dialect]string{outbox.SQLite: "sqlite", outbox.PostgreSQL: "pgx", outbox.MySQL: "mysql"}

// eachDatabase runs a test with SQLite, PostgreSQL and MariaDB, side by side.
func eachDatabase(t *testing.T, test func(t *testing.T, dialect outbox.Dialect, source string)) {
	for dialect, start := range map[outbox.Dialect]func(*testing.T) string{
		outbox.SQLite:     func(t *testing.T) string { return sqlite(filepath.Join(t.TempDir(), "shop.db")) },
		outbox.PostgreSQL: testdb.Postgres,
		outbox.MySQL:      testdb.MySQL,
	} {
		t.Run(string(dialect), func(t *testing.T) {
			t.Parallel()
			test(t, dialect, start(t))
		})
	}
}

// The order that is rolled back has written its item, and would be confirmed before order 3 of the same customer.
func TestOutbox(t *testing.T) {
	for name, start := range map[string]func(*testing.T) sources{
		"sqlite":   func(*testing.T) sources { return sources{} },
		"postgres": func(t *testing.T) sources { return sources{postgres: testdb.Postgres(t)} },
		"pgx":      func(t *testing.T) sources { return sources{pgx: testdb.Postgres(t)} },
		"mysql":    func(t *testing.T) sources { return sources{mysql: testdb.MySQL(t)} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var out bytes.Buffer
			if err := show(t.Context(), &out, start(t)); err != nil {
				t.Fatal(err)
			}
			rolledBack, confirmed, _ := strings.Cut(out.String(), "\n")
			if !strings.HasPrefix(rolledBack, "order 2, a second order with that number, was rolled back: ") ||
				confirmed != "confirmed order 1: a kettle\nconfirmed order 2: a lamp\nconfirmed order 3: a chair\n" {
				t.Errorf("it has printed\n%s", &out)
			}
		})
	}
}
