package moving

import (
	"context"
	"time"

	"github.com/chronos-go/chronos"
)

// riverAfter shows a nightly report after its move from the River job queue to Chronos. The report
// also runs once when the program first starts.
func riverAfter(ctx context.Context, s *chronos.Scheduler) error {
	err := s.Handle("report", chronos.JSON(func(ctx context.Context, _ chronos.Execution, args reportArgs) error {
		return reportAs(ctx, args)
	}))
	if err != nil {
		return err
	}
	_, err = s.Put(ctx, chronos.Job{
		ID: "report", Handler: "report", Schedule: chronos.Cron("CRON_TZ=Europe/Berlin 30 2 * * *"),
		Payload: []byte(`{"format":"pdf"}`), Timeout: time.Hour,
		Retry: chronos.Retry{MaxAttempts: 3, Initial: time.Second, Multiplier: 4},
	})
	if err != nil {
		return err
	}
	// River's option RunOnStart makes up for runs lost in a restart. Chronos stores its schedule, so
	// only the first run needs a trigger. While Chronos retains the key, repeating this call runs nothing.
	_, err = s.Trigger(ctx, "report", chronos.TriggerRequest{Key: "first"})
	return err
}
