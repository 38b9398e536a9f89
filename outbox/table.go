package outbox

import (
	"cmp"
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/chronos-go/chronos/internal/bridge/relays"
)

// A relay holds one page of rows at a time.
const (
	pageRows  = 512
	pageBytes = 4 << 20 // of payloads
)

// A table makes the statements of an outbox. None of them locks a row that it does not change or has not seen committed,
// so a relay and a transaction that only inserts never wait for each other, except on SQLite.
type table struct {
	db           *sql.DB
	dialect      Dialect
	name, quoted string
	schema       []string
	insertion    string
	isStrict     atomic.Bool // the default isolation is above READ COMMITTED
	silence      *silence

	refusals   atomic.Pointer[[]relays.Refusals] // as a relay has last counted them
	hasRefused atomic.Bool                       // since then

	writing   chan struct{} // SQLite's lock, which guards nextWrite
	nextWrite time.Time
}

// A page is some rows in the order of their IDs: fresh ones, which no relay has failed to pass, or held ones.
// Each page also has the first fresh cancels, wherever they are, because those make earlier rows void.
type page struct {
	items, cancels []*row
	signals        []*row
	isHeld         bool
	isFull         bool  // further rows may follow
	last           int64 // the ID after which the next page begins
}

func (p page) rows() []*row { return slices.Concat(p.cancels, p.items, p.signals) }

// stuck says which further rows of a sweep cannot pass.
type stuck struct {
	jobs  []string
	lines []line // in which it has left a row; beyond maxNamedLines, the list is not complete
}

// maxNamedLines is how many stuck lines a statement names. If there are more, the database looks them up for each row, which
// takes several times as long.
const maxNamedLines = 8

// readFresh reads the first fresh rows, without their bodies.
func (t *table) readFresh(ctx context.Context) (page, error) {
	return t.readPage(ctx, page{}, nil, t.firstRows(itemVersion, "held = 0"), t.firstRows(signalVersion, "held = 0"))
}

// readHeld reads the first held rows after an ID, without their bodies. The database passes those that are stuck.
func (t *table) readHeld(ctx context.Context, after int64, s stuck) (page, error) {
	condition, args := "held = 1 AND id > ?", []any{after}
	signals := t.firstRows(signalVersion, condition) // none is stuck: each may become an orphan
	leaveOut := func(when string, values ...any) {   // a plain NOT would tempt the planner to use another index
		condition += " AND CASE WHEN " + when + " THEN 1 ELSE 0 END <> 1"
		args = append(args, values...)
	}
	if len(s.jobs) > 0 {
		marks, jobs := listOf(s.jobs, func(job string) string { return job })
		leaveOut("job IN "+marks, jobs...)
	}
	cancels, cancelArgs := t.firstRows(cancelVersion, condition), slices.Clone(args)
	switch marks, lines := listOf(s.lines, func(l line) string { return l.Job + " " + l.Group }); {
	case len(lines) == 0:
	case len(lines) <= maxNamedLines && t.dialect == MySQL:
		leaveOut("concat(job, ' ', item_group) IN "+marks, lines...)
	case len(lines) <= maxNamedLines:
		leaveOut("job || ' ' || item_group IN "+marks, lines...)
	default:
		leaveOut("item_group <> '' AND EXISTS (SELECT 1 FROM {table} AS earlier WHERE earlier.item_group = r.item_group AND earlier.job = r.job AND earlier.id <= ?)", after)
	}
	return t.readPage(ctx, page{isHeld: true, last: after}, slices.Concat(cancelArgs, args, []any{after}), cancels, t.firstRows(itemVersion, condition), signals)
}

// firstRows returns the query for a page of one version, which the index of states has in order.
func (t *table) firstRows(version int, condition string) string {
	return fmt.Sprintf("SELECT id, token, version, job, item_group, payload_size, held, coalesce(last_error, '') AS why FROM {table} AS r WHERE version = %d AND %s ORDER BY id %s",
		version, condition, t.onePage())
}

// onePage returns the clause that limits a query to a page. Until PostgreSQL has analyzed a backlog, it expects fewer rows
// than that, and would sort them all for each page. With a limit that it cannot see, it walks the index.
func (t *table) onePage() string {
	if t.dialect == PostgreSQL {
		return fmt.Sprintf("LIMIT (SELECT %d)", pageRows)
	}
	return fmt.Sprint("LIMIT ", pageRows)
}

