package browsertest

import (
	"context"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// failCodes gives the job "code" three failed items that have expired, and two that have half an hour left. All are of the
// group "ann", and succeed in their second attempt.
func failCodes(s *troubles.Service) {
	s.MustHandle(func(_ context.Context, x chronos.Execution) error {
		if x.Attempt == 1 {
			return troubles.ErrRefused
		}
		return nil
	})
	s.MustPut(chronos.Job{ID: "code", Handler: "h", Expires: time.Hour})
	for _, n := range []int{3, 2} {
		for range n {
			s.MustTrigger("code", chronos.TriggerRequest{Group: "ann"})
		}
		s.Pass(time.Duration(n) * 15 * time.Minute)
	}
}

func TestRedriveLeavesOutExpiredWork(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	play := st.start(t)
	play(failCodes)
	b.open(st.base, "executions?stage=failed")
	b.click("#all")
	b.has("dialog", "3 of them have expired")
	b.has("#dialog-confirm", "Run 2 executions again")
	b.click("#dialog-expired")
	b.has("#dialog-confirm", "Run 5 executions again")
	b.click("#dialog-expired")
	b.inspect("redrive-expired", 760)
	b.confirm()
	b.has("#bulk", "2 of 2")
	b.has("#found", "3 failed executions")

	b.click("#runs [aria-label^=Dismiss]")
	b.confirm()
	b.has(".listhead", "Somebody has dismissed 1 of them")
	b.click("#all")
	b.has("dialog", "All 3 have expired")
	b.wait("document.querySelector('#dialog-confirm').disabled")
	b.click("#dialog-expired")
	b.has("#dialog-confirm", "Run 2 executions again")
	b.confirm()
	b.has("#found", "1 failed execution")

	b.click("#runs [aria-label^='Run again']") // a list does not say what has expired
	b.has("dialog", "It has expired")
	b.quiet()
}

func TestRedriveWithExpiredWorkRunsWhatItHasCounted(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(failCodes)
	b.open(st.base, "executions?stage=failed")
	b.click("#all")
	b.click("#dialog-expired")
	b.confirm()
	b.has("#bulk", "5 of 5")
	b.quiet()
}

func TestRedriveLeavesOutCanceledWork(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		s.MustPut(chronos.Job{ID: "remind", Handler: "h"})
		s.Must(s.Cancel(s.Ctx, s.MustTrigger("remind", chronos.TriggerRequest{At: time.Now().Add(time.Hour)}).ID))
	})
	b.open(st.base, "executions?stage=other")
	b.click("#all")
	b.has("#bulk", "Canceled executions run only if the filter names their status")
	b.open(st.base, "executions?stage=other&status=canceled")
	b.click("#all")
	b.confirm()
	b.has("#bulk", "1 of 1")
	b.quiet()
}

func TestWorkThatExpiresDuringTheQuestionStays(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	play := st.start(t)
	play(func(s *troubles.Service) {
		s.MustHandle(func(context.Context, chronos.Execution) error { return troubles.ErrRefused })
		s.MustPut(chronos.Job{ID: "code", Handler: "h", Expires: time.Hour})
		s.MustTrigger("code", chronos.TriggerRequest{})
		s.Pass(time.Minute)
	})
	b.open(st.base, "executions?stage=failed")
	b.click("#runs [aria-label^='Run again']")
	b.has("dialog", "Run this execution again?")
	b.lacks("dialog", "expired")
	b.click("dialog [type=button]")
	b.dialogClosed()
	b.click("#all")
	b.has("#dialog-confirm", "Run 1 execution again")
	b.lacks("dialog", "expired")
	play(func(s *troubles.Service) { s.Pass(time.Hour) })
	b.confirm()
	b.has("#bulk", "Started again: 0 of 1")
	b.quiet()
}

