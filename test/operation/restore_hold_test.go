package operation

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// fillProduction adds to the zoo all else that can start by itself.
func fillProduction(r *rig.Node) {
	r.T.Helper()
	soon := rig.At("00:05:00")
	r.MustPut(chronos.Job{ID: "reminders", SucceedWithin: 10 * time.Minute})
	r.MustPut(chronos.Job{ID: "hook", Webhook: &chronos.Webhook{URL: "http://customer.example/"}})
	r.MustPut(chronos.Job{ID: "grouped", Handler: "slow", Overlap: chronos.OverlapQueue})
	r.MustPut(chronos.Job{ID: "follower", Follow: chronos.Follow{Job: "at-least-once", On: chronos.FollowAny}})
	r.MustPut(chronos.Job{ID: "at-start", RunAtStart: true})
	r.MustPut(chronos.Job{ID: "until", Schedule: chronos.Every(time.Minute)})
	r.MustPut(chronos.Job{ID: "backfilled", Handler: "slow", Schedule: chronos.Cron("0 * * * *")})
	r.MustPut(chronos.Job{ID: "broken", Handler: "fail", Schedule: chronos.Every(time.Minute), PauseOnFailure: true, SucceedWithin: 10 * time.Minute})
	_, err := r.Declare(r.Ctx, "app", []chronos.Job{{ID: "retired", Handler: "h"}, {ID: "declared", Handler: "h", Schedule: chronos.Every(time.Minute)}})
	r.Must(err)
	fill(r)
	for i := range 4 {
		r.MustTrigger("grouped", chronos.TriggerRequest{Group: fmt.Sprint(i % 2)})
	}
	for _, job := range []string{"reminders", "hook", "retired"} {
		r.MustTrigger(job, chronos.TriggerRequest{At: soon})
		r.MustTrigger(job, chronos.TriggerRequest{At: soon.Add(10 * time.Minute)})
	}
	_, err = r.StartBackfill(r.Ctx, "backfilled", chronos.BackfillRequest{From: rig.Epoch.Add(-5 * time.Hour), To: rig.Epoch})
	r.Must(err)
	r.Must(r.PauseWith(r.Ctx, "until", chronos.PauseOptions{Until: soon, Note: "for a migration"}))
	_, err = r.Declare(r.Ctx, "app", []chronos.Job{{ID: "declared", Handler: "h", Schedule: chronos.Every(time.Minute)}})
	r.Must(err)
}

// startStaging runs the program of production, in a release that has changed some jobs.
func startStaging(r *rig.Node) {
	r.T.Helper()
	for _, h := range []string{"h", "slow", "long", "fail", "nobody"} {
		r.MustHandleAs(h, rig.Succeed)
	}
	_, err := r.Declare(r.Ctx, "app", []chronos.Job{{ID: "declared", Handler: "h", Schedule: chronos.Every(time.Second), SucceedWithin: time.Minute, RunAtStart: true}})
	r.Must(err)
	r.MustPut(chronos.Job{ID: "reminders", SucceedWithin: time.Minute, Overlap: chronos.OverlapQueue})
	r.Start()
}

// TestHoldStartsNothing: nothing of a backup starts before a resume, whatever the program does at its starts.
func TestHoldStartsNothing(t *testing.T) {
	t.Parallel()
	for _, options := range []chronos.RestoreOptions{{Hold: true}, {Hold: true, CarryOn: true}} {
		t.Run(fmt.Sprintf("%+v", options), func(t *testing.T) {
			t.Parallel()
			rig.WithReceiver(t, chronos.Options{}, rig.AnswerWith(http.StatusOK), func(r *rig.Node, rc *rig.Receiver) {
				fillProduction(r)
				var file bytes.Buffer
				r.Must(r.Backup(r.Ctx, &file))
				_ = r.EndRun() // some handlers ignore their contexts
				r.Opts.InMemory, r.Opts.Dir = false, t.TempDir()
				r.Stop()
				r.AdvanceTo("00:10:00")
				r.Open()
				r.ForgetCalls()
				r.Must(r.RestoreWith(r.Ctx, &file, options))
				startStaging(r)
				r.MustTrigger("called", chronos.TriggerRequest{})
				r.AdvanceTo("00:20:00")
				r.StopFor(0)
				startStaging(r)
				r.AdvanceTo("00:40:00")
				if calls := r.Calls(); len(calls) > 0 || rc.Starts() != "" || r.Status().Overdue > 0 {
					t.Fatalf("calls: %v; webhooks: %s; overdue: %v", calls, rc.Starts(), r.Status().OverdueJobs)
				}
				held := wantAllHeld(r, map[string]string{"paused": "by test", "until": "for a migration (until 2000-01-01T00:", "broken": "ended as failed"})
				if counts, err := r.CountJobs(r.Ctx); err != nil || counts.Paused != held {
					t.Errorf("%d jobs are held, and the counts are %+v: %v", held, counts, err)
				}

				n, err := r.ResumeAll(r.Ctx, nil)
				r.Must(err)
				wantCount(t, "resumed jobs", n, held)
				r.AdvanceTo("00:41:01")
				ran := map[string]int{}
				for _, x := range r.Calls() {
					ran[x.Job]++
				}
				want := map[string]int{"reminders": 1, "retired": 1, "called": 1, "until": 1, "grouped": 0, "backfilled": 0, "misfire-all": 6}
				if options.CarryOn {
					want["reminders"], want["retired"], want["called"], want["grouped"], want["backfilled"] = 2, 2, 3, 4, 6
					want["misfire-all"]++ // the run that was committed ahead of its time
				}
				for job, n := range want {
					wantCount(t, "runs of "+job, ran[job], n)
				}
				if rc.Starts() == "" {
					t.Error("the webhook is not called after the resume")
				}
			})
		})
	}
}

// wantAllHeld checks the pauses of all jobs, and returns their number. ownNotes are of those that production had paused.
func wantAllHeld(r *rig.Node, ownNotes map[string]string) (n int) {
	r.T.Helper()
	for j, err := range r.Jobs(r.Ctx, nil) {
		r.Must(err)
		note, ok := ownNotes[j.ID]
		if !ok {
			note = "RestoreOptions.Hold"
		}
		if st := j.State; !st.Paused || !st.HoldsAll || !st.PausedUntil.IsZero() || !strings.Contains(st.PauseNote, note) || !ok && st.PausedBy != "chronos" {
			r.T.Errorf("%s: %+v", j.ID, st)
		}
		n++
	}
	return n
}

// A copy of production also holds the jobs that are in its code.
func TestHoldAtStart(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, backedUpTo(newShelf(), &logbook{}), func(r *rig.Node) {
		var runs atomic.Int64
		run := func(every time.Duration) {
			r.Func("tick", chronos.Every(every), func(context.Context) error {
				runs.Add(1)
				return nil
			})
			r.Start()
			time.Sleep(time.Minute + time.Millisecond)
		}
		run(time.Minute)
		r.Opts.Backups = &chronos.Backups{Store: r.Opts.Backups.Store, ReadOnly: true, Restore: &chronos.RestoreOptions{CarryOn: true, Hold: true}}
		r.StopFor(time.Hour)
		run(time.Second)
		wantCount(t, "runs before the resume", int(runs.Load()), 1)
		wantCount(t, "held jobs", wantAllHeld(r, nil), 1)
		r.Must(r.Resume(r.Ctx, "tick"))
		time.Sleep(3 * time.Second)
		wantCount(t, "runs after the resume", int(runs.Load()), 4)
	})
}
