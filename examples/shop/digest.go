package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
)

// digestJob returns the ID of the job that sends the customer's digest.
func (c customerRef) digestJob() string { return fmt.Sprint("digest/", c.Customer) }

func digestSchedule(at, zone string) chronos.Schedule {
	return chronos.Cron("CRON_TZ=" + zone + " " + at)
}

// bookDigests stores a digest job for each customer, in one write. A job that is already up to date stays
// unchanged.
func (p *shop) bookDigests(ctx context.Context, customers []int64) error {
	var jobs []chronos.Job
	for _, id := range customers {
		c, err := p.customer(ctx, id)
		if errors.Is(err, sql.ErrNoRows) {
			continue
		} else if err != nil {
			return err
		}
		ref := customerRef{id}
		payload, _ := json.Marshal(ref) // encoding a number cannot fail
		jobs = append(jobs, chronos.Job{
			ID: ref.digestJob(), Handler: "digest", Payload: payload,
			Schedule: digestSchedule(p.digestAt, c.zone),
			Timeout:  time.Minute,
			// Nobody wants the morning's digest at night: it starts within six hours, and is tried for six more.
			StartDeadline: 6 * time.Hour,
			Retry:         chronos.Retry{MaxAttempts: 100, Max: 10 * time.Minute, MaxElapsed: 6 * time.Hour},
			// All customers of a zone are due at once, which would overload the mail server.
			Concurrency: chronos.Concurrency{Key: "digests", Limit: 32},
			Priority:    -10,
		})
	}
	_, err := p.scheduler.PutAll(ctx, jobs)
	return err
}

// rebookDigests stores the digest jobs of all customers again. That applies a changed definition to existing
// customers, and creates missing jobs.
func (p *shop) rebookDigests(ctx context.Context, _ chronos.Execution, _ struct{}) error {
	nextPage := func(after int64) ([]int64, error) {
		return column[int64](ctx, p.db, `SELECT id FROM customers WHERE id > $1 ORDER BY id LIMIT $2`, after, pageSize)
	}
	return walk(ctx, nextPage, func(customers []int64) error { return p.bookDigests(ctx, customers) })
}

func (p *shop) digest(ctx context.Context, x chronos.Execution, ref customerRef) error {
	c, err := p.customer(ctx, ref.Customer)
	if err != nil {
		return unlessGone(err)
	}
	var open int
	if err := p.db.QueryRowContext(ctx, `SELECT count(*) FROM orders WHERE customer = $1 AND status <> 'shipped'`, ref.Customer).Scan(&open); err != nil {
		return err
	}
	key := fmt.Sprint("digest/", ref.Customer, "/", x.Due.Unix())
	return p.mail.send(ctx, key, message{To: c.email, Subject: "Your digest", Text: fmt.Sprintf("%d of your orders are open.", open)})
}