func TestLinksOfFindingsKeepTheExpiry(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	play := st.start(t)
	play(failCodes)
	b.open(st.base, "")
	b.has("#attention li > a", "Repair or dismiss")
	b.click("#attention li > a")
	b.has("#found", "2 failed executions")
	b.has(".listhead", "that have not expired")
	b.inspect("not-expired", 760)
	b.set("#expired", "")
	b.has("#found", "5 failed executions")

	play(func(s *troubles.Service) { s.Pass(time.Hour) })
	b.visit("jobs/code")
	b.wait("document.querySelector('#attention li > a').innerText === 'Dismiss'")
	b.click("#attention li > a")
	b.has(".listhead", "that have expired")
	b.lacks("button.primary, #causes button", "Run")
	b.click("#dismiss-all.primary")
	b.has("dialog", "Dismiss 5 failed executions?")
	b.confirm()
	b.has("#bulk", "5 of 5")
	b.quiet()
}

func TestDismissItemsThatExpiredUnstarted(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		s.MustPut(chronos.Job{ID: "code", Handler: "absent", Parallel: 1, Expires: time.Minute})
		for range 20 {
			s.MustTrigger("code", chronos.TriggerRequest{})
		}
		s.Pass(2 * time.Minute)
	})
	b.open(st.base, "")
	b.has("#attention [data-code=dropped] > a", "Dismiss")
	b.click("#attention [data-code=dropped] > a")
	b.click("#dismiss-all.primary")
	b.has("dialog", "Dismiss 20 ")
	b.confirm()
	b.has("#bulk", "20 of 20")
	b.quiet()
}

func TestGroupRunsNoExpiredWork(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(failCodes)
	b.open(st.base, "executions?job=code&group=ann")
	b.has(".group-owed", "Not done yet: 5 failed executions")
	b.button("Run failed and missed work of ann")
	b.has("dialog", "Not done yet, and not expired: 2 failed executions")
	b.has("dialog", "3 more have expired")
	b.confirm()
	b.has("#toasts", "Started 2 executions")
	b.has(".group-owed", "Not done yet: 3 failed executions")
	b.button("Run failed and missed work of ann")
	b.has("#toasts", "All of it has expired")
	b.quiet()
}

func TestResumeOfAGroupAdvisesNoExpiredWork(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	play := st.start(t)
	play(func(s *troubles.Service) {
		s.MustHandle(func(context.Context, chronos.Execution) error { return troubles.ErrRefused })
		s.MustPut(chronos.Job{ID: "code", Handler: "h", Expires: time.Hour, PauseGroupOnFailure: true})
		s.MustTrigger("code", chronos.TriggerRequest{Group: "ann"})
	})
	b.open(st.base, "")
	for _, advice := range []string{"run it again instead", "It has expired"} {
		play(func(s *troubles.Service) { s.Pass(40 * time.Minute) })
		b.visit("jobs/code")
		b.button("Resume group ann")
		b.has("dialog", advice)
		b.click("dialog [type=button]")
		b.dialogClosed()
	}
	b.quiet()
}

func TestSkippedDueTimesExpire(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		s.MustHandle(rig.Succeed)
		s.MustPut(chronos.Job{ID: "poll", Handler: "h", Schedule: chronos.Cron("0 * * * *"), Expires: time.Minute})
		s.Pass(time.Second)
		s.Must(s.Pause(s.Ctx, "poll", ""))
		s.Pass(150 * time.Minute)
	})
	b.open(st.base, "jobs/poll")
	b.button("Resume poll")
	b.confirm()
	b.has(".after-pause", "skipped 2 runs. All 2 have expired.")
	b.lacks(".after-pause a", "Run")
	b.click(".after-pause a")
	b.click("#all")
	b.has("dialog", "All 2 have expired")
	b.lacks("dialog", "failed steps")
	b.click("#dialog-expired")
	b.has("#dialog-confirm", "Run 2 due times now")
	b.confirm()
	b.has("#bulk", "2 of 2 due times")
	b.quiet()
}

func TestLinkToAnExpiredRunAdvisesNoRepair(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) {
		s.MustHandle(func(context.Context, chronos.Execution) error { return troubles.ErrRefused })
		s.MustPut(chronos.Job{ID: "poll", Handler: "h", Schedule: chronos.Cron("0 1 * * *"), Expires: time.Minute})
		s.Pass(2 * time.Hour)
	})
	b.open(st.base, "")
	b.has("#attention [data-code=failing]", "The last run")
	b.lacks("#attention li > a", "Repair")
	b.quiet()
}
