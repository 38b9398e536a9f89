package chronostest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/chronostest"
)

func tookAsLong(job string, d time.Duration, end time.Time) chronos.Execution {
	return chronos.Execution{Job: job, Status: chronos.StatusSucceeded, EndedAt: end, Attempts: []chronos.Attempt{{Started: end.Add(-d)}}}
}

func TestSimulationOfGroupsComesTrue(t *testing.T) {
	const takes = 23*time.Minute + 13*time.Second
	from := at(t, "2026-10-25T00:00:30Z")
	to := from.Add(time.Hour)
	jobs := []chronos.Job{
		{}, {Parallel: 2}, {MaxRuns: 2}, {Concurrency: chronos.Concurrency{Key: "k", Rate: 1, Per: 7 * time.Minute}},
		{Overlap: chronos.OverlapBufferOne}, {Overlap: chronos.OverlapBufferAll, BufferMax: 2}, {Overlap: chronos.OverlapQueue},
		{Overlap: chronos.OverlapCancelOther}, {Overlap: chronos.OverlapAllowAll, Concurrency: chronos.Concurrency{PerGroup: 2}},
	}
	var past []chronos.Execution
	for i := range jobs {
		jobs[i].ID = fmt.Sprint("job-", i)
		past = append(past, tookAsLong(jobs[i].ID, takes, from))
	}
	schedules := []chronos.GroupSchedule[[]byte]{
		{Group: "often", Schedule: chronos.Cron("*/10 * * * *").Until(to)},
		{Group: "hashed", Schedule: chronos.Cron("7 H/30 * * * *").Until(to)},
		{Group: "jittered", Schedule: chronos.Cron("1,31 * * * *").Jitter(15 * time.Minute).Until(to)},
		{Group: "paused", Schedule: chronos.Cron("5 * * * *").Until(to)},
	}
	o := chronostest.Options{Start: from, Declare: declare(timed(func(chronos.Execution) time.Duration { return takes }), jobs...)}
	bubble(t, o, func(t *testing.T, k *chronostest.Kit) {
		s := k.Scheduler()
		for _, j := range jobs {
			if _, err := s.ScheduleAll(t.Context(), j.ID, schedules); err != nil {
				t.Fatal(err)
			}
			if err := s.PauseGroup(t.Context(), j.ID, "paused", ""); err != nil {
				t.Fatal(err)
			}
		}
		if blind, _ := chronos.Simulate(k.Jobs(), from, to); len(blind.Cut) != len(jobs) || !strings.Contains(blind.Cut[0], "Scheduler.Simulate") {
			t.Errorf("without the schedules, Cut is %q", blind.Cut)
		}
		sim, err := s.Simulate(t.Context(), k.Jobs(), from, to, past...)
		if err != nil || sim.Cut != nil || sim.Instants < 80 {
			t.Fatal(err, sim.Cut, sim.Instants)
		}
		k.AdvanceTo(to.Add(2 * time.Hour))
		starts := map[string]time.Time{}
		for _, j := range jobs {
			for _, x := range k.Executions(j.ID) {
				if x.Ran() {
					starts[fmt.Sprint(x.Job, x.Group, x.Due.UTC())] = x.Attempts[0].Started
				}
			}
		}
		for _, f := range sim.Fires {
			key := fmt.Sprint(f.Job, f.Group, f.Due)
			if starts[key].Sub(f.Start).Abs() > time.Second {
				t.Errorf("%s has started at %s, expected %s", key, starts[key], f.Start)
			}
			delete(starts, key)
		}
		if len(starts) > 0 {
			t.Errorf("not expected: %v", starts)
		}
	})
}

// Every other group is due at 09:00, so a sample of every other name would find all or none of them.
func TestSampleOfGroupsKeepsLoadAndLimit(t *testing.T) {
	from := at(t, "2026-10-25T00:00:00Z")
	o := chronostest.Options{Start: from, Declare: declare(timed(nil), chronos.Job{ID: "digest", Parallel: 20})}
	bubble(t, o, func(t *testing.T, k *chronostest.Kit) {
		times := []chronos.Schedule{chronos.Cron("0 9 * * *"), chronos.Cron("0 18 * * *")}
		all := make([]chronos.GroupSchedule[[]byte], 6000)
		for i := range all {
			all[i] = chronos.GroupSchedule[[]byte]{Group: fmt.Sprintf("%04d", i), Schedule: times[i%2]}
		}
		if _, err := k.Scheduler().ScheduleAll(t.Context(), "digest", all); err != nil {
			t.Fatal(err)
		}
		sim, err := k.Scheduler().Simulate(t.Context(), k.Jobs(), from, from.AddDate(0, 0, 1), tookAsLong("digest", time.Minute, from))
		if err != nil || sim.Instants != len(all) || !sim.Jobs[0].Sampled {
			t.Fatal(err, sim.Jobs)
		}
		if nine := sim.Load[0]; nine.Due < 2800 || nine.Due > 3200 || sim.Peak.Starts != 20 || sim.Peak.Unfinished != 20 {
			t.Errorf("at 09:00: %+v; peak: %+v", nine, sim.Peak)
		}
	})
}
