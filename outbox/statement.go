package outbox

import (
	"context"
	"database/sql"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
)

// patience is how long a relay waits for one answer of the database or the scheduler.
const patience = 30 * time.Second

// defaultIsolation is an expression of PostgreSQL.
const defaultIsolation = "current_setting('default_transaction_isolation')"

// noteIsolation notes a value of defaultIsolation. Above READ COMMITTED, the relays' deletions would fail each other, and
// their polls the program's transactions. A pool may keep such connections, so the note stays.
func (t *table) noteIsolation(level string) {
	if level == "serializable" || level == "repeatable read" {
		t.isStrict.Store(true)
	}
}

// session is a *sql.DB or a *sql.Tx.
type session interface {
	Tx
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
	QueryRowContext(ctx context.Context, query string, args ...any) *sql.Row
}

// inSession calls fn with a transaction at READ COMMITTED if the default may do harm, and otherwise saves its two statements.
// On MySQL, the default may be to read what is not committed, which matters only to some callers.
func (t *table) inSession(ctx context.Context, onlyCommitted bool, fn func(session) error) error {
	if !t.isStrict.Load() && (!onlyCommitted || t.dialect != MySQL) {
		return fn(t.db)
	}
	tx, err := t.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted})
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }() // without effect after Commit
	if err := fn(tx); err != nil {
		return err
	}
	return tx.Commit()
}

// query calls scan for each row of a result.
func (t *table) query(ctx context.Context, query string, args []any, scan func(*sql.Rows) error) error {
	return t.queryIn(ctx, false, query, args, scan)
}

// queryCommitted is query for a caller that acts on the rows.
func (t *table) queryCommitted(ctx context.Context, query string, args []any, scan func(*sql.Rows) error) error {
	return t.queryIn(ctx, true, query, args, scan)
}

func (t *table) queryIn(ctx context.Context, onlyCommitted bool, query string, args []any, scan func(*sql.Rows) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return t.inSession(ctx, onlyCommitted, func(s session) error {
		found, err := s.QueryContext(ctx, t.bind(query), args...)
		if err != nil {
			return err
		}
		defer func() { _ = found.Close() }() // Err has its error
		for found.Next() {
			if err := scan(found); err != nil {
				return err
			}
		}
		return found.Err()
	})
}

// change executes a statement for some rows, and returns how many it has changed. It names their tokens, too, because
// other rows may have their IDs after a restore, or after a restart of an old MySQL.
func (t *table) change(ctx context.Context, statement string, args []any, rows []*row) (changed int64, _ error) {
	idMarks, ids := listOf(rows, func(r *row) int64 { return r.id })
	tokenMarks, tokens := listOf(rows, func(r *row) string { return r.token })
	if t.dialect == SQLite { // its writers do not queue, but try again, so the lock has to be free half the time
		select {
		case t.writing <- struct{}{}:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
		defer func() { <-t.writing }()
		if err := sleep.For(ctx, time.Until(t.nextWrite)); err != nil {
			return 0, err
		}
		began := time.Now()
		defer func() { t.nextWrite = time.Now().Add(min(time.Since(began), defaultPoll)) }()
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := t.inSession(ctx, false, func(s session) error {
		result, err := s.ExecContext(ctx, t.bind(statement+" WHERE id IN "+idMarks+" AND token IN "+tokenMarks), slices.Concat(args, ids, tokens)...)
		if err == nil {
			changed, err = result.RowsAffected()
		}
		return err
	})
	return changed, err
}

// listOf returns a list for IN with the distinct values of some items, and its arguments. It repeats the last value, so
// that lists have only four lengths, and do not push the program's statements out of a driver's cache.
func listOf[I any, V int64 | string](items []I, value func(I) V) (marks string, args []any) {
	if len(items) == 0 {
		return "", nil
	}
	var values []V
	for _, item := range items {
		values = append(values, value(item))
	}
	slices.Sort(values)
	values = slices.Compact(values)
	length := 1
	for length < len(values) {
		length *= 8
	}
	for i := range length {
		args = append(args, values[min(i, len(values)-1)])
	}
	return "(?" + strings.Repeat(", ?", length-1) + ")", args
}

// bind gives the question marks of a statement the form of the dialect, and puts the name for {table}.
func (t *table) bind(statement string) string {
	if t.dialect == PostgreSQL {
		var numbered strings.Builder
		for i, part := range strings.Split(statement, "?") {
			if i > 0 {
				numbered.WriteString("$" + strconv.Itoa(i))
			}
			numbered.WriteString(part)
		}
		statement = numbered.String()
	}
	return strings.ReplaceAll(statement, "{table}", t.quoted)
}
