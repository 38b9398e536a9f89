package main

import (
	"context"
	"fmt"

	"github.com/chronos-go/chronos"
)

func digestSchedule(at, zone string) chronos.Schedule {
	return chronos.Cron("CRON_TZ=" + zone + " " + at)
}

// bookDigest gives a customer a schedule in their zone. If they have that one already, it writes nothing.
func (p *shop) bookDigest(ctx context.Context, _ chronos.Execution, ref customerRef) error {
	c, err := p.customer(ctx, ref.Customer)
	if err != nil {
		return unlessGone(err)
	}
	_, err = p.digest.Schedule(ctx, ref.group(), digestSchedule(p.digestAt, c.zone), ref)
	return err
}

func (p *shop) sendDigest(ctx context.Context, x chronos.Execution, ref customerRef) error {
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
