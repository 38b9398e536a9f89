package executions

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/bridge"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

var wholeJob = chronos.Query{Job: "job"}

// wantFailures checks the unrepaired failures of "job", its failures in a row, and the count of failing jobs.
func wantFailures(r *rig.Node, unrepaired, inRow int) {
	r.T.Helper()
	byJob, err := r.UnrepairedFailures(r.Ctx, "")
	r.Must(err)
	jobs, err := r.CountJobs(r.Ctx)
	r.Must(err)
	got := [3]int{byJob["job"].Count, r.MustGet("job").State.Failures, jobs.Failing}
	if want := [3]int{unrepaired, inRow, min(1, unrepaired+inRow)}; got != want {
		r.T.Errorf("unrepaired, in a row and failing jobs are %v, not %v", got, want)
	}
}

func TestDismissalLastsUntilTheNextFailure(t *testing.T) {
	t.Parallel()
	var backup bytes.Buffer
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Schedule: chronos.Cron("1,2 0 * * *")})
		r.MustHandle(rig.Fail)
		r.Start()
		r.AdvanceTo("00:03:00")
		ann := chronos.WithActor(r.Ctx, "ann")
		wantCount(r, 1)(r.DismissAll(ann, chronos.Query{Job: "job", To: rig.At("00:01:00")}))
		wantFailures(r, 1, 2)
		wantCount(r, 1)(r.DismissAll(ann, chronos.Query{Stage: chronos.StageFailed}))
		wantFailures(r, 0, 0)
		wantCount(r, 0)(r.DismissAll(ann, wholeJob))
		r.StopFor(time.Second)
		wantFailures(r, 0, 0)
		r.Must(r.Backup(r.Ctx, &backup))
	})
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.AdvanceTo("00:04:00")
		r.Must(r.Restore(r.Ctx, &backup))
		r.MustHandle(rig.Fail)
		r.Start()
		wantFailures(r, 0, 0)
		wantCount(r, 2)(r.CountExecutions(r.Ctx, chronos.Query{Stage: chronos.StageFailed}))
		x := r.Ledger("job")[0]
		if !x.Dismissed || x.DismissedBy != "ann" {
			r.T.Errorf("after the restore: %+v", x)
		}
		wantCount(r, 0)(r.RedriveAll(r.Ctx, wholeJob))
		for _, dismissed := range r.Ledger("job") {
			_, err := r.Redrive(r.Ctx, dismissed.ID)
			r.Must(err)
			time.Sleep(time.Second)
		}
		r.AdvanceTo("00:05:00")
		wantFailures(r, 2, 2)
		if x = r.MustExecution(x.ID); x.Dismissed || x.DismissedBy != "" {
			r.T.Errorf("after the redrive: %+v", x)
		}
	})
}

func TestDismissalThatRaisesTheLevelIsAChange(t *testing.T) {
	t.Parallel()
	rig.UpgradedToNext(t, chronos.Options{}, func(r *rig.Node, next *rig.NextRelease) {
		r.MustPut(chronos.Job{})
		r.MustHandle(rig.Fail)
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{})
		time.Sleep(time.Second)
		next.Require("DismissAll")
		wantCount(r, 1)(r.DismissAll(chronos.WithActor(r.Ctx, "ann"), wholeJob))
		wantFailures(r, 0, 0)
		var actors []string
		for c, err := range r.NotableChanges(r.Ctx, chronos.NotableChangeQuery{Kinds: []chronos.ChangeKind{chronos.ChangeDismissed}}) {
			r.Must(err)
			actors = append(actors, c.Actor)
		}
		rig.WantSame(r.T, "actors", actors, []string{"ann"})
	})
}

func TestDismissedFailuresStillPauseTheJob(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Minute), PauseAfterFailures: 3})
		r.MustHandle(rig.Fail)
		r.Start()
		time.Sleep(time.Second)
		for failures := 1; failures <= 6; failures++ {
			time.Sleep(time.Minute)
			wantCount(r, 1)(r.DismissAll(r.Ctx, wholeJob))
			if paused := r.MustGet("job").State.Paused; paused != (failures%3 == 0) {
				r.T.Errorf("paused after %d failures: %t", failures, paused)
			}
			r.Must(r.Resume(r.Ctx, "job"))
		}
	})
}

func TestDismissFailureWhoseRecordIsGone(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Schedule: chronos.Cron("1 0 1 * *"), Retention: chronos.Retention{Age: time.Minute}})
		r.MustHandle(rig.Fail)
		r.Start()
		r.AdvanceTo("02:00:00")
		wantFailures(r, 0, 1)
		noJob := bridge.WithScope(r.Ctx, func(s *bridge.Scope) { s.Jobs = func(string) (bool, error) { return false, nil } })
		wantCount(r, 0)(r.DismissAll(noJob, wholeJob))
		wantCount(r, 0)(r.DismissAll(r.Ctx, chronos.Query{Job: "job", Error: "another"}))
		wantCount(r, 0)(r.DismissAll(r.Ctx, chronos.Query{Job: "job", Stage: chronos.StageOther}))
		wantCount(r, 1)(r.DismissAll(r.Ctx, wholeJob))
		wantFailures(r, 0, 0)
	})
}

func TestDismissedRangeDoesNotGrow(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Schedule: chronos.Every(time.Hour), Misfire: chronos.MisfireSkip})
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("00:30:00")
		for range 2 {
			r.StopFor(3 * time.Hour)
			r.Start()
			time.Sleep(time.Second)
			wantCount(r, 1)(r.DismissAll(r.Ctx, wholeJob))
		}
	})
}

func TestSearchDoesNotPassDismissedFailures(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Parallel: 50})
		r.MustHandle(rig.Fail)
		r.Start()
		r.MustTrigger("job", chronos.TriggerRequest{Payload: []byte("x")})
		r.AdvanceTo("00:01:00")
		batches := testlong.Size(1, 200)
		for range batches {
			_, err := r.TriggerAll(r.Ctx, "job", slices.Repeat([]chronos.TriggerRequest{{Payload: []byte("x")}}, 500))
			r.Must(err)
		}
		r.AdvanceTo("00:01:10")
		wantFailures(r, 500*batches+1, 500*batches+1)
		wantCount(r, 500*batches)(r.DismissAll(r.Ctx, chronos.Query{From: rig.At("00:01:00")}))
		bounds := &bridge.Bounds{Failures: 1}
		byJob, err := r.UnrepairedFailures(bridge.WithScope(r.Ctx, func(s *bridge.Scope) { s.Bounds = bounds }), "")
		if err != nil || byJob["job"].Count != 1 || bounds.FailuresCut {
			r.T.Errorf("%v, %+v, %v", byJob, bounds, err)
		}
	})
}
