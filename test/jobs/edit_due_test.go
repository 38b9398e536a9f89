package jobs

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronos-go/chronos"
	"github.com/chronos-go/chronos/internal/testutil/rig"
)

// A release is deployed while the scheduler is away from 00:15 to 01:05, and changes
// something about a job. What came due meanwhile is what the misfire policy says, as if
// nothing had been changed.
func TestEditKeepsWhatWasMissed(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	type schedules struct{ name, before, after string }
	kinds := []schedules{
		{"cron", "*/10 * * * *", "*/10 * * * *"},
		{"every", "@every 10m", "@every 10m"},
		{"every, with jitter now", "@every 10m", "@every 10m; jitter=1ns"},
		{"hash", "H/10 * * * *; seed=" + atTen(t), "H/10 * * * *; jitter=1ns; seed=" + atTen(t)},
	}
	kinds = append(kinds, []schedules{
		{"cron in other words", "*/10 * * * *", "CRON_TZ=UTC  0-59/10 * * * *"},
		{"every, with another anchor", "@every 10m", "@every 10m; anchor=1999-01-01T00:10:00Z"},
		{"union", "@every 20m | @every 10m", "@every 10m | @every 20m"},
	}...)
	policies := []struct {
		job    chronos.Job
		ledger []string
	}{
		{chronos.Job{}, []string{"00:20:00-00:50:00 x4 missed(catch_up)", "01:00:00 succeeded"}},
		{chronos.Job{Misfire: chronos.MisfireEarliest}, []string{"00:20:00 succeeded", "00:30:00-01:00:00 x4 missed(catch_up)"}},
		{chronos.Job{Misfire: chronos.MisfireSkip}, []string{"00:20:00-01:00:00 x5 missed(catch_up)"}},
		{chronos.Job{Misfire: chronos.MisfireAll, Overlap: chronos.OverlapAllowAll, CatchUpMax: 2}, []string{
			"00:20:00 succeeded", "00:30:00 succeeded", "00:40:00-01:00:00 x3 missed(catch_up_max)"}},
		{chronos.Job{Misfire: chronos.MisfireAll, Overlap: chronos.OverlapBufferAll}, []string{
			"00:20:00 succeeded", "00:30:00 succeeded", "00:40:00 succeeded", "00:50:00 succeeded", "01:00:00 succeeded"}},
		{chronos.Job{CatchUpWindow: 20 * time.Minute}, []string{
			"00:20:00-00:40:00 x3 missed(window)", "00:50:00 missed(catch_up)", "01:00:00 succeeded"}},
	}
	for i, kind := range kinds {
		for j, policy := range policies {
			if i > 0 && j > 0 { // each with each would show no more
				continue
			}
			name := fmt.Sprintf("%s/%s%v%v", kind.name, policy.job.Misfire, policy.job.CatchUpWindow, policy.job.CatchUpMax)
			t.Run(name, func(t *testing.T) {
				rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
					r.MustHandle(rig.Succeed)
					r.MustPut(chronos.Job{Schedule: scheduleOf(t, kind.before), Misfire: chronos.MisfireSkip}) // the new policy counts
					r.Start()
					r.AdvanceTo("00:15:00")
					r.StopFor(50 * time.Minute)
					r.MustHandle(rig.Succeed)
					after := policy.job
					after.Schedule = scheduleOf(t, kind.after)
					for i := range 3 { // several deployments in a row
						after.Timeout = time.Duration(i+1) * time.Minute
						r.MustPut(after)
					}
					r.Start()
					r.AdvanceTo("01:09:00")
					r.WantLedger(append([]string{"00:10:00 succeeded"}, policy.ledger...)...)
				})
			})
		}
	}
}

// atTen is a seed with which H/10 is due at 10, 20 and so on.
func atTen(t *testing.T) string {
	for seed := range 1000 {
		if next, _ := scheduleOf(t, fmt.Sprint("H/10 * * * *; seed=", seed)).Next(rig.Epoch); next.Equal(rig.At("00:10:00")) {
			return fmt.Sprint(seed)
		}
	}
	t.Fatal("none")
	return ""
}

// A delay counts from the last execution, however often the job is changed: with an hourly
// deployment it would never run otherwise.
func TestEditKeepsTheDelay(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		job := chronos.Job{Schedule: chronos.After(time.Hour)}
		r.MustHandle(rig.Succeed)
		r.MustPut(job)
		r.Start()
		for n := range 5 {
			time.Sleep(57*time.Minute + 30*time.Second)
			r.StopFor(time.Minute)
			r.MustHandle(rig.Succeed)
			job.Description = fmt.Sprint("release ", n)
			r.MustPut(job)
			r.Start()
		}
		r.WantStarts("01:00:00 02:00:00 03:00:00 04:00:00")
	})
}

