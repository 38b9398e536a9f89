package outbox

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/chronos-go/chronos/internal/bridge/relays"
	"github.com/chronos-go/chronos/internal/errs"
)

// A servedTable is the relays.Table of an outbox. As in void.go, a caller may be the reason why the database does not answer.
type servedTable struct {
	*table
	box *Outbox
}

// FindItem implements relays.Table. No index has the keys, so the database searches the waiting items. That may take longer
// than voidPatience, so a cheap query first shows that the caller is not in its own way.
func (t servedTable) FindItem(ctx context.Context, job, key string) (*relays.WaitingItem, error) {
	if last, err := promptly(ctx, voidPatience, t.lastID); last == 0 || err != nil {
		return nil, asClosed(err)
	}
	quoted, err := json.Marshal(key)
	if err != nil {
		return nil, err
	}
	var item *row
	query := fmt.Sprintf("SELECT id, token, held FROM {table} WHERE version = %d AND job = ? AND %s", itemVersion, t.requestHas())
	err = t.queryCommitted(ctx, query, []any{job, keyField + string(quoted)}, func(found *sql.Rows) error {
		r := &row{}
		err := found.Scan(&r.id, &r.token, &r.isHeld)
		if !t.silence.isVoid(r) {
			item = r
		}
		return err
	})
	if item == nil || err != nil {
		return nil, asClosed(err)
	}
	if !item.isHeld { // the next poll may be far
		t.box.writes.add(writeOfRow{token: item.token}, item.token)
	}
	return &relays.WaitingItem{IsHeld: item.isHeld, AddSignal: func(ctx context.Context, name string, value []byte) (bool, error) {
		return t.addSignal(ctx, item, signalLine(job, key), storedRequest{Key: key, Name: name}, value)
	}}, nil
}

// A writeOfRow stands for the unknown transaction that has written a row.
type writeOfRow struct {
	Tx
	token string
}

// addSignal writes the row of a signal if that of its item is still there. It locks that, so whoever deletes it finds the
// signal afterwards.
func (t servedTable) addSignal(ctx context.Context, item *row, l line, request storedRequest, value []byte) (isAdded bool, _ error) {
	token, values, err := newRow(ctx, signalVersion, l, request, slices.Clone(value)) // the statement may outlast the call
	if err != nil || t.silence.isVoid(item) {
		return false, err
	}
	statement := insertInto + " SELECT ?, ?, ?, ?, ?, ?, ?, ? FROM {table} AS item WHERE item.id = ? AND item.token = ?" + shareLocks[t.dialect]
	added, err := promptly(ctx, voidPatience, func(ctx context.Context) (added int64, err error) {
		err = t.inSession(ctx, true, func(s session) error {
			result, err := s.ExecContext(ctx, t.bind(statement), append(values, item.id, item.token)...)
			if err == nil {
				added, err = result.RowsAffected()
			}
			return err
		})
		return added, err
	})
	if err != nil {
		return false, errs.Uncertain(fmt.Errorf("chronos: the item still waits in the outbox, which has not taken the signal; "+
			"repeat the call, or inside a transaction use Signal of the outbox's job: %w", err))
	}
	if added > 0 {
		t.box.writes.add(writeOfRow{token: token}, token)
	}
	return added > 0, nil
}

// shareLocks end a query whose rows must stay until its transaction ends. SQLite has only one writer anyway.
var shareLocks = map[Dialect]string{PostgreSQL: " FOR SHARE", MySQL: " LOCK IN SHARE MODE"}

// EraseSignals implements relays.Table.
func (t *table) EraseSignals(ctx context.Context, lines []line) error {
	if len(lines) > pageRows { // most tables have no signals, and one query tells that
		if may, err := promptly(ctx, voidPatience, t.mayHaveSignals); !may || err != nil {
			return asClosed(err)
		}
	}
	for some := range slices.Chunk(lines, pageRows) {
		ends := signalEnds{}
		for _, l := range some {
			ends[l] = math.MaxInt64
		}
		if err := t.eraseSignals(ctx, ends); err != nil {
			return asClosed(err)
		}
	}
	return nil
}

func (t *table) mayHaveSignals(ctx context.Context) (may bool, _ error) {
	var highest int
	query := fmt.Sprintf("SELECT coalesce(max(version), 0) FROM {table} WHERE version >= %d", signalVersion)
	err := t.queryCommitted(ctx, query, nil, func(found *sql.Rows) error { return found.Scan(&highest) })
	return highest > 0, err
}

// eraseSignals deletes the rows of some lines of signals, and waits voidPatience for each answer.
func (t *table) eraseSignals(ctx context.Context, ends signalEnds) error {
	rows, err := promptly(ctx, voidPatience, func(ctx context.Context) ([]*row, error) { return t.readSignalLines(ctx, ends) })
	if err != nil {
		return err
	}
	for some := range slices.Chunk(rows, pageRows) {
		if _, err := promptly(ctx, voidPatience, func(ctx context.Context) (int64, error) { return t.remove(ctx, some) }); err != nil {
			return err
		}
	}
	return nil
}

// asClosed translates the error of a closed database.
func asClosed(err error) error {
	if err != nil && errors.Is(err, errClosed()) {
		return relays.ErrClosed
	}
	return err
}
