package browsertest

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

func TestRunWhatAPauseHasSkipped(t *testing.T) {
	b := newBrowser(t)
	rig.StoreOldFormat(t, 9) // whose pauses skip bills
	st := newStage(t)
	play := st.start(t)
	play(func(s *troubles.Service) {
		s.MustHandle(rig.Succeed)
		s.MustPut(chronos.Job{ID: "bill", Handler: "h", Schedule: chronos.Cron("* * * * *"), Misfire: chronos.MisfireAll})
	})
	b.open(st.base, "")
	pauseFor := func(minutes int) {
		play(func(s *troubles.Service) {
			s.Pass(time.Second)
			s.Must(s.Pause(s.Ctx, "bill", ""))
			s.Pass(time.Duration(minutes) * time.Minute)
		})
		b.visit("jobs/bill")
		b.button("Resume bill")
		b.confirm()
		b.has(".after-pause", fmt.Sprintf("skipped %d runs", minutes))
		if minutes == 2 {
			b.inspect("resumed", 700)
		}
		b.click(".after-pause a")
		b.has("#found", fmt.Sprintf("%d due times", minutes))
	}
	pauseFor(2)
	pauseFor(3)
	b.inspect("never-ran", 700)
	b.click("#all")
	b.has("dialog", "Run 3 due times now?")
	b.confirm()
	b.has("#bulk", "3 of 3 due times")

	b.visit("")
	b.click("#attention [data-code=dropped] > a")
	b.click("#dismiss-all")
	b.has("dialog", "Dismiss 2 due times?")
	b.confirm()
	b.has("#bulk", "2 of 2 due times")

	pauseFor(4)
	b.click("#runs a[href*='executions/bill']")
	b.click("#outcome [aria-label^='Run it now']")
	b.has("dialog", "Run 4 due times now?")
	b.confirm()
	b.visit("")
	b.has("h1", "All is well")
	b.quiet()
}

func TestJobOfCustomersAppearsOnce(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	play := st.start(t)
	play(func(s *troubles.Service) {
		s.MustHandle(func(_ context.Context, x chronos.Execution) error {
			if x.Group == "1" && x.Attempt == 1 {
				return troubles.ErrRefused
			}
			return nil
		})
		s.MustPut(chronos.Job{ID: "digest", Handler: "h"})
		for n := 1; n < 12; n++ {
			_, err := s.Schedule(s.Ctx, "digest", fmt.Sprint(n), chronos.Cron(fmt.Sprint(n, " 0 * * *")), nil)
			s.Must(err)
		}
		s.Pass(20 * time.Minute)
	})
	b.open(st.base, "")
	b.has("#scheduled .finding", "failing")
	b.has("[data-figure=fault]", "failed in 1 h")
	b.wait("document.querySelector('#kinds').hidden")
	b.inspect("overview-customers", 700)

	play(func(s *troubles.Service) { s.Must(s.Unschedule(s.Ctx, "digest", "1")) })
	b.visit(eval[string](b, "document.querySelector('.runs .failed').hash.slice(2)"))
	b.click("#outcome [aria-label^='Run again']")
	b.confirm()
	b.has("main", "Run again by")
}

func TestResumeNamesAHoliday(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		s.MustHandle(rig.Succeed)
		s.MustPut(chronos.Job{ID: "bill", Handler: "h", Misfire: chronos.MisfireAll})
		_, err := s.Schedule(s.Ctx, "bill", "ann", chronos.Cron("* * * * *"), nil)
		s.Must(err)
		s.Pass(time.Second)
		s.Must(s.PauseGroup(chronos.WithActor(s.Ctx, "support"), "bill", "ann", ""))
		s.Pass(2 * time.Minute)
	})
	b.open(st.base, "")
	b.visit("jobs/bill")
	b.click("[aria-label^='Resume']")
	b.confirm()
	b.has(".after-pause", "skipped 2 runs. Nothing needs to run")
	b.inspect("holiday", 700)
	b.click(".after-pause a")
	b.click("#outcome [aria-label^='Run it now']")
	b.has("dialog", "Run 2 due times now?")
}

func TestExpiredItemShowsItsLimits(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		s.MustPut(chronos.Job{ID: "code", Handler: "absent", Expires: time.Minute})
		s.MustTrigger("code", chronos.TriggerRequest{MaxAttempts: 3, Timeout: 45 * time.Second})
		s.Pass(2 * time.Minute)
	})
	b.open(st.base, "jobs/code")
	b.has("main", "Expires after")
	b.click("main a[href*='executions/code']")
	for _, text := range []string{"(expired)", "3 attempts", "45s"} {
		b.has("main", text)
	}
	b.click("#outcome [aria-label^='Run']")
	b.has("dialog", "It has expired")
	b.inspect("expired", 700)
}