// readPage fills a page with the first rows of some queries, and the fresh cancels. It uses one statement, so that it
// sees a transaction's cancels if it sees its items.
func (t *table) readPage(ctx context.Context, p page, args []any, queries ...string) (page, error) {
	queries = append(queries, t.firstRows(cancelVersion, "held = 0"))
	for i, query := range queries {
		queries[i] = fmt.Sprintf("SELECT id, token, version, job, item_group, payload_size, held, why FROM (%s) AS part%d", query, i)
	}
	var inOrder []*row
	err := t.query(ctx, strings.Join(queries, " UNION ALL "), args, func(found *sql.Rows) error {
		r := &row{}
		err := found.Scan(&r.id, &r.token, &r.version, &r.job, &r.group, &r.size, &r.isHeld, &r.lastError)
		if r.version == cancelVersion && !r.isHeld {
			p.cancels = append(p.cancels, r)
		} else {
			inOrder = append(inOrder, r)
		}
		return err
	})
	if p.isHeld && len(inOrder) == 0 { // the cancels are left to the fresh lane
		return page{isHeld: true, last: p.last}, err
	}
	if p.isFull = len(p.cancels) == pageRows; p.isFull { // a further cancel may make any of the items void
		return p, err
	}
	slices.SortFunc(inOrder, func(a, b *row) int { return cmp.Compare(a.id, b.id) })
	size := 0
	for i := 0; i < len(inOrder) && !p.isFull; i++ {
		r := inOrder[i]
		switch r.version {
		case cancelVersion:
			p.cancels = append(p.cancels, r)
		case signalVersion:
			p.signals = append(p.signals, r)
		default:
			p.items = append(p.items, r)
		}
		size += r.size
		p.last = r.id
		p.isFull = i+1 == pageRows || size >= pageBytes
	}
	return p, err
}

