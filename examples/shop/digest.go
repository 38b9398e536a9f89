package main

import (
	"context"
	"database/sql"
	"fmt"
	"net/http"

	"github.com/chronos-go/chronos"
)

func digestSchedule(at, zone string) chronos.Schedule {
	return chronos.Cron("CRON_TZ=" + zone + " " + at)
}

func (p *shop) deleteDigest(w http.ResponseWriter, r *http.Request) error {
	id, err := pathID(r)
	if err != nil {
		return err
	}
	ctx, ref := r.Context(), customerRef{id}
	if _, err := p.customer(ctx, id); err != nil {
		return err
	}
	err = inTransaction(ctx, p.db, func(tx *sql.Tx) error {
		if _, err := tx.ExecContext(ctx, `INSERT INTO unsubscribed (customer) VALUES ($1) ON CONFLICT DO NOTHING`, id); err != nil {
			return err
		}
		return enqueue(ctx, tx, jobBookDigest, ref.group(), ref)
	})
	if err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// bookDigest gives a customer a schedule in their zone, or ends the digests of one who has unsubscribed. If that is
// done already, it writes nothing.
func (p *shop) bookDigest(ctx context.Context, _ chronos.Execution, ref customerRef) error {
	c, err := p.customer(ctx, ref.Customer)
	if err != nil {
		return unlessGone(err)
	}
	if c.unsubscribed {
		return p.digest.EndGroup(ctx, ref.group()) // also ends the retries, so that no failure asks for a repair
	}
	_, err = p.digest.Schedule(ctx, ref.group(), digestSchedule(p.digestAt, c.zone), ref)
	return err
}

func (p *shop) sendDigest(ctx context.Context, x chronos.Execution, ref customerRef) error {
	c, err := p.customer(ctx, ref.Customer)
	if err != nil {
		return unlessGone(err)
	}
	if c.unsubscribed { // bookDigest has not run yet, or the signup has overtaken it
		return p.digest.EndGroup(ctx, ref.group())
	}
	var open int
	if err := p.db.QueryRowContext(ctx, `SELECT count(*) FROM orders WHERE customer = $1 AND status <> 'shipped'`, ref.Customer).Scan(&open); err != nil {
		return err
	}
	key := fmt.Sprint("digest/", ref.Customer, "/", x.Due.Unix())
	return p.mail.send(ctx, key, message{To: c.email, Subject: "Your digest", Text: fmt.Sprintf("%d of your orders are open.", open)})
}
