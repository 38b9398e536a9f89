//go:build campaign

package campaign

import (
	"context"
	"database/sql"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/outbox"
)

// slowFor is longer than two polls of a relay.
const slowFor = 250 * time.Millisecond

// writers are the program that enqueues. They have no scheduler.
type writers struct {
	ctx     context.Context
	db      *database
	clock   atomic.Int64 // orders the steps of all transactions
	left    atomic.Int64 // transactions that have not ended
	running sync.WaitGroup
}

func newWriters(t *testing.T, db *database) *writers {
	w := &writers{ctx: t.Context(), db: db}
	t.Cleanup(w.running.Wait)
	return w
}

// start lets each writer make its transactions. The channel tells of each that has ended.
func (w *writers) start(plan []*transaction) <-chan struct{} {
	ended := make(chan struct{}, len(plan))
	w.left.Add(int64(len(plan)))
	for writer := range writerCount {
		w.running.Go(func() {
			for _, tx := range plan {
				if tx.writer != writer {
					continue
				}
				time.Sleep(tx.pause)
				tx.err = w.transact(tx)
				w.left.Add(-1)
				ended <- struct{}{}
			}
		})
	}
	return ended
}

func (w *writers) areIdle() bool { return w.left.Load() == 0 }

func (w *writers) transact(plan *transaction) error {
	tx, err := w.begin(plan)
	if err != nil {
		return err
	}
	defer tx.Rollback()
	if _, err := tx.ExecContext(w.ctx, fmt.Sprintf("INSERT INTO committed (id) VALUES (%d)", plan.id)); err != nil {
		return err
	}
	for _, r := range plan.rows {
		if err := w.write(tx, r); err != nil {
			return err
		}
	}
	plan.wrote = w.clock.Add(1)
	if plan.isSlow {
		time.Sleep(slowFor)
	}
	if plan.rollsBack {
		return tx.Rollback()
	}
	plan.committing = w.clock.Add(1)
	if err := tx.Commit(); err != nil {
		return err
	}
	plan.committed = w.clock.Add(1)
	return nil
}

func (w *writers) write(tx *sql.Tx, r row) error {
	job := outbox.For[string](w.db.box, r.job)
	if r.cancels {
		return job.Cancel(w.ctx, tx, r.group)
	}
	req := chronos.TriggerRequest{Group: r.group, Key: r.key, Note: r.name}
	if r.isDelayed {
		req.At = time.Now().AddDate(0, 1, 0)
	}
	return job.Trigger(w.ctx, tx, r.name, req)
}

// begin waits for a server that is down, so that an outage does not use up the transactions.
func (w *writers) begin(plan *transaction) (*sql.Tx, error) {
	for ; ; time.Sleep(20 * time.Millisecond) {
		plan.began = w.clock.Add(1)
		tx, err := w.db.BeginTx(w.ctx, nil)
		if err == nil || w.db.server == nil || w.ctx.Err() != nil {
			return tx, err
		}
	}
}
