package simulate

import (
	"time"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/store"
)

// The due times of a group's schedule come from a copy of its job with that schedule. Its runs wait in the group, with
// the group's triggers.

// GroupSchedule is the schedule of one group. The fields that Job has, too, mean the same.
type GroupSchedule struct {
	Group                       string
	Schedule                    *schedule.Schedule
	OnlyDates                   bool
	Runs                        int
	LastDue, NextDue, UpdatedAt time.Time
	Weight                      int // how many groups it stands for; more than 1 in a sample
}

// addGroupSchedules queues the first due time of each group of a job.
func (s *simulation) addGroupSchedules(owner *job) {
	for _, g := range owner.Groups {
		series := &job{
			Job: &Job{
				ID: store.SeriesID(owner.ID, g.Group), Schedule: g.Schedule, Runs: g.Runs, LastDue: g.LastDue, NextDue: g.NextDue, UpdatedAt: g.UpdatedAt,
				MaxRuns: owner.MaxRuns, Paused: owner.Paused, PausedUntil: owner.PausedUntil, KeptMax: owner.KeptMax, OnlyDates: g.OnlyDates,
			},
			owner: owner, weight: g.Weight, result: owner.result, slow: owner.slow,
		}
		if series.isScheduled() && series.begin(s.from, s.to) {
			s.dueJobs.Push(series)
		}
	}
}

// addGroupFire is addFire for the schedule of a group.
func (s *simulation) addGroupFire(series *job) {
	j := series.owner
	_, name := store.SplitSeriesID(series.ID)
	g := j.groupNamed(name)
	fire := Fire{Job: j.ID, Group: name, Due: series.due.UTC()}
	run := member{earliest: series.plannedStart(), limit: j.RunsPerGroup, series: series}
	if stopsEarlier(j.Overlap) && !series.isFixedDelay() && !series.isKept() {
		run.stoppedAt = series.next
	}
	var unfinished, work int
	if !series.isFixedDelay() { // that is due only after the end of its run
		unfinished, work = g.unfinishedAt(fire.Due)
	}
	fire.Overlap = unfinished > 0 || g.stoppedAt.Equal(fire.Due)
	if !series.isKept() {
		fire.Status, fire.Reason = j.refusalBeside(unfinished - work)
	}

	series.counted++
	j.result.addDueTimes(fire.Due, series.weight)
	if fire.Overlap {
		j.result.Overlaps += series.weight
	}
	if fire.Overlap || series.slow.busyUntil.After(fire.Due) {
		j.result.SlowOverlaps += series.weight
	}
	series.slow.applyOverlap(j.Overlap, fire.Due, run.earliest, j.BufferMax, false)
	run.listedAt = s.addDueTimes(fire, series.weight)
	if fire.Status != 0 {
		j.result.Lost += series.weight
		return
	}
	if series.due.After(series.LastDue) { // earlier ones are already counted for MaxRuns
		series.runs++
	}
	s.waitIn(g, run)
}

// refusalBeside returns why the overlap policy refuses a run in a group with so many unfinished executions, or zeros.
func (j *job) refusalBeside(unfinished int) (store.Status, store.Reason) {
	switch {
	case j.Overlap == store.Overlap_OVERLAP_SKIP && unfinished > 0, j.Overlap == store.Overlap_OVERLAP_BUFFER_ONE && unfinished > 1:
		return store.Status_STATUS_SKIPPED, store.Reason_REASON_OVERLAP
	case j.Overlap == store.Overlap_OVERLAP_BUFFER_ALL && unfinished > j.BufferMax:
		return store.Status_STATUS_DROPPED, store.Reason_REASON_BUFFER
	}
	return 0, 0
}

// startGroupRun returns when a run that is ready at a time starts and ends, under the limits that its job's groups share.
func (s *simulation) startGroupRun(g *group, run member, at time.Time) execution {
	j := g.job
	if j.Sampled {
		at = j.pace(at, run.series.weight)
	} else {
		if j.Parallel > 0 && j.slots.Len() == j.Parallel {
			at = later(at, j.slots.Pop())
		}
		at = at.Add(s.limits.delay(j, at))
	}
	x := execution{at: at, end: at.Add(j.Typical), starts: run.series.weight, atOnce: run.series.weight}
	if !run.stoppedAt.IsZero() && run.stoppedAt.Before(x.end) {
		x.end = later(at, run.stoppedAt)
		g.stoppedAt = run.stoppedAt
	}
	if j.Parallel > 0 {
		x.atOnce = min(x.atOnce, j.Parallel)
		if !j.Sampled {
			j.slots.Push(x.end)
		}
	}
	return x
}

// pace returns the start of a run that stands for many. The next one waits for as long as the limits need for them all.
func (j *job) pace(ready time.Time, runs int) time.Time {
	var each time.Duration
	if j.Parallel > 0 {
		each = j.Typical / time.Duration(j.Parallel)
	}
	if j.Rate > 0 {
		each = max(each, j.Per/time.Duration(j.Rate))
	}
	start := later(ready, j.pacedUntil)
	j.pacedUntil = start.Add(each * time.Duration(runs))
	return start
}

// schedules returns the schedules of a job and of its groups, each once. A job that stays paused has none.
func (j *job) schedules() (all []*schedule.Schedule) {
	if j.staysPaused() {
		return nil
	}
	if j.Schedule != nil {
		all = append(all, j.Schedule)
	}
	seen := map[*schedule.Schedule]bool{}
	for _, g := range j.Groups {
		if !seen[g.Schedule] {
			seen[g.Schedule] = true
			all = append(all, g.Schedule)
		}
	}
	return all
}

// noteUncountedGroups says which jobs have schedules of groups that are not all simulated.
func (s *simulation) noteUncountedGroups() {
	jobs := 0
	for _, j := range s.jobs {
		if !j.Sampled && (!j.GroupsUnknown || !j.HasGroupRuns()) {
			continue
		}
		jobs++
		switch {
		case jobs > maxNamed:
		case j.Sampled:
			s.noteLimit("all but a sample of the %d schedules of groups in job %q; its numbers are estimates", j.Schedules, j.ID)
		default:
			s.noteLimit("the %d schedules of groups in job %q; Scheduler.Simulate counts them", j.Schedules, j.ID)
		}
	}
	if jobs > maxNamed {
		s.noteLimit("schedules of groups in %d more jobs", jobs-maxNamed)
	}
}
