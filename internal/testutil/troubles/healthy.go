package troubles

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// Healthy has the healthy services.
var Healthy = []HealthyService{
	{
		Name: "ten nightly jobs",
		SetUp: func(s *Service) {
			for i := range 10 {
				s.define(chronos.Job{ID: fmt.Sprint("nightly-", i), Schedule: nightly, Timeout: time.Hour}, rig.Busy(time.Duration(i)*3*time.Minute))
			}
		},
	},
	{
		Name: "a job that is long by nature",
		SetUp: func(s *Service) {
			s.define(chronos.Job{ID: "backup", Schedule: nightly, Timeout: 6 * time.Hour}, func(ctx context.Context, x chronos.Execution) error {
				return rig.Busy(time.Duration(2+x.Due.Day()%3)*time.Hour)(ctx, x)
			})
		},
	},
	{
		Name: "a busy queue with retries that succeed",
		SetUp: func(s *Service) {
			s.define(chronos.Job{ID: "mail", Parallel: 4, Retry: patient}, func(ctx context.Context, x chronos.Execution) error {
				if x.Attempt <= 2 && bytes.HasSuffix(x.Payload, []byte("7")) {
					return ErrRefused
				}
				return rig.Busy(2*time.Second)(ctx, x)
			})
		},
		Day: func(s *Service) {
			for range 5 {
				s.enqueue("mail", 40, plain)
				time.Sleep(3 * time.Minute)
			}
		},
	},
	{
		Name:  "reminders for tomorrow",
		SetUp: func(s *Service) { s.define(chronos.Job{ID: "remind", Parallel: 4}, rig.Busy(time.Second)) },
		Day:   func(s *Service) { s.enqueue("remind", 50, chronos.TriggerRequest{At: time.Now().Add(33 * time.Hour)}) },
	},
	{
		Name:  "workflows that sleep for days",
		SetUp: func(s *Service) { s.define(chronos.Job{ID: "onboard", Parallel: 2}, sleepForDays) },
		Day: func(s *Service) {
			s.enqueue("onboard", 10, plain)
			s.enqueue("onboard", 1, chronos.TriggerRequest{Group: time.Now().Weekday().String()})
		},
	},
	{
		Name: "imports with rates",
		SetUp: func(s *Service) {
			s.define(chronos.Job{ID: "import", Parallel: 4, Concurrency: chronos.Concurrency{Key: "api", Rate: 2}}, rig.Busy(20*time.Second))
			s.define(chronos.Job{ID: "export", Concurrency: chronos.Concurrency{RatePerGroup: 1}}, rig.Busy(20*time.Second))
		},
		Day: func(s *Service) {
			s.enqueue("import", 60, plain)
			s.enqueue("export", 30, ofAcme)
		},
	},
	{
		Name: "a pause with an end",
		SetUp: func(s *Service) {
			s.define(chronos.Job{ID: "mail", Schedule: hourly, Parallel: 4}, rig.Busy(time.Second))
		},
		Day: func(s *Service) {
			if !s.MustGet("mail").State.Paused {
				s.Must(s.PauseWith(s.Ctx, "mail", chronos.PauseOptions{Until: time.Now().Add(60 * time.Hour)}))
			}
			s.enqueue("mail", 20, plain)
		},
	},
	{
		Name: "a deployment each day",
		SetUp: func(s *Service) {
			s.define(chronos.Job{ID: "sync", Schedule: chronos.Cron("*/5 1 0 * * *")}, rig.Succeed)
			s.define(chronos.Job{ID: "report", Schedule: hourly}, rig.Busy(3*time.Minute))
		},
		Day: func(s *Service) {
			time.Sleep(time.Minute)
			s.StopRun()
			time.Sleep(15 * time.Second)
			s.Start()
		},
	},
}
