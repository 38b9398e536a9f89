package browsertest

import (
	"net/http"
	"testing"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/bridge"
)

func TestPauseInAllJobs(t *testing.T) {
	b := newBrowser(t)
	s, mend := newBank(t, chronos.Job{Parallel: 4})
	mend()
	s.put(chronos.Job{ID: "ship", Handler: "book"})
	s.put(chronos.Job{ID: "mail", Handler: "book"})
	s.must(s.PauseGroup(chronos.WithActor(t.Context(), "bob"), "mail", "ada", "bounces"))
	b.open(s.base, "groups/ada")
	b.click("#pause-all")
	b.set("#dialog-note", "fraud check")
	b.confirm()
	b.has("#paused-in-all", "by ann: fraud check")

	s.trigger("ship", chronos.TriggerRequest{Group: "ada"}, chronos.TriggerRequest{Group: "eve"})
	s.trigger("mail", chronos.TriggerRequest{Group: "ada"})
	s.reaches(1, chronos.Query{Stage: chronos.StageSucceeded})
	b.has("[data-job=ship]", "Paused in all jobs by ann")
	b.lacks("[data-job=ship]", "Resume group")
	b.inspect("group-paused-in-all", 900)

	b.has("#pause-all", "Resume in all jobs")
	b.click("#pause-all")
	b.has("dialog li", "mail: paused by bob: bounces")
	b.confirm()
	b.has("#toasts", "It stays paused in mail")
	s.reaches(1, chronos.Query{Job: "ship", Group: "ada", Stage: chronos.StageSucceeded})
	s.reaches(1, chronos.Query{Job: "mail", Stage: chronos.StageWaiting})
	b.quiet()
}

func TestPauseInAllJobsByTwoOperators(t *testing.T) {
	b := newBrowser(t)
	s := newLeaver(t, "mail")
	s.must(s.PauseGroup(t.Context(), "mail", "ann", ""))
	calls := bridge.CallsOf(s.Scheduler)
	b.open(s.base, "groups/ann")
	b.click("#pause-all")
	_, err := calls.PauseInAllJobs(chronos.WithActor(t.Context(), "bob"), "ann", "first")
	s.must(err)
	b.confirm()
	b.has("#toasts .warn", "already paused in all jobs by bob: first; also by ann")
	b.visit("groups")
	b.has("#paused-in-all-jobs", "bob: first")
	b.click("#paused-in-all-jobs a")

	b.button("Resume group ann")
	b.confirm()
	b.has("#toasts", "still paused in all jobs")

	b.has("#pause-all", "Resume")
	b.click("#pause-all")
	b.has("dialog", "Resume this group in all jobs?")
	_, err = calls.PauseInAllJobs(chronos.WithActor(t.Context(), "carol"), "ann", "fraud")
	s.must(err)
	b.click(confirmButton)
	b.has("dialog .wrong", "also by carol: fraud")
	_, _, err = calls.ResumeInAllJobs(t.Context(), "ann")
	s.must(err)
	b.confirm()
	b.has("#toasts", "Somebody had already ended the pause")
	b.visit("changes")
	b.has("main tbody tr:first-child", "Resumed the group ann in all jobs")
	b.quiet()
}

func TestResumeInOneJobClaimsOnlyWhatItKnows(t *testing.T) {
	b := newBrowser(t)
	s := newLeaver(t, "mail")
	s.must(s.PauseGroup(t.Context(), "mail", "ann", ""))
	_, err := bridge.CallsOf(s.Scheduler).PauseInAllJobs(t.Context(), "ann", "")
	s.must(err)
	b.open(s.base, "groups/ann")

	b.button("Resume group ann")
	b.has("dialog", "Resume this group?")
	s.must(s.ResumeGroup(t.Context(), "mail", "ann"))
	b.confirm()
	b.has("#toasts .warn", "Its pause in mail had already ended, but the group waits")
	b.lacks("main", "Resume group")

	s.must(s.PauseGroup(t.Context(), "mail", "ann", ""))
	b.interfere("groups:jobs?group=ann&job=", "Promise.reject(new TypeError())")
	b.button("Resume group ann")
	b.confirm()
	b.has("#toasts .warn:last-child", "Ended the pause in mail, but the group may still wait")
	b.quiet()
}

func TestPauseInAllJobsWithLimitedRights(t *testing.T) {
	b := newBrowser(t)
	s := newLeaver(t, "mail", "payroll")
	limited := s.refusing(func(a chronoshttp.Access) bool { return a.Job != "" && a.Job != "mail" })
	b.open(limited, "groups/ann")
	b.has("main", "You may pause only some jobs")
	b.lacks("main", "Pause in all jobs")

	_, err := bridge.CallsOf(s.Scheduler).PauseInAllJobs(chronos.WithActor(t.Context(), "bob"), "ann", "")
	s.must(err)
	b.has("#paused-in-all", "Only somebody who may resume every job")
	b.lacks("main", "Resume")
	b.click("#end-all")
	b.confirm()
	b.has("#ending .warn", "It stays paused in all jobs")

	b.open(s.base, "groups/ann")
	b.click("#end-all")
	b.has("dialog", "Its pause in all jobs ends last")
	s.trigger("mail", chronos.TriggerRequest{Group: "ann"}) // the dialog does not list it
	b.confirm()
	b.has("#ending .warn", "It stays paused in all jobs")
	b.has("#ending li", "mail: the pause, 1 unfinished execution")
	b.click("#end-all")
	b.confirm()
	b.has("#ending .good", "No job has anything left")
	b.has("#pause-all", "Pause in all jobs")
	b.quiet()
}

func TestEndLeavesAPauseInAllJobsThatItHasNotNamed(t *testing.T) {
	b := newBrowser(t)
	s := newLeaver(t, "mail")
	b.open(serve(t, s.Scheduler, func(*http.Request, chronoshttp.Access) (string, error) { return "", nil }).URL+"/ops/chronos/", "groups/ann")
	b.button("Pause group ann")
	b.confirm()
	b.has("#toasts .good", "Paused the group in mail") // a user without a name is not their own colleague

	b.click("#end-all")
	b.has("dialog", "End this group in 1 job?")
	_, err := bridge.CallsOf(s.Scheduler).PauseInAllJobs(chronos.WithActor(t.Context(), "bob"), "ann", "fraud")
	s.must(err)
	b.confirm()
	b.has("#ending .warn", "It stays paused in all jobs")
	b.has("#paused-in-all", "by bob: fraud")
	b.quiet()
}

func TestGroupPageFindsJobsInTheWholeHistory(t *testing.T) {
	b := newBrowser(t)
	s, mend := newBank(t, chronos.Job{Parallel: 4})
	mend()
	s.put(chronos.Job{ID: "a-welcome", Handler: "book"})
	s.put(chronos.Job{ID: "z-review", Handler: "nobody"})
	s.trigger("a-welcome", chronos.TriggerRequest{Group: "ada"})
	s.trigger("z-review", chronos.TriggerRequest{Group: "ada"})
	for range 12 {
		s.trigger("book", chronos.TriggerRequest{Group: "ada"})
	}
	s.reaches(13, chronos.Query{Stage: chronos.StageSucceeded})
	b.open(s.base, "groups/ada")
	b.has("[data-job=a-welcome]", "Pause group")
	b.lacks("[data-job=a-welcome]", "End in this job")
	b.has("#group-jobs section:first-child", "z-review")
	b.quiet()
}
