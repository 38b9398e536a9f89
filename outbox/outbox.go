package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"log/slog"
	"time"

	"github.com/chronos-go/chronos"
)

// Options are the options of [New].
type Options struct {
	// Dialect is that of the database. Required.
	Dialect Dialect
	// Table is the name of the table, which may follow that of a schema and a dot. Each has at most 50 small letters,
	// digits and underscores. Give each scheduler or cluster a table of its own. Default: "chronos_outbox".
	Table string
	// Poll is the time between two looks of Run for new rows. Run looks sooner after a write through the same Outbox, so a long
	// time delays only the rows of other processes, and of transactions that last over a minute. It looks later if a look is
	// costly. Default: 100 ms.
	Poll time.Duration
	// Logger hears when a problem of Run begins and ends. Default: slog.Default().
	Logger *slog.Logger
}

// An Outbox is a table of items that are committed, and that the scheduler does not have yet. Its methods are safe for
// concurrent use. It needs no closing.
type Outbox struct {
	table  *table
	poll   time.Duration
	log    *slog.Logger
	writes openWrites
}

// New returns the outbox in a database, and creates its table if that is missing. If your own migration has applied
// [Options.Schema], New needs only the right to read the table. Without a schema in Options.Table, it takes the table that
// db finds now, whatever search_path or database a transaction chooses later.
//
// On SQLite, the relay's writes must not make yours fail as busy. So New refuses a db unless its transactions lock the
// file from their beginning and wait for each other, or it has only one connection. The error says what to set.
func New(ctx context.Context, db *sql.DB, o Options) (*Outbox, error) {
	if db == nil {
		return nil, invalid("db", "is nil")
	}
	if err := checkDuration("Options.Poll", o.Poll); err != nil {
		return nil, err
	}
	t, err := newTable(db, o)
	if err != nil {
		return nil, err
	}
	if err := db.PingContext(ctx); err != nil {
		return nil, fmt.Errorf("outbox: reaching the database: %w", err)
	}
	switch o.Dialect {
	case SQLite:
		err = checkSQLiteWaits(ctx, db)
	case MySQL:
		err = checkAutocommit(ctx, db)
	}
	if err != nil {
		return nil, err
	}
	if err := t.createIfMissing(ctx); err != nil {
		return nil, err
	}
	if err := t.resolve(ctx); err != nil {
		return nil, fmt.Errorf("outbox: looking for the schema of %s: %w", t.name, err)
	}
	return &Outbox{table: t, poll: cmp.Or(o.Poll, defaultPoll), log: cmp.Or(o.Logger, slog.Default()).With("table", t.name)}, nil
}

// checkAutocommit refuses connections to MySQL that would read one snapshot forever, and commit no deletion.
func checkAutocommit(ctx context.Context, db *sql.DB) error {
	var commits bool
	if err := db.QueryRowContext(ctx, "SELECT @@autocommit").Scan(&commits); err != nil {
		return fmt.Errorf("outbox: the database does not answer as MySQL; check Options.Dialect: %w", err)
	}
	if !commits {
		return invalid("db", "has no autocommit, so a relay would see no new rows; give New a db with autocommit=1, and keep yours for Trigger")
	}
	return nil
}

// Backlog describes the rows that wait for the scheduler. Refused signals do not count: they are a finding.
type Backlog struct {
	Rows int
	// Held is how many of them a relay has failed to store, or wait behind such a row. Their column last_error says why.
	Held int
	// Age is the time since the oldest row was written; zero if there is none.
	Age time.Duration
}

// Backlog counts the waiting rows, for a health check: while all is well, Age stays below a few seconds, plus the
// duration of your longest transaction. It reads all rows, and needs no scheduler.
func (b *Outbox) Backlog(ctx context.Context) (Backlog, error) {
	var out Backlog
	var oldest sql.NullInt64
	err := b.table.inSession(ctx, false, func(s session) error {
		query := "SELECT count(*), count(last_error), min(written_at) FROM {table} WHERE " + isWaiting
		return s.QueryRowContext(ctx, b.table.bind(query)).Scan(&out.Rows, &out.Held, &oldest)
	})
	if err != nil {
		return Backlog{}, fmt.Errorf("outbox: counting the rows of %s: %w", b.table.name, err)
	}
	if oldest.Valid {
		out.Age = max(0, time.Since(time.Unix(0, oldest.Int64)))
	}
	return out, nil
}

func invalid(field, format string, args ...any) error {
	return &chronos.FieldError{Field: field, Reason: fmt.Sprintf(format, args...)}
}
