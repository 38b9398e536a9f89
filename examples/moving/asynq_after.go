package moving

import (
	"context"
	"time"

	"github.com/chronos-go/chronos"
)

// asynqAfter shows a nightly report after its move from asynq to Chronos. Every node calls it,
// whereas asynq's scheduler must run in only one process.
func asynqAfter(s *chronos.Scheduler) {
	chronos.Define(s, chronos.Job{
		ID: "report", Schedule: chronos.Cron("CRON_TZ=Europe/Berlin 30 2 * * *"),
		Payload: []byte(`{"format":"pdf"}`), Timeout: time.Hour, Retry: chronos.Retry{MaxAttempts: 3},
		Concurrency: chronos.Concurrency{Key: "reports", Limit: 2}, Retention: chronos.Retention{Age: 7 * 24 * time.Hour},
	}, func(ctx context.Context, _ chronos.Execution, args reportArgs) error {
		return reportAs(ctx, args) // an invalid payload fails without a retry, and does not get here
	})
}
