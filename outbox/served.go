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
	query := fmt.Sprintf("SELECT token, held FROM {table} WHERE version = %d AND job = ? AND %s", itemVersion, t.requestHas())
	err = t.queryCommitted(ctx, query, []any{job, keyField + string(quoted)}, func(found *sql.Rows) error {
		r := &row{}
		err := found.Scan(&r.token, &r.isHeld)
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
	return &relays.WaitingItem{IsHeld: item.isHeld, AddSignal: func(ctx context.Context, name string, value []byte) error {
		return t.addSignal(ctx, job, key, name, value)
	}}, nil
}

// A writeOfRow stands for the unknown transaction that has written a row.
type writeOfRow struct {
	Tx
	token string
}

func (t servedTable) addSignal(ctx context.Context, job, key, name string, value []byte) error {
	value = slices.Clone(value) // the statement may outlast the call
	_, err := promptly(ctx, voidPatience, func(ctx context.Context) (none struct{}, _ error) {
		return none, t.inSession(ctx, false, func(s session) error { return t.box.writeSignal(ctx, s, job, key, name, value) })
	})
	if err != nil {
		return errs.Uncertain(fmt.Errorf("chronos: the item still waits in the outbox, which has not taken the signal; "+
			"repeat the call, or inside a transaction use Signal of the outbox's job: %w", err))
	}
	return nil
}

// EraseSignals implements relays.Table.
func (t *table) EraseSignals(ctx context.Context, lines []line) error {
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
