package browsertest

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// One job has five failures, and each way to count them gives another number.
func TestCountsOfFailuresHaveTheirOwnWords(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		bounceInSixJobs(s)
		for range 2 {
			s.MustTrigger("mail", chronos.TriggerRequest{Group: "bob", Note: "bounces"})
		}
		s.Pass(time.Minute)
		_, err := s.DismissAll(s.Ctx, chronos.Query{Group: "bob"})
		s.Must(err)
		s.MustTrigger("mail", chronos.TriggerRequest{})
		s.Pass(20 * time.Minute)
	})
	b.open(st.base, "")
	const ofFinding, unrepaired, inPeriod = `3 executions of group "ann" of job mail`, "2 unrepaired failures in 24 h", "4 failed in 1 h"
	for _, page := range [][3]string{
		{"", "#attention", ofFinding}, {"jobs/mail", "#attention", ofFinding}, {"kinds/mail", "#attention", ofFinding},
		{"jobs", "tr:has([data-key='job mail'])", unrepaired}, {"jobs/mail", ".head", unrepaired}, {"kinds/mail", "#jobs", unrepaired},
		{"kinds/mail", "[data-figure=fault]", "4\nfailed in 1 h"}, {"executions?kind=mail&ended=1h", "#true-counts", inPeriod},
		{"", "#kinds thead", "Failed attempts"},
		{"executions?job=mail&stage=failed", ".listhead", "5 failed executions"}, {"executions?job=mail&stage=failed", ".listhead", "Somebody has dismissed 2 of them"},
	} {
		b.visit(page[0])
		b.has(page[1], page[2])
	}
	b.quiet()
}

func TestJobShowsFailuresThatALaterRunHasMadeUpFor(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		s.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if x.Due.Hour() == 1 {
				return troubles.ErrRefused
			}
			return nil
		})
		s.MustPut(chronos.Job{ID: "poll", Handler: "h", Schedule: chronos.Cron("0 * * * *")})
		s.Pass(150 * time.Minute)
	})
	b.open(st.base, "jobs/poll")
	b.has("#unrepaired", "1 unrepaired failure in 24 h")
	b.hasNoRed("jobs/poll")
	b.quiet()
}