// The delay of a job whose time came during the deployment is over at once; one that waits
// for the end of an execution goes on waiting.
func TestEditOfADelay(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	for _, tc := range []struct {
		name   string
		change func(*chronos.Job)
		edit   string // when
		starts string
	}{
		{"before it is due", func(j *chronos.Job) { j.Timeout = time.Hour }, "00:30:00", "01:00:00 02:05:00"},
		{"while it runs", func(j *chronos.Job) { j.Timeout = time.Hour }, "01:01:00", "01:00:00 02:05:00"},
		{"another delay", func(j *chronos.Job) { j.Schedule = chronos.After(2 * time.Hour) }, "00:30:00", "02:30:00"},
		{"another delay while it runs", func(j *chronos.Job) { j.Schedule = chronos.After(90 * time.Minute) }, "01:01:00", "01:00:00 02:35:00"},
		{"bounds", func(j *chronos.Job) { j.Schedule = j.Schedule.Until(rig.At("01:30:00")) }, "00:30:00", "01:00:00"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.InMemory(t, chronos.Options{}, func(r *rig.Node) {
				r.MustHandle(rig.Busy(5 * time.Minute))
				job := chronos.Job{Schedule: chronos.After(time.Hour)}
				r.MustPut(job)
				r.Start()
				r.AdvanceTo(tc.edit)
				tc.change(&job)
				r.MustPut(job)
				r.AdvanceTo("02:59:00")
				r.WantStarts(tc.starts)
			})
		})
	}
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		job := chronos.Job{Schedule: chronos.After(time.Hour)}
		r.MustPut(job)
		r.StopFor(3 * time.Hour)
		job.Timeout = time.Hour
		r.MustPut(job)
		r.MustHandle(rig.Succeed)
		r.Start()
		r.AdvanceTo("03:00:01")
		r.WantLedger("01:00:00 succeeded")
	})
}

// A changed schedule: what was missed and is due by both schedules is what the misfire
// policy says; the others are recorded, and nothing runs that was never due.
func TestEditOfTheScheduleKeepsWhatIsShared(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	for _, tc := range []struct {
		name          string
		before, after string
		job           chronos.Job
		ledger        []string
	}{
		{"half of them", "0 * * * *", "0 */2 * * *", chronos.Job{}, []string{
			"01:00:00 missed(edit)", "02:00:00 missed(catch_up)", "03:00:00 missed(edit)", "04:00:00 succeeded", "05:00:00 missed(edit)"}},
		{"all, half of them", "0 * * * *", "0 */2 * * *", chronos.Job{Misfire: chronos.MisfireAll, Overlap: chronos.OverlapAllowAll}, []string{
			"01:00:00 missed(edit)", "02:00:00 succeeded", "03:00:00 missed(edit)", "04:00:00 succeeded", "05:00:00 missed(edit)"}},
		{"earliest", "0 * * * *", "0 */2 * * *", chronos.Job{Misfire: chronos.MisfireEarliest}, []string{
			"01:00:00 missed(edit)", "02:00:00 succeeded", "03:00:00 missed(edit)", "04:00:00 missed(catch_up)", "05:00:00 missed(edit)"}},
		{"more than before", "0 * * * *", "*/15 * * * *", chronos.Job{Misfire: chronos.MisfireAll, Overlap: chronos.OverlapAllowAll}, []string{
			"01:00:00 succeeded", "02:00:00 succeeded", "03:00:00 succeeded", "04:00:00 succeeded", "05:00:00 succeeded"}},
		{"none", "0 * * * *", "45 * * * *", chronos.Job{Misfire: chronos.MisfireAll}, []string{"01:00:00-05:00:00 x5 missed(edit)"}},
		{"a date of them", "0 * * * *", "@at 2000-01-01T03:00:00Z", chronos.Job{}, []string{"01:00:00-02:00:00 x2 missed(edit)", "03:00:00 succeeded", "04:00:00-05:00:00 x2 missed(edit)"}},
		{"no schedule any more", "0 * * * *", "", chronos.Job{}, []string{"01:00:00-05:00:00 x5 missed(edit)"}},
		{"a delay now", "0 * * * *", "@after 4h", chronos.Job{}, []string{"01:00:00-05:00:00 x5 missed(edit)"}},
		{"a delay before", "@after 1h", "0 * * * *", chronos.Job{}, []string{"01:00:00 missed(edit)"}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
				r.MustPut(chronos.Job{Schedule: scheduleOf(t, tc.before)})
				r.StopFor(5*time.Hour + 10*time.Minute)
				tc.job.Schedule = scheduleOf(t, tc.after)
				r.MustPut(tc.job)
				r.MustHandle(rig.Succeed)
				r.Start()
				r.AdvanceTo("05:14:00")
				r.WantLedger(tc.ledger...)
			})
		})
	}
}

