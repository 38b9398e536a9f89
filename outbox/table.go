package outbox

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/chronos-go/chronos/internal/base/sleep"
)

// A relay holds one page of rows at a time.
const (
	pageRows  = 512
	pageBytes = 4 << 20 // of payloads
)

// patience is how long a relay waits for one answer of the database or the scheduler.
const patience = 30 * time.Second

// A table makes the statements of an outbox. None of them locks a row that it does not change, so a relay and a
// transaction that only inserts never wait for each other, except on SQLite.
type table struct {
	db           *sql.DB
	dialect      Dialect
	name, quoted string
	schema       []string
	insertion    string
	writing      sync.Mutex // SQLite's lock, and the pause after it
}

// A page is some rows in the order of their IDs: fresh ones, which no relay has failed to store, or held ones.
type page struct {
	rows   []*row
	isHeld bool
	isFull bool // further rows may follow
}

// readPage reads the first fresh or held rows after an ID, without their bodies.
func (t *table) readPage(ctx context.Context, isHeld bool, after int64) (page, error) {
	p := page{isHeld: isHeld}
	held := 0
	if isHeld {
		held = 1
	}
	query := fmt.Sprintf("SELECT id, token, job, item_group, payload_size, coalesce(last_error, '') FROM %s WHERE version = %d AND held = %d AND id > ? ORDER BY id LIMIT %d",
		t.quoted, version, held, pageRows)
	size := 0
	err := t.query(ctx, t.db, query, []any{after}, func(found *sql.Rows) error {
		if p.isFull {
			return nil
		}
		r := &row{}
		err := found.Scan(&r.id, &r.token, &r.job, &r.group, &r.size, &r.lastError)
		p.rows = append(p.rows, r)
		size += r.size
		p.isFull = len(p.rows) == pageRows || size >= pageBytes
		return err
	})
	return p, err
}

// A line is the rows of one group of one job, which keep their order.
type line struct{ job, group string }

func (r *row) line() line { return line{r.job, r.group} }

// firstOutside returns, for the lines of some rows of a page, the ID of the first row that is not in the page and that
// they may have to wait for. It comes after the page was read: a row that is gone since then is an item.
//
// For a fresh page, other fresh rows do not count. Those with lower IDs were not committed when the page was read, so
// they have no claim to go first.
func (t *table) firstOutside(ctx context.Context, p page, rows []*row) (map[line]int64, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	groupMarks, groups := listOf(rows, func(r *row) string { return r.group })
	jobMarks, jobs := listOf(rows, func(r *row) string { return r.job })
	idMarks, ids := listOf(p.rows, func(r *row) int64 { return r.id })
	query := fmt.Sprintf("SELECT job, item_group, min(id) FROM %s WHERE item_group IN %s AND job IN %s AND id NOT IN %s AND id < ?", t.quoted, groupMarks, jobMarks, idMarks)
	if !p.isHeld {
		query += fmt.Sprintf(" AND ((version = %d AND held = 1) OR version > %[1]d)", version)
	}
	args := slices.Concat(groups, jobs, ids, []any{p.rows[len(p.rows)-1].id})
	return t.queryLines(ctx, query+" GROUP BY item_group, job", args)
}

// linesOf returns the lines of those of some rows that are still in the table, with their IDs.
func (t *table) linesOf(ctx context.Context, ids []int64) (map[line]int64, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	marks, args := listOf(ids, func(id int64) int64 { return id })
	return t.queryLines(ctx, "SELECT job, item_group, id FROM "+t.quoted+" WHERE id IN "+marks, args)
}

func (t *table) queryLines(ctx context.Context, query string, args []any) (map[line]int64, error) {
	lines := map[line]int64{}
	err := t.query(ctx, t.db, query, args, func(found *sql.Rows) error {
		var l line
		var id int64
		err := found.Scan(&l.job, &l.group, &id)
		lines[l] = id
		return err
	})
	return lines, err
}

