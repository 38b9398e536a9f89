package executions

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// withAndWithoutIndex runs a test on a running node with the query index, and as in an old state that still lacks it.
func withAndWithoutIndex(t *testing.T, test func(r *rig.Node)) {
	t.Run("with the index", func(t *testing.T) {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.Start()
			test(r)
		})
	})
	t.Run("without", func(t *testing.T) {
		removeIndexes := rig.Unindexed(t)
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			r.Start()
			removeIndexes()
			test(r)
		})
	})
}

// wantFailing checks that all calls agree on the failing jobs, given as "ID unrepaired".
func wantFailing(r *rig.Node, want ...string) {
	r.T.Helper()
	all, err := r.UnrepairedFailures(r.Ctx, "")
	r.Must(err)
	var got []string
	for job, err := range r.JobsWith(r.Ctx, chronos.JobFailing, "") {
		r.Must(err)
		one, err := r.UnrepairedFailures(r.Ctx, job.ID)
		r.Must(err)
		if one[job.ID] != all[job.ID] {
			r.T.Errorf("%s has %v alone, and %v among all", job.ID, one, all[job.ID])
		}
		got = append(got, fmt.Sprint(job.ID, " ", all[job.ID].Count))
	}
	rig.WantSame(r.T, "failing jobs", got, want)
	if n, err := r.CountJobs(r.Ctx); n.Failing != len(want) || err != nil {
		r.T.Errorf("CountJobs has %d failing (%v), want %d", n.Failing, err, len(want))
	}
}

func TestLaterSuccessRepairsNothing(t *testing.T) {
	withAndWithoutIndex(t, func(r *rig.Node) {
		var down atomic.Bool
		r.MustHandleAs("mail", func(context.Context, chronos.Execution) error {
			if down.Load() {
				return rig.ErrBoom
			}
			return nil
		})
		run := func(job string, fails bool) chronos.Execution {
			down.Store(fails)
			x := r.MustTrigger(job, chronos.TriggerRequest{})
			time.Sleep(time.Second)
			return x
		}
		for _, id := range []string{"broken", "deleted", "expires", "fine", "recreated", "redriven"} {
			r.MustPut(chronos.Job{ID: id, Handler: "mail"})
			run(id, id != "fine")
			run(id, id == "broken")
		}
		wantFailing(r, "broken 2", "deleted 1", "expires 1", "recreated 1", "redriven 1")

		r.Must(errors.Join(r.Delete(r.Ctx, "deleted"), r.Delete(r.Ctx, "recreated")))
		r.MustPut(chronos.Job{ID: "recreated", Handler: "mail"})
		failed := idsOfQuery(r, chronos.Query{Job: "redriven", Stage: chronos.StageFailed})[0]
		for _, fails := range []bool{true, false} {
			wantFailing(r, "broken 2", "expires 1", "redriven 1")
			down.Store(fails)
			_, err := r.Redrive(r.Ctx, failed)
			r.Must(err)
			time.Sleep(time.Second)
		}
		wantFailing(r, "broken 2", "expires 1")

		r.StopRun()
		time.Sleep(24 * time.Hour)
		wantFailing(r, "broken 0")
	})
}

func TestStagesAndErrorGroups(t *testing.T) {
	withAndWithoutIndex(t, func(r *rig.Node) {
		r.MustHandleAs("h", func(ctx context.Context, x chronos.Execution) error {
			switch x.Job {
			case "ok":
				return nil
			case "runs", "slow":
				<-ctx.Done()
				return ctx.Err()
			}
			return fmt.Errorf("%s: %s", x.Key, x.Note)
		})
		for _, j := range []chronos.Job{
			{ID: "ok"}, {ID: "runs"}, {ID: "slow", Timeout: time.Second}, {ID: "a"}, {ID: "b"},
			{ID: "retries", Retry: chronos.Retry{MaxAttempts: 2, Initial: time.Hour, NoJitter: true}},
		} {
			j.Handler = "h"
			r.MustPut(j)
		}
		for i, job := range []string{"ok", "runs", "runs", "slow", "retries", "a", "b", "a", "b"} {
			r.MustTrigger(job, chronos.TriggerRequest{Key: fmt.Sprint("order-", i), Note: map[bool]string{true: "status 404", false: "status 503"}[i == 8]})
			time.Sleep(2 * time.Second)
		}
		r.MustTrigger("ok", chronos.TriggerRequest{At: time.Now().Add(time.Hour)})

		for stage, want := range map[chronos.Stage]int{
			"": 10, chronos.StageWaiting: 1, chronos.StageRunning: 1, chronos.StageRetrying: 1, chronos.StageFailed: 5, chronos.StageSucceeded: 1, chronos.StageOther: 1,
		} {
			if n, err := r.CountExecutions(r.Ctx, chronos.Query{Stage: stage}); n != want || err != nil {
				r.T.Errorf("stage %q has %d (%v), want %d", stage, n, err, want)
			}
			for _, q := range []chronos.Query{
				{}, {Limit: 2}, {Job: "a"}, {Key: "order-4"}, {Status: []chronos.Status{chronos.StatusPending, chronos.StatusTimedOut}},
				{EndedFrom: time.Now().Add(-5 * time.Second)}, {Origin: chronos.OriginSchedule}, {ErrorGroup: "x1: status 503"},
			} {
				q.Stage = stage
				if n, err := r.CountExecutions(r.Ctx, q); n != len(idsOfQuery(r, q)) || err != nil {
					r.T.Errorf("%+v: %d are counted (%v), and %d listed", q, n, err, len(idsOfQuery(r, q)))
				}
			}
		}

		groups, err := r.ErrorGroups(r.Ctx, chronos.Query{})
		r.Must(err)
		if len(groups) != 3 || fmt.Sprint(groups[0].Pattern, groups[0].Jobs, groups[0].LastEnd.Sub(groups[0].FirstEnd)) != "*: status 503map[a:2 b:1] 4s" {
			r.T.Fatalf("the groups are %+v", groups)
		}
		for _, g := range groups {
			ids := idsOfQuery(r, chronos.Query{Stage: chronos.StageFailed, ErrorGroup: g.Pattern})
			if len(ids) != g.Count || !slices.Contains(ids, g.Example.ID) {
				r.T.Errorf("%q has %d, and selects %v", g.Pattern, g.Count, ids)
			}
		}
		wantChanged(r, 1)(r.CancelAll(r.Ctx, chronos.Query{ErrorGroup: groups[0].Pattern}))
		_, err = r.CountExecutions(r.Ctx, chronos.Query{Stage: "late"})
		rig.WantField(r.T, err, "Query.Stage")
		_, err = r.RedriveAll(r.Ctx, chronos.Query{Job: "a", ErrorGroup: " "})
		rig.WantField(r.T, err, "Query.ErrorGroup")
	})
}