// A month of due times, of which every other one is due by the new schedule, too.
func TestEditOfTheScheduleAfterAMonth(t *testing.T) {
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		r.MustPut(chronos.Job{Schedule: chronos.Cron("* * * * *")})
		r.StopFor(30*24*time.Hour + 30*time.Second)
		r.MustPut(chronos.Job{Schedule: chronos.Cron("*/2 * * * *")})
		r.MustHandle(rig.Succeed)
		r.Start()
		rows, counts := r.Ledger("job"), map[chronos.Reason]int{}
		for _, x := range rows {
			counts[x.Reason] += x.Count
		}
		if half := 30 * 24 * 60 / 2; counts[chronos.ReasonEdit] != half || counts[chronos.ReasonCatchUp] != half-1 || len(r.Calls()) != 1 {
			t.Errorf("%v, and %d runs", counts, len(r.Calls()))
		}
		if len(rows) > 120 {
			t.Errorf("%d records", len(rows))
		}
	})
}

// The due times that an edit has kept alternate with those that it has removed, more often than they get a record of
// their own. A repair finds each of them all the same.
func TestRepairAfterAnEditFarBehindTheSchedule(t *testing.T) {
	t.Parallel()
	rig.OnDisk(t, chronos.Options{}, func(r *rig.Node) {
		const missed = 130
		r.MustPut(chronos.Job{Schedule: chronos.Cron("* * * * *")})
		r.StopFor(missed*time.Minute + 30*time.Second)
		r.MustPut(chronos.Job{Schedule: chronos.Cron("*/2 * * * *"), Misfire: chronos.MisfireSkip})
		r.MustHandle(rig.Succeed)
		r.Start()
		ends := map[chronos.Reason]time.Time{}
		for _, x := range r.Ledger("job") {
			if !x.Due.After(ends[x.Reason]) {
				t.Errorf("%s overlaps a record with the same reason", rig.RecordText(x))
			}
			ends[x.Reason] = x.RangeTo
		}
		n, err := r.RedriveAll(r.Ctx, chronos.Query{Job: "job", NeverRan: true})
		r.AdvanceTo("02:10:50")
		ran := map[int64]bool{}
		for _, x := range r.Calls() {
			ran[x.Due.Unix()] = true
		}
		if n != missed || err != nil || len(ran) != missed || len(r.Calls()) != missed {
			t.Errorf("the repair counts %d, and has %d runs for %d due times: %v", n, len(r.Calls()), len(ran), err)
		}
	})
}

func scheduleOf(t *testing.T, text string) chronos.Schedule {
	t.Helper()
	s, err := chronos.ParseSchedule(text)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// An execution that waits for the end of the one before is committed a moment ahead of its
// time. An edit in that moment does not let its delay begin anew. Nor does one while a
// trigger runs.
func TestEditInTheLookAheadOfADelay(t *testing.T) {
	t.Parallel()
	rig.PassesDays(t)
	for name, away := range map[string]time.Duration{"there": 0, "away": 2 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			rig.OnDisk(t, chronos.Options{Node: "node"}, func(r *rig.Node) {
				r.MustHandle(rig.Succeed)
				job := chronos.Job{Schedule: chronos.After(3 * time.Hour)}
				r.MustPut(job)
				r.Start()
				r.AdvanceTo("02:59:59")
				time.Sleep(600 * time.Millisecond)
				if r.Status().Assigned != 1 {
					t.Fatal("nothing was fired ahead")
				}
				if away != 0 {
					r.StopFor(away)
					r.MustHandle(rig.Succeed)
					r.Start()
				}
				job.Timeout = time.Hour
				r.MustPut(job)
				job.Timeout *= 2
				r.MustPut(job)
				r.AdvanceTo("08:30:00")
				if away == 0 {
					r.WantStarts("03:00:00 06:00:00")
				} else {
					r.WantStarts("04:59:59.600 07:59:59.600")
				}
			})
		})
	}
}
