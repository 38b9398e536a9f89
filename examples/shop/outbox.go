package main

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

const (
	backupDays = 7                                 // how far a restore can go back
	memory     = (backupDays + 2) * 24 * time.Hour // how long the outbox keeps an item, and Chronos its key
)

// enqueue writes an item into the outbox, so that it exists if and only if the transaction commits. A request thus
// succeeds while no worker is up.
func enqueue[T any](ctx context.Context, tx *sql.Tx, job, group string, payload T) error {
	return enqueueWithKey(ctx, tx, job, group, rand.Text(), payload)
}

// enqueueWithKey is enqueue for an item that other code finds by its key.
func enqueueWithKey[T any](ctx context.Context, tx *sql.Tx, job, group, key string, payload T) error {
	text, err := json.Marshal(payload)
	if err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, `INSERT INTO outbox (job, item_group, item_key, payload) VALUES ($1, $2, $3, $4)`, job, group, key, string(text))
	return err
}

// relay passes the items of the outbox to Chronos, in order within each job. Each item has a key, so it creates
// one execution however often relay passes it.
func (p *shop) relay(ctx context.Context, _ chronos.Execution, _ struct{}) error {
	// A restore loses the items that were passed after its backup. Mark them as waiting first, so that no new
	// order overtakes them. The extra minute allows for clocks that differ.
	if r := p.scheduler.Status().Restored; r != nil && !r.Complete {
		err := p.inPages(ctx, `
			UPDATE outbox SET passed_at = 0
			WHERE id IN (SELECT id FROM outbox WHERE passed_at >= $1 AND passed_at < $2 LIMIT $3)`, r.RepeatFrom.Add(-time.Minute), r.At)
		if err != nil {
			return err
		}
	}
	jobs, err := column[string](ctx, p.db, `SELECT DISTINCT job FROM outbox WHERE passed_at = 0`)
	if err != nil {
		return err
	}
	// Go on after an error, so that a job that the workers have not defined yet does not block the other jobs.
	var failures []error
	for _, job := range jobs {
		if err := p.relayJob(ctx, job); err != nil {
			failures = append(failures, fmt.Errorf("items of %s stay in the outbox: %w", job, err))
		}
	}
	return errors.Join(failures...)
}

func (p *shop) relayJob(ctx context.Context, job string) error {
	for {
		ids, requests, err := p.waitingItems(ctx, job)
		if err != nil || len(ids) == 0 {
			return err
		}
		if _, err := p.scheduler.TriggerAll(ctx, job, requests); err != nil {
			return err
		}
		now := time.Now().UnixMilli()
		err = inTransaction(ctx, p.db, func(tx *sql.Tx) error {
			// Update each ID, not their range: a slow transaction may have added an item within the range meanwhile.
			for _, id := range ids {
				if _, err := tx.ExecContext(ctx, `UPDATE outbox SET passed_at = $1 WHERE id = $2`, now, id); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil || len(ids) < pageSize {
			return err
		}
	}
}

// pageSize is how many rows become items with one write.
const pageSize = 400

// waitingItems returns the oldest items of a job that Chronos does not have.
func (p *shop) waitingItems(ctx context.Context, job string) (ids []int64, requests []chronos.TriggerRequest, err error) {
	rows, err := p.db.QueryContext(ctx, `SELECT id, item_group, item_key, payload FROM outbox WHERE passed_at = 0 AND job = $1 ORDER BY id LIMIT $2`, job, pageSize)
	if err != nil {
		return nil, nil, err
	}
	defer rows.Close()
	for rows.Next() {
		var id int64
		var r chronos.TriggerRequest
		if err := rows.Scan(&id, &r.Group, &r.Key, &r.Payload); err != nil {
			return nil, nil, err
		}
		ids, requests = append(ids, id), append(requests, r)
	}
	return ids, requests, rows.Err()
}

// pruneOutbox deletes the items that even the oldest backup has.
func (p *shop) pruneOutbox(ctx context.Context, _ chronos.Execution, _ struct{}) error {
	return p.inPages(ctx, `
		DELETE FROM outbox
		WHERE id IN (SELECT id FROM outbox WHERE passed_at >= $1 AND passed_at < $2 LIMIT $3)`, time.UnixMilli(1), time.Now().Add(-memory))
}

// inPages repeats an SQL statement until it affects fewer than pageSize rows. Its parameters are from, to and
// pageSize. A single statement for millions of rows would time out, and be rolled back each time.
func (p *shop) inPages(ctx context.Context, statement string, from, to time.Time) error {
	for {
		result, err := p.db.ExecContext(ctx, statement, from.UnixMilli(), to.UnixMilli(), pageSize)
		if err != nil {
			return err
		}
		if n, err := result.RowsAffected(); err != nil || n < pageSize {
			return err
		}
	}
}
