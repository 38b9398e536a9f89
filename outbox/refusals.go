package outbox

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chronos-go/chronos/internal/bridge/relays"
)

// The row of a refused signal stays until a person deletes it, and is a finding for so long. It loses its value: without an
// item, nothing tells to which group that belongs, so no erasure would find it.

const (
	// refused is the column held of such a row. No relay reads it again, and it holds up nothing.
	refused = 2
	// recountAfter is how long a count of refused rows holds if nothing shows that it has changed.
	recountAfter = 10 * time.Second
	// maxRefusingJobs is how many jobs with refused rows are reported at a time.
	maxRefusingJobs = 100
)

var (
	isRefusedSignal = fmt.Sprintf("version = %d AND held = %d", signalVersion, refused)
	isWaiting       = fmt.Sprintf("held <> %d", refused)
	errVoidItem     = errors.New("outbox: the row of the item was canceled")
)

// refuse marks the rows of signals as refused, and says why.
func (t *table) refuse(ctx context.Context, rows []*row, why string) error {
	for some := range slices.Chunk(rows, pageRows) {
		if _, err := t.change(ctx, fmt.Sprintf("%s SET held = %d, payload = NULL, last_error = ?", t.update(), refused), []any{why}, some); err != nil {
			return err
		}
		t.hasRefused.Store(true)
	}
	return nil
}

// A refusalCount says when a relay has counted the refused rows, and which was the last of them.
type refusalCount struct {
	at     time.Time
	lastID int64
}

// countRefusals keeps the counts for the findings current. lastID is that of the last refused row, 0 if there is none.
func (r *relay) countRefusals(ctx context.Context, lastID int64) error {
	t := r.table
	if hasRefused := t.hasRefused.Swap(false); lastID == 0 {
		r.counted = refusalCount{}
		t.refusals.Store(nil)
		return nil
	} else if !hasRefused && lastID == r.counted.lastID && time.Since(r.counted.at) < recountAfter {
		return nil
	}
	var all []relays.Refusals
	query := fmt.Sprintf("SELECT job, count(*), min(written_at) FROM {table} WHERE %s GROUP BY job ORDER BY job LIMIT %d", isRefusedSignal, maxRefusingJobs)
	err := t.query(ctx, query, nil, func(found *sql.Rows) error {
		one := relays.Refusals{Table: t.name}
		var oldest int64
		err := found.Scan(&one.Job, &one.Count, &oldest)
		one.Since = time.Unix(0, min(oldest, time.Now().UnixNano()))
		all = append(all, one)
		return err
	})
	if err == nil {
		r.counted = refusalCount{time.Now(), lastID}
		t.refusals.Store(&all)
	}
	return err
}

// Refusals implements relays.Table.
func (t *table) Refusals() []relays.Refusals {
	if all := t.refusals.Load(); all != nil {
		return *all
	}
	return nil
}

// signalEnds has, for some lines of signals, the ID before which their rows are meant.
type signalEnds map[line]int64

// add adds the lines of the signals for the items among some rows.
func (e signalEnds) add(rows []*row, end int64) signalEnds {
	for _, r := range rows {
		if request, _ := r.storedRequest(); request.Key != "" {
			l := signalLine(r.job, request.Key)
			e[l] = max(e[l], end)
		}
	}
	return e
}

// readSignalLines reads the committed rows of some lines of signals, without their bodies.
func (t *table) readSignalLines(ctx context.Context, ends signalEnds) (rows []*row, _ error) {
	for some := range slices.Chunk(slices.Collect(maps.Keys(ends)), pageRows) {
		marks, groups := listOf(some, func(l line) string { return l.Group })
		err := t.queryCommitted(ctx, "SELECT id, token, job, item_group, held FROM {table} WHERE item_group IN "+marks, groups, func(found *sql.Rows) error {
			r := &row{version: signalVersion}
			var held int
			err := found.Scan(&r.id, &r.token, &r.job, &r.group, &held)
			if r.isRefused = held == refused; r.id < ends[r.line()] {
				rows = append(rows, r)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// refuseSignals refuses the signals for items whose rows are void. They would become orphans anyway, but until then an
// erasure of the group could not find their values.
func (t *table) refuseSignals(ctx context.Context, ends signalEnds) error {
	rows, err := t.readSignalLines(ctx, ends)
	if err != nil {
		return err
	}
	return t.refuseAsVoid(ctx, rows)
}

// refuseAsVoid refuses the waiting signals among some rows.
func (t *table) refuseAsVoid(ctx context.Context, rows []*row) error {
	waiting := slices.DeleteFunc(slices.Clone(rows), func(r *row) bool { return r.version != signalVersion || r.isRefused })
	return t.refuse(ctx, waiting, storedError(errVoidItem))
}
