package browsertest

import (
	"testing"
	"time"

	"github.com/chronos-go/chronos"
)

func TestDismissalOffersToResume(t *testing.T) {
	b := newBrowser(t)
	s, mend := newBank(t, chronos.Job{PauseGroupOnFailure: true, Parallel: 4})
	var ofAda chronos.Execution
	for _, group := range []string{"cy", "dan", "eve", "ada"} {
		ofAda = s.trigger("book", chronos.TriggerRequest{Group: group}, chronos.TriggerRequest{Group: group})[0]
	}
	s.reaches(4, chronos.Query{Stage: chronos.StageFailed})
	mend()
	b.open(s.base, "groups/ada")
	b.button("Dismiss " + ofAda.ID)
	b.confirm()
	b.has("#toasts .lasting", "The group ada of book is still paused")
	b.inspect("dismissed", 800)
	b.click("#resume-dismissed")
	b.confirm()
	b.has("#toasts", "Ended the pause of 1 group")
	s.reaches(1, chronos.Query{Stage: chronos.StageSucceeded})

	b.open(s.base, "executions?stage=failed&dismissed=false")
	b.click("#dismiss-all")
	b.confirm()
	b.has("#toasts .lasting", "3 groups are still paused")
	b.click("#resume-dismissed")
	b.has("dialog", "Resume 3 groups without the failed work?")
	s.must(s.PauseGroup(chronos.WithActor(t.Context(), "bob"), "book", "eve", "disputed"))
	s.must(s.Pause(t.Context(), "book", ""))
	b.confirm()
	b.has("#toasts .warn", "Ended the pause of 2 groups. For 1, somebody")
	b.has("#toasts .warn", "because book itself is paused; likewise 1 more")
	s.must(s.Resume(t.Context(), "book"))
	s.reaches(3, chronos.Query{Stage: chronos.StageSucceeded})
	s.reaches(1, chronos.Query{Group: "eve", Stage: chronos.StageWaiting})
	b.quiet()
}

// Bob acts while Ann's question is open.
func TestTwoOperatorsOnAGroup(t *testing.T) {
	b := newBrowser(t)
	s, _ := newBank(t, chronos.Job{})
	bob := chronos.WithActor(t.Context(), "bob")
	schedule := func(text string) {
		_, err := s.Schedule(bob, "book", "ada", chronos.Cron(text), nil)
		s.must(err)
	}
	schedule("0 0 1 1 *")
	b.open(s.base, "groups/ada")

	b.button("Pause group ada")
	s.must(s.PauseGroup(bob, "book", "ada", "first"))
	b.confirm()
	b.has("#toasts .warn", "bob has already paused the group")

	b.button("Resume group ada")
	b.has("dialog", "Resume this group?")
	s.must(s.ResumeGroup(bob, "book", "ada"))
	s.must(s.PauseGroup(bob, "book", "ada", "second"))
	b.click(confirmButton)
	b.has("dialog .wrong", "bob has paused the group anew: second")
	s.must(s.ResumeGroup(bob, "book", "ada"))
	b.confirm()
	b.has("#toasts .warn:last-child", "already resumed")

	b.button("Edit schedule of ada")
	b.has("#reschedule", "keeps its payload")
	schedule("0 0 2 1 *")
	b.click("#reschedule button[type=submit]")
	b.has("#reschedule", "Somebody has changed the schedule meanwhile")
	b.click("#reschedule .buttons button:first-child")
	b.has(".group-schedule", "on the 2nd")

	b.button("Remove schedule ada")
	schedule("0 0 3 1 *")
	b.click(confirmButton)
	b.has("dialog .wrong", "Somebody has changed the schedule meanwhile")
	if g, err := s.ScheduleOf(bob, "book", "ada"); err != nil || g.NextDue.In(time.UTC).Day() != 3 {
		t.Errorf("the schedule is %+v: %v", g, err)
	}
	b.quiet()
}
