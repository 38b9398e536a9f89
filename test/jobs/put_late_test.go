package jobs

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
	"github.com/chronos-go/chronos/internal/testutil/testlong"
)

// A program puts a job for one date whenever it starts. That is no error when the date has
// passed, keeps no other job from being put, and runs nothing again.
func TestPutOfAJobThatIsOver(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	for name, job := range map[string]chronos.Job{
		"date":                {Schedule: chronos.At(rig.At("01:00:00"))},
		"dates":               {Schedule: chronos.Union(chronos.At(rig.At("00:30:00")), chronos.At(rig.At("01:00:00")))},
		"bounded":             {Schedule: chronos.Cron("@hourly").Until(rig.At("01:30:00"))},
		"number of runs":      {Schedule: chronos.Every(time.Hour), MaxRuns: 1},
		"number after a time": {Schedule: chronos.After(time.Hour), MaxRuns: 1},
	} {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{Retention: chronos.Retention{Age: time.Second, Count: 1}}, func(r *rig.Node) {
				job.ID, job.Handler, job.RemoveAfter = "job", "h", true
				if job.MaxRuns > 0 { // a plain Put lets it have its runs again
					job.Labels = map[string]string{chronos.OwnerLabel: "app"}
				}
				other := chronos.Job{ID: "other", Schedule: chronos.Cron("@yearly"), Handler: "h"}
				for start := range 4 {
					r.MustHandle(rig.Succeed)
					other.Description = fmt.Sprint(start)
					changed, err := r.PutAll(r.Ctx, []chronos.Job{job, other})
					if want := map[int]int{0: 2}[start] + map[bool]int{true: 1}[start > 0]; err != nil || changed != want {
						t.Errorf("start %d: PutAll changed %d jobs, want %d: %v", start, changed, want, err)
					}
					got := r.MustPut(job)
					if start > 0 && (!got.State.Exhausted || got.Version != 0 || got.Schedule.String() != job.Schedule.String()) {
						t.Errorf("start %d: Put gives version %d, %+v", start, got.Version, got.State)
					}
					stored, changes, err := r.Check(r.Ctx, job)
					if err != nil || changes || stored.State.Exhausted != (start > 0) {
						t.Errorf("start %d: Check gives %+v, %v, %v", start, stored.State, changes, err)
					}
					r.Start()
					if start == 0 {
						r.AdvanceTo("01:01:00")
					} else {
						time.Sleep(time.Minute)
					}
					if _, err := r.Get(r.Ctx, "job"); !errors.Is(err, chronos.ErrNotFound) {
						t.Errorf("start %d: Get gives %v", start, err)
					}
					r.StopFor(2 * time.Minute)
				}
				if runs := len(r.Calls()); name != "dates" && runs != 1 || name == "dates" && runs != 2 {
					t.Errorf("%d runs", runs)
				}
				job.Version = 7
				if _, err := r.Put(r.Ctx, job); !errors.Is(err, chronos.ErrConflict) {
					t.Errorf("a version that is not there: %v", err)
				}
				job.Version = chronos.MustNotExist // lets it have its runs again, but no date come back
				if anew := r.MustPut(job).Version != 0; anew != (job.MaxRuns > 0) {
					t.Errorf("it was put anew: %v", anew)
				}
			})
		})
	}
}

