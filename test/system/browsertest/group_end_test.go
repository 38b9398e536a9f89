package browsertest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/troubles"
)

// newLeaver returns a scheduler in which the group ann has an item for tomorrow in each of some jobs.
func newLeaver(t *testing.T, jobs ...string) *single {
	s := newSingle(t, chronos.Options{}, nil)
	for _, job := range jobs {
		s.put(chronos.Job{ID: job, Handler: "h"})
		s.trigger(job, chronos.TriggerRequest{Group: "ann", At: time.Now().Add(24 * time.Hour)})
	}
	return s
}

// refusing returns the address of a dashboard that refuses some accesses.
func (s *single) refusing(refuses func(chronoshttp.Access) bool) string {
	return serve(s.t, s.Scheduler, func(_ *http.Request, a chronoshttp.Access) (string, error) {
		if refuses(a) {
			return "", errors.New("no")
		}
		return "ann", nil
	}).URL + "/ops/chronos/"
}

func TestEndGoesOnAfterARefusal(t *testing.T) {
	b := newBrowser(t)
	s := newLeaver(t, "digest", "invoice", "mail")
	b.open(s.refusing(func(a chronoshttp.Access) bool { return a.Job == "invoice" && a.Action == chronoshttp.ActionCancel }), "groups/ann")
	b.click("#end-all")
	b.has("dialog li:nth-child(2)", "You may not end it in this job")
	b.confirm()
	b.has("#ending", "Ended the group in 2 of 3 jobs")
	b.has("#ending li", "invoice: you may not do this")
	b.lacks("#ending", "No job has anything")
	s.reaches(1, chronos.Query{Stage: chronos.StageWaiting})
	s.reaches(1, chronos.Query{Job: "invoice", Stage: chronos.StageWaiting})
	b.inspect("group-refused", 800)
}

func TestEndClaimsNothingAboutHiddenJobs(t *testing.T) {
	b := newBrowser(t)
	s := newLeaver(t, "mail", "payroll")
	b.open(s.refusing(func(a chronoshttp.Access) bool { return a.Job != "" && a.Job != "mail" }), "groups/ann")
	b.has("#end-all", "End in the jobs you can see")
	b.click("#end-all")
	b.has("dialog", "The group goes on in any others")
	b.confirm()
	b.has("#ending", "The group goes on in any others")
	for _, text := range []string{"all jobs", "No job has", "payroll"} {
		b.lacks("main", text)
	}
	b.quiet()
}

func TestEndReportsWhatHasComeMeanwhile(t *testing.T) {
	b := newBrowser(t)
	s := newLeaver(t, "mail")
	s.put(chronos.Job{ID: "invoice", Handler: "h"})
	b.open(s.base, "groups/ann")
	b.click("#end-all")
	b.has("dialog", "End this group in 1 job?")
	b.has("dialog", "What the program does about an earlier failure goes on")
	s.trigger("invoice", chronos.TriggerRequest{Group: "ann"})
	b.confirm()
	b.has("#ending .warn", "has come meanwhile")
	b.has("#ending li", "invoice: 1 unfinished execution")
	b.click("#end-all")
	b.confirm()
	b.has("#ending .good", "No job has anything left")
	b.quiet()
}

func TestEndReadsAllPagesOfJobs(t *testing.T) {
	b := newBrowser(t)
	var jobs []string
	for n := range 25 {
		jobs = append(jobs, fmt.Sprint("job-", n))
	}
	s := newLeaver(t, jobs...)
	s.must(s.PauseGroup(t.Context(), "job-9", "ann", ""))
	b.open(s.refusing(func(a chronoshttp.Access) bool { return a.Action != chronoshttp.ActionRead }), "groups/ann")
	if eval[bool](b, "document.querySelector('#end-all') !== null") {
		t.Error("a viewer is offered to end the group")
	}
	b.open(s.base, "groups/ann")
	b.has("#group-jobs", "Show more jobs")
	b.interfere("groups:jobs", "real(url.replace(/limit=\\d+/, 'limit=10'), init)")
	b.click("#end-all")
	b.has("dialog li:last-child", "job-9: the pause, 1 unfinished execution")
	if !eval[bool](b, "(({ scrollTop, scrollHeight, clientHeight }) => scrollTop === 0 && scrollHeight > clientHeight)(document.querySelector('dialog'))") {
		t.Error("the long question does not begin with its title")
	}
	b.confirm()
	b.has("#ending", "Ended the group in 25 jobs")
	s.reaches(0, chronos.Query{Stage: chronos.StageWaiting})
	b.quiet()
}

func TestEndAfterANetworkError(t *testing.T) {
	b := newBrowser(t)
	s := newLeaver(t, "answer-lost", "mail", "request-lost")
	b.open(s.base, "groups/ann")
	b.interfere("-lost:end-group", "(url.includes('answer') ? real(url, init) : Promise.resolve()).then(() => Promise.reject(new TypeError()))")
	eval[bool](b, "(document.querySelector('#end-all').click(), true)") // the first half of a double click
	eval[bool](b, "(document.querySelector('#end-all').click(), true)")
	b.confirm()
	b.has("#ending .failed", "Ended the group in 2 of 3 jobs")
	b.has("#ending li", "request-lost: The server or the network may be down")
	b.lacks("#ending", "answer-lost")
	b.wait("window.met === 2 && document.querySelector('#end-all')")
	b.quiet()
}

// failInRemovedJob returns a failure of the group ann in the job old, which has removed itself since.
func failInRemovedJob(s *troubles.Service) chronos.Execution {
	s.MustHandle(func(_ context.Context, x chronos.Execution) error {
		if x.Attempt == 1 {
			return errors.New("down")
		}
		return nil
	})
	_, err := s.Declare(s.Ctx, "shop", []chronos.Job{{ID: "old", Handler: "h"}})
	s.Must(err)
	x := s.MustTrigger("old", chronos.TriggerRequest{Group: "ann"})
	s.Pass(time.Minute)
	_, err = s.Declare(s.Ctx, "shop", []chronos.Job{{ID: "new", Handler: "h"}})
	s.Must(err)
	s.Pass(5 * time.Minute)
	return x
}

func TestEndInAJobThatHasRemovedItself(t *testing.T) {
	b := newBrowser(t)
	st := newStage(t)
	st.start(t)(func(s *troubles.Service) { failInRemovedJob(s) })
	b.open(st.base, "groups/ann")
	b.has("[data-job=old]", "This job does not exist")
	b.has("[data-job=old]", "Run failed and missed work")
	b.lacks("[data-job=old]", "Pause group")
	b.click("#end-all")
	b.has("dialog li", "old: 1 failure")
	b.confirm()
	b.has("#ending .good", "No job has anything left")
	b.has("#runs", "failed, dismissed")
	b.click("[data-job=old] h2 a")
	b.has("main", "This job was deleted")
}
