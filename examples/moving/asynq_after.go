package moving

import (
	"context"
	"time"

	"github.com/chronos-go/chronos"
)

// asynqAfter shows a nightly report after its move from asynq to Chronos. Every node may call it,
// whereas asynq's scheduler must run in only one process.
func asynqAfter(ctx context.Context, s *chronos.Scheduler) error {
	err := s.Handle("report", chronos.JSON(func(ctx context.Context, _ chronos.Execution, args reportArgs) error {
		return reportAs(ctx, args) // chronos.JSON fails an invalid payload without a retry
	}))
	if err != nil {
		return err
	}
	_, err = s.Put(ctx, chronos.Job{
		ID: "report", Handler: "report", Schedule: chronos.Cron("CRON_TZ=Europe/Berlin 30 2 * * *"),
		Payload: []byte(`{"format":"pdf"}`), Timeout: time.Hour, Retry: chronos.Retry{MaxAttempts: 3},
		Concurrency: chronos.Concurrency{Key: "reports", Limit: 2}, Retention: chronos.Retention{Age: 7 * 24 * time.Hour},
	})
	return err
}