// readBodies reads the bodies of rows. A row that is gone gets none.
func (t *table) readBodies(ctx context.Context, rows []*row) error {
	if len(rows) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var from querier = t.db
	if t.dialect == MySQL { // by default, a server or a connection may read what is not committed
		tx, err := t.db.BeginTx(ctx, &sql.TxOptions{Isolation: sql.LevelReadCommitted, ReadOnly: true})
		if err != nil {
			return err
		}
		defer func() { _ = tx.Rollback() }() // it has changed nothing
		from = tx
	}
	byToken := map[string]*row{}
	for _, r := range rows {
		byToken[r.token] = r
	}
	marks, ids := listOf(rows, func(r *row) int64 { return r.id })
	return t.query(ctx, from, "SELECT token, request, payload, written_at FROM "+t.quoted+" WHERE id IN "+marks, ids, func(found *sql.Rows) error {
		var token string
		var b body
		err := found.Scan(&token, &b.request, &b.payload, &b.writtenAt)
		if r := byToken[token]; r != nil {
			r.body = &b
		}
		return err
	})
}

// hasNewer reports whether a newer release has written a row.
func (t *table) hasNewer(ctx context.Context) (bool, error) {
	highest := 0
	err := t.query(ctx, t.db, "SELECT coalesce(max(version), 0) FROM "+t.quoted, nil, func(found *sql.Rows) error { return found.Scan(&highest) })
	return highest > version, err
}

// remove deletes rows, and returns how many were still there.
func (t *table) remove(ctx context.Context, rows []*row) (int64, error) {
	if t.dialect == MySQL { // a scan, which MySQL prefers in a small table, would wait for each open transaction
		return t.change(ctx, "DELETE "+t.quoted+" FROM "+t.quoted+" FORCE INDEX (PRIMARY)", nil, rows)
	}
	return t.change(ctx, "DELETE FROM "+t.quoted, nil, rows)
}

// hold marks rows as held, and says why.
func (t *table) hold(ctx context.Context, rows []*row, why string) error {
	target := t.quoted
	if t.dialect == MySQL {
		target += " FORCE INDEX (PRIMARY)"
	}
	_, err := t.change(ctx, "UPDATE "+target+" SET held = 1, last_error = ?", []any{why}, rows)
	return err
}

// change executes a statement for some rows, and returns how many it has changed. It names their tokens, too, because
// other rows may have their IDs after a restore, or after a restart of an old MySQL.
func (t *table) change(ctx context.Context, statement string, args []any, rows []*row) (int64, error) {
	idMarks, ids := listOf(rows, func(r *row) int64 { return r.id })
	tokenMarks, tokens := listOf(rows, func(r *row) string { return r.token })
	if t.dialect == SQLite { // its writers do not queue, but try again, so the lock has to be free half the time
		t.writing.Lock()
		defer t.writing.Unlock()
		began := time.Now()
		defer func() { _ = sleep.For(ctx, min(time.Since(began), pollEvery)) }()
	}
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	result, err := t.db.ExecContext(limited, t.bind(statement+" WHERE id IN "+idMarks+" AND token IN "+tokenMarks), slices.Concat(args, ids, tokens)...)
	if err != nil {
		return 0, err
	}
	return result.RowsAffected()
}

// listOf returns a list for IN with the distinct values of some items, and its arguments. It repeats the last value, so
// that lists have only four lengths, and do not push the program's statements out of a driver's cache.
func listOf[I any, V int64 | string](items []I, value func(I) V) (marks string, args []any) {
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

// querier is a *sql.DB or a *sql.Tx.
type querier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

// query calls scan for each row of a result.
func (t *table) query(ctx context.Context, from querier, query string, args []any, scan func(*sql.Rows) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	found, err := from.QueryContext(ctx, t.bind(query), args...)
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
}

// bind gives the question marks of a statement the form of the dialect.
func (t *table) bind(statement string) string {
	if t.dialect != PostgreSQL {
		return statement
	}
	var out strings.Builder
	for i, part := range strings.Split(statement, "?") {
		if i > 0 {
			out.WriteString("$" + strconv.Itoa(i))
		}
		out.WriteString(part)
	}
	return out.String()
}
