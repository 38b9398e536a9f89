package moving

import (
	"context"
	"time"

	"github.com/chronos-go/chronos"
)

// riverAfter shows a nightly report after its move from the River job queue to Chronos.
func riverAfter(s *chronos.Scheduler) {
	chronos.Define(s, chronos.Job{
		ID: "report", Schedule: chronos.Cron("CRON_TZ=Europe/Berlin 30 2 * * *"),
		RunAtStart: true, // leave it out if it only made up for runs lost in a restart: Chronos loses none
		Payload:    []byte(`{"format":"pdf"}`), Timeout: time.Hour,
		Retry: chronos.Retry{MaxAttempts: 3, Initial: time.Second, Multiplier: 4},
	}, func(ctx context.Context, _ chronos.Execution, args reportArgs) error { return reportAs(ctx, args) })
}
