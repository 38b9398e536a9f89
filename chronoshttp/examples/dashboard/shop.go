package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/chronos-go/chronos"
)

const (
	customers = 500
	poisoned  = "booking-88213"
)

// openShop gives the first page something to show: a digest for each customer, of which some fail; a booking that
// blocks its hotel; and a tenant whose exports take a quarter of an hour.
func openShop(ctx context.Context, s *chronos.Scheduler) error {
	err := errors.Join(
		s.Handle("digest", func(ctx context.Context, _ chronos.Execution) error {
			if rand.IntN(25) == 0 {
				return errors.New("dial tcp 10.0.4.7:25: connection refused")
			}
			return pretend(ctx, 200*time.Millisecond)
		}),
		s.Handle("booking", func(ctx context.Context, x chronos.Execution) error {
			if x.Key == poisoned {
				return errors.New(`cannot parse the arrival "31.02."`)
			}
			return pretend(ctx, 100*time.Millisecond)
		}),
		s.Handle("export", func(ctx context.Context, _ chronos.Execution) error { return pretend(ctx, time.Second) }),
	)
	if err != nil {
		return err
	}
	jobs := []chronos.Job{
		{ID: "booking", Description: "One group for each hotel", Handler: "booking", Retry: chronos.Retry{MaxAttempts: 100}},
		{ID: "export", Description: "One group for each tenant", Handler: "export"},
	}
	for i := range customers {
		jobs = append(jobs, chronos.Job{ID: fmt.Sprint("digest/customer-", 4500+i), Handler: "digest", Schedule: chronos.Cron("H/5 * * * *")})
	}
	if _, err := s.PutAll(ctx, jobs); err != nil {
		return err
	}
	bookings := items("hotel/17", 401)
	bookings[0].Key = poisoned
	if _, err := s.TriggerAll(ctx, "booking", append(bookings, items("hotel/4", 200)...)); err != nil {
		return err
	}
	_, err = s.TriggerAll(ctx, "export", append(items("tenant/acme", 900), items("tenant/globex", 60)...))
	return err
}

// items returns triggers of a group. Their keys keep a restart from adding them again.
func items(group string, n int) []chronos.TriggerRequest {
	all := make([]chronos.TriggerRequest, n)
	for i := range all {
		all[i] = chronos.TriggerRequest{Group: group, Key: fmt.Sprint(group, "-", i)}
	}
	return all
}

// pretend stands in for work that takes about d.
func pretend(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d/2 + rand.N(d)):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