// firstOutside returns, for the lines of some items of a page, the ID of the first row that is not among the page's items and
// that they may have to wait for. It comes after the page was read: a row that is gone since then is passed, or void.
//
// For a fresh page, other fresh items do not count. Those with lower IDs were not committed when the page was read, so
// they have no claim to go first. Signals come as the items of a held page.
func (t *table) firstOutside(ctx context.Context, p page, rows []*row) (map[line]int64, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	if !p.isHeld && len(rows) > fewRows {
		if may, err := t.mayBlockFresh(ctx, p.last); !may || err != nil {
			return nil, err
		}
	}
	isInPage := map[int64]bool{}
	for _, r := range p.items {
		isInPage[r.id] = true
	}
	first := map[line]int64{}
	for some := range slices.Chunk(rows, rowsPerSearch(rows)) {
		groupMarks, groups := listOf(some, func(r *row) string { return r.group })
		jobMarks, jobs := listOf(some, func(r *row) string { return r.job })
		query := fmt.Sprintf("SELECT job, item_group, min(id) FROM {table} WHERE item_group IN %s AND job IN %s AND id < ?", groupMarks, jobMarks)
		if !p.isHeld {
			query += fmt.Sprintf(" AND ((version = %d AND held = 1) OR version > %[1]d)", itemVersion)
		} else if rows[0].version == signalVersion {
			query += " AND " + isWaiting
		}
		query += " GROUP BY item_group, job, CASE WHEN id < ? THEN 0 ELSE id END" // the first before the page, and each within it
		err := t.queryLines(ctx, query, slices.Concat(groups, jobs, []any{p.last, p.items[0].id}), func(l line, id int64) {
			if !isInPage[id] {
				first[l] = min(cmp.Or(first[l], id), id)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	return first, nil
}

// fewRows is for how many rows a search of their lines costs no more than mayBlockFresh.
const fewRows = 8

// mayBlockFresh reports whether any row before an ID can hold up a fresh item. Mostly none can, and no signal does.
func (t *table) mayBlockFresh(ctx context.Context, before int64) (may bool, _ error) {
	query := fmt.Sprintf("SELECT (SELECT min(id) FROM {table} WHERE version = %d AND held = 1), "+
		"coalesce((SELECT max(version) FROM {table} WHERE version > %[1]d AND version < %d), (SELECT max(version) FROM {table} WHERE version > %[2]d))",
		itemVersion, signalVersion)
	err := t.query(ctx, query, nil, func(found *sql.Rows) error {
		var firstHeld, otherVersion sql.NullInt64
		err := found.Scan(&firstHeld, &otherVersion)
		may = otherVersion.Valid || (firstHeld.Valid && firstHeld.Int64 < before)
		return err
	})
	return may, err
}

// rowsPerSearch keeps the pairs of a group and a job in one statement at 4,096. With many more, or with a list of IDs
// to leave out, MySQL gives up on the index and reads the whole table.
func rowsPerSearch(rows []*row) int {
	if _, jobs := listOf(rows, func(r *row) string { return r.job }); len(jobs) > 8 {
		return 64
	}
	return pageRows
}

// linesOf returns the lines of those of some rows that are still in the table, with their IDs.
func (t *table) linesOf(ctx context.Context, ids []int64) (map[line]int64, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	lines := map[line]int64{}
	marks, args := listOf(ids, func(id int64) int64 { return id })
	return lines, t.queryLines(ctx, "SELECT job, item_group, id FROM {table} WHERE id IN "+marks, args, func(l line, id int64) { lines[l] = id })
}

func (t *table) queryLines(ctx context.Context, query string, args []any, fn func(line, int64)) error {
	return t.query(ctx, query, args, func(found *sql.Rows) error {
		var l line
		var id int64
		err := found.Scan(&l.Job, &l.Group, &id)
		fn(l, id)
		return err
	})
}

// readBodies reads the bodies of rows. A row that is gone or refused gets none.
func (t *table) readBodies(ctx context.Context, rows []*row) error {
	byToken := map[string]*row{}
	for _, r := range rows {
		byToken[r.token] = r
	}
	for some := range slices.Chunk(rows, pageRows) {
		marks, ids := listOf(some, func(r *row) int64 { return r.id })
		err := t.queryCommitted(ctx, "SELECT token, request, payload, written_at FROM {table} WHERE id IN "+marks+" AND "+isWaiting, ids, func(found *sql.Rows) error {
			var token string
			var b body
			err := found.Scan(&token, &b.request, &b.payload, &b.writtenAt)
			if r := byToken[token]; r != nil {
				r.body = &b
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// readLine reads a page of the committed items of a line that come before an ID, without their payloads. For a group in all
// jobs, it reads rows of every version and ID.
func (t *table) readLine(ctx context.Context, l line, before int64) (rows []*row, _ error) {
	query, args := "SELECT id, token, job, request FROM {table} WHERE item_group = ?", []any{l.Group}
	if l.Job != "" { // an expression, because the index of states has all items under this version
		query += fmt.Sprintf(" AND job = ? AND id < ? AND version + 0 = %d", itemVersion)
		args = append(args, l.Job, before)
	}
	err := t.queryCommitted(ctx, query+" ORDER BY item_group, job, id "+t.onePage(), args, func(found *sql.Rows) error {
		r := &row{body: &body{}}
		rows = append(rows, r)
		return found.Scan(&r.id, &r.token, &r.job, &r.body.request)
	})
	return rows, err
}

// lastID returns the highest ID, 0 if there is no row.
func (t *table) lastID(ctx context.Context) (id int64, _ error) {
	err := t.query(ctx, "SELECT coalesce(max(id), 0) FROM {table}", nil, func(found *sql.Rows) error { return found.Scan(&id) })
	return id, err
}

// readOthers looks for the rows that no page has: whether a newer release has written one, and the ID of the last refused
// signal. In passing, it notices a changed default isolation.
func (t *table) readOthers(ctx context.Context) (hasNewer bool, lastRefused int64, _ error) {
	isolation, highest := "''", 0
	if t.dialect == PostgreSQL {
		isolation = defaultIsolation
	}
	query := fmt.Sprintf("SELECT coalesce(max(version), 0), %s, (SELECT coalesce(max(id), 0) FROM {table} WHERE %s) FROM {table} WHERE version > %d",
		isolation, isRefusedSignal, newestVersion)
	err := t.query(ctx, query, nil, func(found *sql.Rows) error { return found.Scan(&highest, &isolation, &lastRefused) })
	t.noteIsolation(isolation)
	return highest > 0, lastRefused, err
}

// remove deletes rows, and returns how many were still there.
func (t *table) remove(ctx context.Context, rows []*row) (removed int64, _ error) {
	statement := "DELETE FROM {table}"
	if t.dialect == MySQL { // a scan, which MySQL prefers in a small table, would wait for each open transaction
		statement = "DELETE {table} FROM {table} FORCE INDEX (PRIMARY)"
	}
	for some := range slices.Chunk(rows, pageRows) {
		n, err := t.change(ctx, statement, nil, some)
		if removed += n; err != nil {
			return removed, err
		}
	}
	return removed, nil
}

// hold marks rows as held, and says why. It leaves those that another relay has refused meanwhile.
func (t *table) hold(ctx context.Context, rows []*row, why string) error {
	statement := fmt.Sprintf("%s SET last_error = CASE WHEN %s THEN ? ELSE last_error END, held = CASE WHEN %[2]s THEN 1 ELSE held END", t.update(), isWaiting)
	_, err := t.change(ctx, statement, []any{why}, rows)
	return err
}

// update returns the beginning of a statement that changes rows.
func (t *table) update() string {
	if t.dialect == MySQL {
		return "UPDATE {table} FORCE INDEX (PRIMARY)"
	}
	return "UPDATE {table}"
}
