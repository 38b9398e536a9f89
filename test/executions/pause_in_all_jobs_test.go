package executions

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

func pauseInAllJobs(r *rig.Node, group string) {
	r.T.Helper()
	_, err := bridge.CallsOf(r.Scheduler).PauseInAllJobs(chronos.WithActor(r.Ctx, "eve"), group, "fraud check")
	r.Must(err)
}

func resumeInAllJobs(r *rig.Node, group string) {
	r.T.Helper()
	_, _, err := bridge.CallsOf(r.Scheduler).ResumeInAllJobs(r.Ctx, group)
	r.Must(err)
}

// wantCalled lets an hour pass, and compares the job and group of each call since it was last used.
func wantCalled(r *rig.Node, want ...string) {
	r.T.Helper()
	time.Sleep(time.Hour)
	var got []string
	for _, x := range r.Calls() {
		got = append(got, x.Job+" "+x.Group)
	}
	r.ForgetCalls()
	if slices.Sort(got); !slices.Equal(got, want) {
		r.T.Errorf("called: %q, want %q", got, want)
	}
}

func TestPauseInAllJobsHoldsEveryKindOfWork(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(func(ctx context.Context, x chronos.Execution) error {
			switch {
			case x.Job == "sleeps":
				return chronos.Sleep(ctx, "nap", 10*time.Minute)
			case x.Job == "retries" && x.Attempt == 1:
				return chronos.RetryAfter(10*time.Minute, nil)
			case x.Job == "line":
				time.Sleep(10 * time.Minute)
			}
			return nil
		})
		ann := chronos.TriggerRequest{Group: "ann"}
		for _, job := range []string{"bill", "booked", "idle", "line", "retries", "sleeps"} {
			r.MustPut(chronos.Job{ID: job, Parallel: 2})
		}
		r.Start()
		_, err := r.Schedule(r.Ctx, "bill", "ann", chronos.Cron("30 0 * * *"), nil)
		r.Must(err)
		r.MustTrigger("booked", chronos.TriggerRequest{Group: "ann", At: rig.At("00:30:00")})
		for _, job := range []string{"line", "line", "retries", "sleeps"} {
			r.MustTrigger(job, ann)
		}
		time.Sleep(time.Minute)
		r.ForgetCalls()

		pauseInAllJobs(r, "ann")
		r.MustPut(chronos.Job{ID: "new"})
		r.MustTrigger("new", ann)
		r.MustTrigger("idle", ann)
		r.MustTrigger("idle", chronos.TriggerRequest{Group: "bob"})
		r.Must(r.ResumeGroup(r.Ctx, "idle", "ann"))
		wantCalled(r, "idle bob")
		rig.WantSame(t, "bill", r.LedgerText("bill"), []string{"00:30:00 skipped(paused)"})
		for g, err := range r.PausedGroups(r.Ctx, "new") {
			if err != nil || !g.InAllJobs || g.PausedBy != "eve" || g.PauseNote != "fraud check" {
				t.Errorf("pause in the new job: %+v, %v", g, err)
			}
		}

		resumeInAllJobs(r, "ann")
		wantCalled(r, "booked ann", "idle ann", "line ann", "new ann", "retries ann", "sleeps ann")
		for j, err := range r.Jobs(r.Ctx, nil) {
			if err != nil || j.State.PausedGroups != 0 {
				t.Errorf("%s has %d paused groups: %v", j.ID, j.State.PausedGroups, err)
			}
		}
	})
}

func TestPauseInAllJobsOutlastsTheProcess(t *testing.T) {
	t.Parallel()
	restore := func(o chronos.RestoreOptions) func(*rig.Node) {
		return func(r *rig.Node) {
			var file bytes.Buffer
			r.Must(r.Backup(r.Ctx, &file))
			r.Opts.Dir = r.T.TempDir()
			r.StopFor(time.Minute)
			r.Must(r.RestoreWith(r.Ctx, &file, o))
		}
	}
	for name, interrupt := range map[string]func(*rig.Node){
		"restart":  func(r *rig.Node) { r.StopFor(time.Minute) },
		"restore":  restore(chronos.RestoreOptions{}),
		"carry on": restore(chronos.RestoreOptions{CarryOn: true}),
	} {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				r.MustPut(chronos.Job{ID: "ship"})
				pauseInAllJobs(r, "ann")
				interrupt(r)
				r.MustHandle(rig.Succeed)
				r.Start()
				r.MustTrigger("ship", chronos.TriggerRequest{Group: "ann"})
				wantCalled(r)
				resumeInAllJobs(r, "ann")
				wantCalled(r, "ship ann")
			})
		})
	}
}

func TestPauseInAllJobsOutlastsEndGroupButNotErase(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		const group = "ann@example.com"
		r.MustHandle(rig.Succeed)
		r.MustPut(chronos.Job{ID: "ship"})
		r.Start()
		pauseInAllJobs(r, group)
		r.MustTrigger("ship", chronos.TriggerRequest{Group: group})
		r.Must(r.EndGroup(r.Ctx, "ship", group))
		r.MustTrigger("ship", chronos.TriggerRequest{Group: group})
		wantCalled(r)

		_, err := r.Erase(r.Ctx, group)
		r.Must(err)
		for c, err := range r.NotableChanges(r.Ctx, chronos.NotableChangeQuery{}) {
			if err != nil || c.Group != "" || c.Note != "" {
				t.Errorf("left in the changes: %+v, %v", c, err)
			}
		}
		r.MustTrigger("ship", chronos.TriggerRequest{Group: group})
		wantCalled(r, "ship "+group)
	})
}

func TestPauseInAllJobsOfABatchQueue(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		var got []string
		mail := chronos.BatchQueue(r.Scheduler, chronos.Job{ID: "mail", Batch: chronos.Batch{Size: 10, Wait: time.Minute}}, func(_ context.Context, items []*chronos.Item[string]) error {
			for _, item := range items {
				got = append(got, item.Payload)
			}
			return nil
		})
		r.Start()
		add := func(group string, n int) {
			_, err := mail.Trigger(r.Ctx, fmt.Sprint(group, n), chronos.TriggerRequest{Group: group})
			r.Must(err)
		}
		add("ann", 1)
		add("bob", 1)
		pauseInAllJobs(r, "ann")
		add("ann", 2)
		time.Sleep(time.Hour)
		resumeInAllJobs(r, "ann")
		time.Sleep(time.Hour)
		rig.WantSame(t, "items", got, []string{"bob1", "ann1", "ann2"})
	})
}

func TestPauseInAllJobsKeepsTheWayBack(t *testing.T) {
	t.Parallel()
	upgrade := rig.StoreOldFormat(t, 9)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{ID: "ship"})
		upgrade()
		r.StopFor(time.Minute)
		resumeInAllJobs(r, "ann")
		_, err := r.Erase(r.Ctx, "ann")
		r.Must(err)
		_, err = bridge.CallsOf(r.Scheduler).PauseInAllJobs(bridge.WithScope(r.Ctx, func(s *bridge.Scope) { s.KeepLevel = true }), "ann", "")
		if _, isRefused := errors.AsType[*bridge.LevelError](err); !isRefused || r.Status().Level != 9 {
			t.Fatalf("level %d after: %v", r.Status().Level, err)
		}
		pauseInAllJobs(r, "ann")
		if level := r.Status().Level; level != 10 {
			t.Errorf("level %d with a pause in all jobs", level)
		}
	})
}
