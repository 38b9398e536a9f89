package jobs

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func passWithoutAlarm(s *troubles.Service, times int, each time.Duration) {
	s.T.Helper()
	for range times {
		s.Pass(each)
		for _, f := range s.Verdict() {
			if !f.OnList {
				s.T.Fatalf("%s at %s: %s", f.Severity, time.Now().Format(time.TimeOnly), f.Text)
			}
		}
	}
}

func TestPauseKeepsRetriesFromBecomingAnAlarm(t *testing.T) {
	troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
		s.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if x.Attempt == 1 {
				return troubles.ErrRefused
			}
			return chronos.RetryAfter(time.Hour, troubles.ErrRefused)
		})
		s.MustPut(chronos.Job{ID: "mail", Handler: "h", Parallel: 4, Retry: chronos.Retry{MaxAttempts: 9, Initial: time.Second}})
		for range 12 {
			s.MustTrigger("mail", chronos.TriggerRequest{})
		}
		s.Pass(time.Minute)
		s.Must(s.Pause(chronos.WithActor(s.Ctx, "ann"), "mail", "the provider is down"))
		passWithoutAlarm(s, 8, 10*time.Minute)
	})
}

func TestBacklogOfAPauseIsNoAlarmAfterTheResume(t *testing.T) {
	for _, group := range []string{"", "acme"} {
		troubles.Play(t, chronos.Options{}, func(s *troubles.Service) {
			s.MustHandle(rig.Busy(5 * time.Second))
			s.MustPut(chronos.Job{ID: "ship", Handler: "h"})
			pause := func() error { return s.Pause(s.Ctx, "ship", "") }
			resume := func() error { return s.Resume(s.Ctx, "ship") }
			if group != "" {
				pause = func() error { return s.PauseGroup(chronos.WithActor(s.Ctx, "ann"), "ship", group, "") }
				resume = func() error { return s.ResumeGroup(s.Ctx, "ship", group) }
			}
			s.Must(pause())
			for range 40 {
				s.MustTrigger("ship", chronos.TriggerRequest{Group: "acme"})
				passWithoutAlarm(s, 1, 2*time.Minute)
			}
			s.Must(resume())
			passWithoutAlarm(s, 30, 7*time.Second)
		})
	}
}
