package main

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronoshttp"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

const (
	pauseAnn  = "pause --all-jobs --group c/ann"
	resumeAnn = "resume --all-jobs --group c/ann"
)

func TestPauseAndResumeInAllJobs(t *testing.T) {
	withCustomers(t, func(s customers) {
		s.says(exitDone, pauseAnn+" --note fraud", "is paused in all jobs", "!Warning")
		for _, note := range []string{"fraud", "audit", "audit", "fraud"} {
			s.says(exitDone, pauseAnn+" --note "+note, "It was paused before", "by eve: fraud", "!audit; also", "!eve: fraud; also by eve: fraud")
		}
		s.says(exitDone, "paused-groups bill", "fraud; also by eve: audit")
		s.says(exitDone, "pause --all-jobs --group c/idle")
		s.says(exitDone, "paused-groups --all-jobs", "c/ann", "c/idle", "!c/bob")
		s.says(exitDone, "paused-groups --all-jobs --limit 1", "c/ann", "!c/idle")
		x := s.r.MustTrigger("idle", chronos.TriggerRequest{Group: "c/ann"})
		s.says(exitDone, "resume idle --group c/ann", "still waits in idle", "chronos "+resumeAnn, "!is not paused")
		s.says(exitDone, "resume idle --groups-before 0s", "0 groups are resumed")
		s.says(exitDone, "paused-groups idle", "in all jobs: fraud")
		s.says(exitDone, "why idle --group c/ann", "paused in all jobs", "chronos "+resumeAnn)
		s.says(exitDone, "why --all-jobs --group c/ann", `"c/ann" is paused in all jobs since`, "chronos "+resumeAnn)
		time.Sleep(time.Hour)
		if x = s.r.MustExecution(x.ID); x.Waiting != chronos.WaitingPaused {
			t.Fatalf("the new item is %s, and waits for %q", x.Status, x.Waiting)
		}
		s.says(exitDone, "changes", "paused a group group: c/ann selected: all jobs")

		s.says(exitDone, resumeAnn, "has ended", "In report, it stays paused since", "on holiday", "!In idle")
		s.says(exitDone, resumeAnn, "has no pause in all jobs", "In report")
		time.Sleep(time.Minute)
		if x = s.r.MustExecution(x.ID); x.Attempt == 0 {
			t.Errorf("the new item still waits for %q", x.Waiting)
		}
	})
}

func TestForgottenPauseInAllJobs(t *testing.T) {
	withCustomers(t, func(s customers) {
		_, err := s.r.Schedule(s.r.Ctx, "bill", "c/ann", chronos.Cron("@daily"), nil)
		s.r.Must(err)
		s.says(exitDone, pauseAnn)
		time.Sleep(25 * time.Hour)
		out, _ := s.call("status")
		wantText(t, out, "chronos "+resumeAnn)
		s.says(exitDone, "pause bill --group c/ann")
		s.says(exitDone, "resume bill --group c/ann", "!skipped")
		s.says(exitDone, resumeAnn, "has skipped 1 run, which need not run later", "chronos redrive bill:")
	})
}

func TestPauseInAllJobsNeedsAllJobs(t *testing.T) {
	withCustomers(t, func(s customers) {
		limited := s.refusing(func(a chronoshttp.Access) bool { return a.Job == chronoshttp.AllJobs || a.Job == "bill" })
		limited.says(exitFailed, pauseAnn, "may not")
		s.says(exitDone, pauseAnn+" --note fraud")
		limited.says(exitDone, "why --all-jobs --group c/ann", "is paused in all jobs", "!fraud")
		limited.says(exitDone, "paused-groups --all-jobs", "!c/ann")
		limited.says(exitFailed, resumeAnn, "may not")
		limited.says(exitFailed, endAnn, "the pause in all jobs goes on")
		s.says(exitDone, endAnn, "That pause ends last")
		s.says(exitDone, resumeAnn, "has no pause in all jobs")

		s.says(exitDone, "pause --all-jobs --group ann", "Check the name", `similar names: "c/ann"`)
		s.says(exitDone, "end-group --all-jobs --group ann", "That pause ends last", "!nothing to end")
		for _, name := range []string{"pause", "resume"} {
			s.says(exitUsage, name+" --all-jobs", "needs --group")
			s.says(exitUsage, name+" bill --all-jobs --group c/ann", "not both")
			s.says(exitUsage, name+" --group c/ann", "needs the ID of a job")
		}
	})
}

func TestDismissalNamesThePausesThatStay(t *testing.T) {
	withCustomers(t, func(s customers) {
		s.r.MustPut(chronos.Job{ID: "ship", PauseGroupOnFailure: true})
		ofAnn := s.r.MustTrigger("ship", chronos.TriggerRequest{Group: "c/ann"})
		s.r.MustTrigger("ship", chronos.TriggerRequest{Group: "c/bob"})
		time.Sleep(time.Minute)
		s.says(exitDone, "dismiss mail --all", "!pauses")
		s.says(exitDone, "dismiss "+ofAnn.ID, "still pauses 1 group", "chronos resume ship --group c/ann", "!c/bob")
		s.says(exitDone, "dismiss --all --status failed", "still pauses 2 groups", "chronos resume ship --group c/bob")
	})
}

func TestDismissalLeavesAPauseWithAFurtherFailure(t *testing.T) {
	withCustomers(t, func(s customers) {
		s.r.MustHandleAs("slow", rig.IgnoreContext(time.Second, rig.ErrBoom))
		s.r.MustPut(chronos.Job{ID: "ship", Handler: "slow", PauseGroupOnFailure: true, Parallel: 2, Concurrency: chronos.Concurrency{PerGroup: 2}})
		first := s.r.MustTrigger("ship", chronos.TriggerRequest{Group: "c/ann"})
		time.Sleep(time.Second / 2)
		second := s.r.MustTrigger("ship", chronos.TriggerRequest{Group: "c/ann"})
		time.Sleep(time.Minute)
		s.says(exitDone, "dismiss "+first.ID, "!pauses")
		s.says(exitDone, "dismiss "+second.ID, "still pauses 1 group")
	})
}

func TestEndKeepsThePauseOfWorkThatHasComeMeanwhile(t *testing.T) {
	withCustomers(t, func(s customers) {
		s.says(exitDone, pauseAnn)
		var order chronos.Execution
		busy := s.through(func(r *http.Request) error {
			if strings.HasSuffix(r.URL.Path, ":end-group") && order.ID == "" {
				order = s.r.MustTrigger("idle", chronos.TriggerRequest{Group: "c/ann"})
			}
			return nil
		})
		busy.says(exitFailed, endAnn, "the pause in all jobs goes on", "idle: the group has new work")
		time.Sleep(time.Minute)
		if x := s.r.MustExecution(order.ID); x.Waiting != chronos.WaitingPaused {
			t.Errorf("the order is %s, and waits for %q", x.Status, x.Waiting)
		}
	})
}