// A job that is put for the first time, a little after its last due time, runs once, at
// once. Later than that it does not run: with RemoveAfter that is no error.
func TestPutOfALateJob(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	all, side := chronos.MisfireAll, chronos.OverlapAllowAll
	for _, tc := range []struct {
		name   string
		job    chronos.Job
		late   string // when it is put
		ledger []string
		kept   bool // an error without RemoveAfter
	}{
		{"date", chronos.Job{Schedule: chronos.At(rig.At("01:00:00"))}, "01:05:00", []string{"01:00:00 succeeded"}, false},
		{"date of a moment ago", chronos.Job{Schedule: chronos.At(rig.At("01:00:00"))}, "01:00:00", []string{"01:00:00 succeeded"}, false},
		{"date, and no misfires", chronos.Job{Schedule: chronos.At(rig.At("01:00:00")), Misfire: chronos.MisfireSkip}, "01:05:00", []string{"01:00:00 succeeded"}, false},
		{"date with a deadline", chronos.Job{Schedule: chronos.At(rig.At("01:00:00")), StartDeadline: time.Minute}, "01:05:00", []string{"01:00:00 missed(deadline)"}, false},
		{"date, just in time", chronos.Job{Schedule: chronos.At(rig.At("01:00:00"))}, "01:15:00", []string{"01:00:00 succeeded"}, false},
		{"date, just too late", chronos.Job{Schedule: chronos.At(rig.At("01:00:00").Add(-1))}, "01:15:00", nil, true},
		{"dates", chronos.Job{Schedule: chronos.Union(chronos.At(rig.At("01:00:00")), chronos.At(rig.At("01:02:00"))), Misfire: all, Overlap: side}, "01:05:00", []string{"01:02:00 succeeded"}, false},
		{"date among others", chronos.Job{Schedule: chronos.Union(chronos.At(rig.At("01:00:00")), chronos.At(rig.At("01:07:00")))}, "01:05:00",
			[]string{"01:00:00 succeeded", "01:07:00 succeeded"}, false},
		{"bounded", chronos.Job{Schedule: chronos.Every(time.Minute).Until(rig.At("01:00:00")), Misfire: all, Overlap: side}, "01:05:00", []string{"01:00:00 succeeded"}, false},
		{"bounded long ago", chronos.Job{Schedule: chronos.Every(time.Minute).Until(rig.At("00:10:00"))}, "01:05:00", nil, true},
		{"a rate goes on", chronos.Job{Schedule: chronos.Every(time.Hour).Until(rig.At("09:00:00"))}, "01:05:00", nil, false},
	} {
		for _, remove := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/%v", tc.name, remove), func(t *testing.T) {
				rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
					tc.job.ID, tc.job.Handler, tc.job.RemoveAfter = "job", "h", remove
					for range testlong.Size(2, 3) { // it starts again and again
						r.MustHandle(rig.Succeed)
						if time.Now().Before(rig.At(tc.late)) {
							r.AdvanceTo(tc.late)
						}
						_, err := r.PutAll(r.Ctx, []chronos.Job{tc.job})
						if tc.kept && !remove {
							rig.WantField(t, err, "Job.Schedule")
							_, err = r.Put(r.Ctx, tc.job)
							rig.WantField(t, err, "Job.Schedule")
							_, _, err = r.Check(r.Ctx, tc.job)
							rig.WantField(t, err, "Job.Schedule")
						} else if err != nil {
							t.Error(err)
						}
						r.Start()
						time.Sleep(3 * time.Minute)
						r.StopFor(time.Second)
					}
					if got := r.LedgerText("job"); !slices.Equal(got, tc.ledger) {
						t.Errorf("ledger %v, want %v", got, tc.ledger)
					}
				})
			})
		}
	}
}

// Another date is another thing to do: after the old one has run, and when the job is
// changed before. A date that was taken back in time is not known, and one that has run
// stays done.
func TestPutOfAnotherDate(t *testing.T) {
	rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
		r.MustHandle(rig.Succeed)
		once := func(clock string) chronos.Job {
			return r.MustPut(chronos.Job{Schedule: chronos.At(rig.At(clock)), RemoveAfter: true})
		}
		r.Start()
		once("01:00:00")
		r.AdvanceTo("01:01:00")
		once("01:10:00")
		r.AdvanceTo("01:11:00")
		once("01:08:00") // late
		synctest.Wait()
		once("01:00:00") // both are done
		once("01:10:00")
		once("02:00:00")
		r.AdvanceTo("01:20:00")
		once("01:18:00") // in place of the one that is to come
		synctest.Wait()
		r.AdvanceTo("01:30:00")
		r.WantLedger("01:00:00 succeeded", "01:08:00 succeeded", "01:10:00 succeeded", "01:18:00 succeeded")
		once("03:00:00")
		once("01:00:00")
		if _, err := r.Get(r.Ctx, "job"); !errors.Is(err, chronos.ErrNotFound) {
			t.Errorf("its only date has passed long ago, and Get gives %v", err)
		}
		r.AdvanceTo("03:01:00")
		if n := len(r.Calls()); n != 4 {
			t.Errorf("%d runs", n)
		}
	})
}

// All nodes of a cluster put the same late job as they start. It runs once, although it may
// be done and gone before a follower hears of it.
func TestClusterPutsOfALateJob(t *testing.T) {
	labels := map[string]map[string]string{"a": {"is": "a"}, "b": {"is": "b"}, "c": {"is": "c"}}
	rig.InClusterWithLabels(t, labels, []string{"a", "b", "c"}, func(t *testing.T, c *rig.Cluster) {
		const rounds = 40
		leader := c.Leader()
		for round := range rounds {
			job := chronos.Job{
				ID: fmt.Sprint("late-", round), Handler: "h", Schedule: chronos.At(time.Now().Add(-time.Minute)), RemoveAfter: true,
				Placement: chronos.Placement{Labels: map[string]string{"is": leader}},
			}
			var wg sync.WaitGroup
			for _, name := range c.Names {
				wg.Go(func() {
					if name != leader {
						time.Sleep(time.Duration(round) * time.Millisecond)
					}
					if _, err := c.Nodes[name].Put(t.Context(), job); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
		}
		time.Sleep(5 * time.Second)
		for round := range rounds {
			if runs := c.StartsByNode(fmt.Sprint("late-", round)); len(runs) != 1 || runs[leader] != 1 {
				t.Errorf("round %d: runs %v", round, runs)
			}
		}
	})
}
