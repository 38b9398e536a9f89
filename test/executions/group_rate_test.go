package executions

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

func withGroupRate(job chronos.Job, rate int) chronos.Job {
	job.Concurrency.RatePerGroup = rate
	return job
}

// Each item takes ten seconds, and two of a group may start in a minute.
func TestGroupRateWithOtherLimits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		job  chronos.Job
		want string
	}{
		"alone":        {chronos.Job{}, "a1@0 b1@0 a2@10 b2@10 a3@60 a4@70"},
		"other period": {chronos.Job{Concurrency: chronos.Concurrency{Per: 30 * time.Second}}, "a1@0 b1@0 a2@10 b2@10 a3@30 a4@40"},
		"allow all":    {chronos.Job{TriggerOverlap: chronos.OverlapAllowAll}, "a1@0 a2@0 b1@0 b2@0 a3@60 a4@60"},
		"one slot":     {chronos.Job{Concurrency: chronos.Concurrency{Key: "k"}}, "a1@0 b1@10 a2@20 b2@30 a3@60 a4@80"},
		"parallel":     {chronos.Job{Parallel: 1}, "a1@0 b1@10 a2@20 b2@30 a3@60 a4@80"},
		"rate of key":  {chronos.Job{Parallel: 1, Concurrency: chronos.Concurrency{Key: "k", Rate: 3}}, "a1@0 b1@10 a2@20 b2@60 a3@70 a4@80"},
		"every node":   {chronos.Job{Placement: chronos.Placement{EveryNode: true}}, "a1@0 b1@0 a2@10 b2@10 a3@60 a4@70"},
		"deadline":     {chronos.Job{StartDeadline: 65 * time.Second}, "a1@0 b1@0 a2@10 b2@10 a3@60"},
	} {
		t.Run(name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(10 * time.Second))
				r.MustPut(withGroupRate(c.job, 2))
				r.Start()
				triggerItems(r, itemsOf("a", 4), itemsOf("b", 2))
				time.Sleep(3 * time.Minute)
				wantItemStarts(r, c.want)
			})
		})
	}
}

func TestGroupRateCountsRetriesThroughARestart(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Fail)
		r.MustPut(withGroupRate(chronos.Job{Parallel: 1, Retry: chronos.Retry{MaxAttempts: 2, NoJitter: true}}, 1))
		r.Start()
		triggerItems(r, itemsOf("a", 2), itemsOf("", 1))
		time.Sleep(10 * time.Second)
		r.Stop()
		r.Open()
		r.MustHandle(rig.Fail)
		r.Start()
		time.Sleep(5 * time.Minute)
		wantItemStarts(r, "1@0 a1@0 1@1 a1@60 a2@120 a2@180")
	})
}

func TestGroupRateIsNamedAsTheCause(t *testing.T) {
	t.Parallel()
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(withGroupRate(chronos.Job{}, 1))
		r.Start()
		items := triggerItems(r, itemsOf("a", 3))
		time.Sleep(time.Second)
		groups, err := r.Groups(r.Ctx, chronos.GroupQuery{})
		r.Must(err)
		if x := groups[0].Blocker; x.ID != items[1].ID || x.Waiting != chronos.WaitingGroupRate {
			t.Errorf("the blocker is %+v", x)
		}
	})
}

func TestGroupRateAfterARestore(t *testing.T) {
	t.Parallel()
	var backup bytes.Buffer
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		r.MustPut(withGroupRate(chronos.Job{}, 1))
		r.Start()
		triggerItems(r, itemsOf("a", 2), itemsOf("b", 1))
		time.Sleep(time.Second)
		r.Must(r.Backup(r.Ctx, &backup))
	})
	for carryOn, want := range map[bool]string{true: "a2@60 b1@60", false: "b1@10"} {
		rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
			time.Sleep(10 * time.Second)
			r.Must(r.RestoreWith(r.Ctx, bytes.NewReader(backup.Bytes()), chronos.RestoreOptions{CarryOn: carryOn}))
			r.MustHandle(rig.Succeed)
			r.Start()
			triggerItems(r, itemsOf("b", 1))
			time.Sleep(2 * time.Minute)
			wantItemStarts(r, want)
		})
	}
}

func TestGroupRatesOfManyGroups(t *testing.T) {
	t.Parallel()
	groups := testlong.Size(1_200, 20_000)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		wantCalls := func(each int) {
			t.Helper()
			if got := len(r.Calls()); got != each*groups {
				t.Fatalf("%d calls, want %d for each of %d groups", got, each, groups)
			}
		}
		job := chronos.Job{Parallel: 100, Concurrency: chronos.Concurrency{Per: 10 * time.Minute}}
		r.MustHandle(rig.Succeed)
		r.MustPut(withGroupRate(job, 1))
		var items []chronos.TriggerRequest
		for i := range groups {
			items = append(items, itemsOf(fmt.Sprint(i), 3)...)
		}
		triggerItems(r, items)
		r.Start()
		time.Sleep(9 * time.Minute)
		wantCalls(1)
		time.Sleep(3 * time.Minute)
		wantCalls(2)
		r.MustPut(withGroupRate(job, 2))
		time.Sleep(2 * time.Minute)
		wantCalls(3)
	})
}
