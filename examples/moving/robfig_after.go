package moving

import (
	"context"
	"errors"
	"time"

	"github.com/chronos-go/chronos"
)

// robfigAfter shows a report and a polling job after their move from robfig/cron to Chronos.
func robfigAfter(ctx context.Context, s *chronos.Scheduler) error {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		return err
	}
	run := func(work func(context.Context) error) chronos.Handler {
		return func(ctx context.Context, _ chronos.Execution) error { return work(ctx) }
	}
	if err := errors.Join(s.Handle("report", run(report)), s.Handle("poll", run(poll))); err != nil {
		return err
	}
	// Call this again after a reload, with the new list. Unchanged jobs keep their missed runs.
	_, err = s.Declare(ctx, "reports", []chronos.Job{
		{ID: "report", Handler: "report", Schedule: chronos.Cron("30 2 * * *").In(berlin), Retry: chronos.Retry{MaxAttempts: 3}},
		{ID: "poll", Handler: "poll", Schedule: chronos.Every(90 * time.Second)},
	})
	return err // the caller then calls s.Run, with a context that ends on os.Interrupt or SIGTERM
}
