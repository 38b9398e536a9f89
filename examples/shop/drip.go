package main

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"
	"time"

	"github.com/chronos-go/chronos"
)

// dripMails go to a new customer who has not acted yet.
var dripMails = []struct {
	name          string
	days          int // after the previous mail, or the signup
	subject, text string
}{
	{"tips", 1, "Three tips", "Search by any word of a description."},
	{"favorites", 2, "What others buy", "Kettles are popular this week."},
	{"offer", 4, "Ten percent off", "For your first order."},
}

// drip sends dripMails to a customer, in one execution that lasts a week. It holds no goroutine while it
// sleeps, and goes on after a deployment.
func (p *shop) drip(ctx context.Context, _ chronos.Execution, ref customerRef) error {
	for _, m := range dripMails {
		if err := chronos.Sleep(ctx, "before "+m.name, time.Duration(m.days)*p.day); err != nil {
			return err
		}
		sent, err := chronos.Step(ctx, m.name, func(ctx context.Context) (bool, error) {
			// Ask the database, because the customer may have acted although stopDrip has not run yet.
			c, err := p.customer(ctx, ref.Customer)
			if err != nil || c.acted {
				return false, unlessGone(err)
			}
			return true, p.mail.send(ctx, fmt.Sprint("drip/", ref.Customer, "/", m.name), message{To: c.email, Subject: m.subject, Text: m.text})
		})
		if err != nil || !sent {
			return err
		}
	}
	return nil
}

func (p *shop) postActivate(w http.ResponseWriter, r *http.Request) error {
	id, err := pathID(r)
	if err != nil {
		return err
	}
	ctx := r.Context()
	err = inTransaction(ctx, p.db, func(tx *sql.Tx) error { return noteAction(ctx, tx, customerRef{id}) })
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// noteAction records that a customer has acted, and stops the drip the first time. It locks the customer's row.
func noteAction(ctx context.Context, tx *sql.Tx, ref customerRef) error {
	now := time.Now().UnixMilli()
	var first bool
	err := tx.QueryRowContext(ctx, `UPDATE customers SET acted_at = coalesce(acted_at, $1) WHERE id = $2 RETURNING acted_at = $1`, now, ref.Customer).Scan(&first)
	if err != nil || !first {
		return err
	}
	return enqueue(ctx, tx, jobStopDrip, ref.group(), ref)
}

// stopDrip cancels the customer's drip, even while it sleeps.
func (p *shop) stopDrip(ctx context.Context, _ chronos.Execution, ref customerRef) error {
	_, err := p.scheduler.CancelGroup(ctx, jobDrip, ref.group())
	return err
}
