package moving

import (
	"context"
	"time"

	"github.com/chronos-go/chronos"
)

// gocronAfter shows a report and a polling job after their move from gocron to Chronos.
// Options.Cluster takes the place of gocron's distributed locker.
func gocronAfter(s *chronos.Scheduler) {
	chronos.Define(s, chronos.Job{
		ID: "report", Schedule: chronos.Cron("CRON_TZ=Europe/Berlin 30 9 * * MON,FRI"),
		Payload: []byte(`{"format":"pdf"}`), Labels: map[string]string{"area": "billing"}, Overlap: chronos.OverlapAllowAll,
	}, func(ctx context.Context, _ chronos.Execution, args reportArgs) error { return reportAs(ctx, args) })

	chronos.Define(s, chronos.Job{ID: "poll", Schedule: chronos.Every(90 * time.Second), MaxRuns: 1000},
		func(ctx context.Context, _ chronos.Execution, _ struct{}) error { return poll(ctx) })
}
