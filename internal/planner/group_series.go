package planner

import (
	"cmp"
	"math"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/chronos-go/chronos/internal/schedule"
	"github.com/chronos-go/chronos/raftfsm"
	"github.com/chronos-go/chronos/store"
)

// A job's own series leaves the due index when it stops. That of a group stays there, and the planner passes over its
// due times. Those of a retired job wait, as in an outage. The owed ones of a paused job get their runs, which the pause
// holds. So a pause of the group, an edit or a removal finds no due times that have waited.

// A GroupSeries is the schedule of a group, with all that can keep it from running.
type GroupSeries struct {
	Job, Group string
	Record     *store.GroupSchedule // nil if the group has no schedule

	policies *store.Definition // of the job; nil if that does not exist
	ofJob    *store.Schedule
	pause    *store.GroupPause // of the group; nil if it has none
}

// ReadGroupSeries reads the schedule of a group.
func ReadGroupSeries(r *store.Reader, job, group string, now int64) (GroupSeries, error) {
	series := SeriesReader{Reader: r}
	return series.Group(job, group, now)
}

// Group reads the schedule of a group.
func (r *SeriesReader) Group(job, group string, now int64) (GroupSeries, error) {
	g, err := r.readGroup(job, group)
	out := GroupSeries{Job: job, Group: group, Record: g, policies: r.job.GetDefinition(), ofJob: r.state}
	if g == nil {
		return out, err
	}
	store.UpdatePauseEnd(g, out.policies, out.ofJob, now)
	if out.ofJob.PausedGroups == 0 {
		return out, nil
	}
	out.pause, err = r.Reader.GroupPause(job, group)
	return out, err
}

// ID returns the store.SeriesID.
func (s GroupSeries) ID() string { return store.SeriesID(s.Job, s.Group) }

// JobExists reports whether there is such a job.
func (s GroupSeries) JobExists() bool { return s.policies != nil }

// Paused reports whether the group or its job is paused.
func (s GroupSeries) Paused() bool { return s.pause != nil || s.ofJob.GetPaused() }

// isKept reports whether the job is paused, and the due times of the series wait for the end of that pause.
func (s GroupSeries) isKept() bool {
	t := s.Record.GetTiming()
	return s.pause == nil && store.PauseKeeps(s.ofJob, s.policies, t.GetSchedule(), t.GetFixedDelay())
}

// isSkipping reports whether a pause skips the due times at present.
func (s GroupSeries) isSkipping() bool { return s.Paused() && !s.isKept() }

// hasKeptMax reports whether as many runs wait for the end of the job's pause as a catch-up may have.
func (s GroupSeries) hasKeptMax() bool {
	return s.isKept() && s.policies.CatchUpMax > 0 && s.Record.State.Active >= uint64(s.policies.CatchUpMax)
}

// Retired reports whether the job only waits for its removal.
func (s GroupSeries) Retired() bool { return raftfsm.Retired(s.policies) }

// hasPausedDue reports whether the next due time is in a pause that skips it, which may have ended.
func (s GroupSeries) hasPausedDue() bool { return s.isSkipping() || s.Record.PausedThrough != 0 }

// stored returns the series as a job, which is paused if its next due time is.
func (s GroupSeries) stored(r *store.Reader) (StoredJob, error) {
	if s.Record == nil {
		return StoredJob{State: noSchedule}, nil
	}
	st := s.Record.State
	if s.hasPausedDue() {
		st = proto.CloneOf(st)
		st.Paused = true
		st.PausedDue = st.NextDue
	}
	return StoredJobOf(r, s.ID(), asJob(s.Record, s.policies), st)
}

// pausedThrough returns the last time up to now that was in a pause.
func (s GroupSeries) pausedThrough(now int64) int64 {
	switch {
	case !s.isSkipping():
		return min(now, s.Record.PausedThrough)
	case s.pause == nil && s.ofJob.PauseUntil != 0:
		return min(now, s.ofJob.PauseUntil-1)
	}
	return now
}

// isStopped reports whether the due times get no runs at present.
func (s GroupSeries) isStopped() bool {
	return s.isSkipping() || s.hasKeptMax() || s.Retired() || maxRunsUsedUp(s.policies, s.Record.State)
}

// passOver returns the Fire that takes a series past the due times that get no run, as a resume does for a job.
func (s GroupSeries) passOver(r *store.Reader, schedules *schedule.Cache, now int64) (*raftfsm.Fire, error) {
	stored, err := s.stored(r)
	if err != nil {
		return nil, err
	}
	through := time.Unix(0, now)
	if s.hasPausedDue() {
		through = time.Unix(0, s.pausedThrough(now))
	}
	due := dueTimesIn(r, schedules)
	sched, err := due.currentSchedule(s.ID(), stored, through)
	if err != nil {
		return nil, &scheduleError{s.Record.Timing.Schedule, err}
	}
	fire := emptyFire(s.ID(), stored.Job, stored.State)
	fire.PausedThrough = s.Record.PausedThrough
	fire.NextDue = nextAfter(sched, through.UnixNano())
	if s.Record.Timing.FixedDelay > 0 && !s.isStopped() { // it counts from the end of the pause
		fire.NextDue = nextAfter(sched, through.UnixNano()+1)
	}
	fire.Spans = s.splitAtExcuses(due, stored, s.unrecordedUpTo(due, stored, through, store.Reason_REASON_CATCH_UP_MAX), through)
	return fire, nil
}

// splitAtExcuses divides a range of skipped due times, which may be nil, where a holiday begins or ends. Only the due
// times within a holiday are left out on purpose.
func (s GroupSeries) splitAtExcuses(due *DueTimes, stored StoredJob, rest *raftfsm.Span, now time.Time) (spans []*raftfsm.Span) {
	if rest == nil {
		return nil
	}
	var borders []int64
	for _, h := range store.Holidays(s.Record, s.pause, true) {
		borders = append(borders, h.From, h.Through+1)
	}
	for _, border := range borders {
		if border <= rest.From || border > rest.To || rest.Count < 2 {
			continue
		}
		sched, err := due.scheduleOfMissed(s.ID(), stored, now)
		if err != nil {
			break
		}
		before := &raftfsm.Span{From: rest.From, Status: rest.Status, Reason: rest.Reason}
		before.Count, before.To, _ = countDue(sched, rest.From, border-1, rest.Count-1)
		rest.From = nextAfter(sched, before.To)
		rest.Count -= before.Count
		spans = append(spans, before)
	}
	return append(spans, rest)
}

// unrecordedUpTo returns the record for the passed due times of a series that is stopped or removed, nil if there is
// none. why is the reason unless a pause skips them. Beyond MaxRuns, a job has no due times, so they get no record.
func (s GroupSeries) unrecordedUpTo(due *DueTimes, stored StoredJob, through time.Time, why store.Reason) *raftfsm.Span {
	if maxRunsUsedUp(s.policies, s.Record.State) {
		return nil
	}
	return due.UnrecordedUpTo(s.ID(), stored, through, why)
}

// NextRun returns the first due time that may get a run, 0 if there is none at present.
func (s GroupSeries) NextRun(r *store.Reader, schedules *schedule.Cache, now int64) (int64, error) {
	switch {
	case s.Paused() || s.isStopped():
		return 0, nil
	case s.hasPausedDue():
		fire, err := s.passOver(r, schedules, now)
		return fire.GetNextDue(), err
	}
	return s.Record.State.NextDue, nil
}

// afterEndedPause returns the series as it is once the planner has passed over a pause that has ended, and the records
// of that pause. If the schedule cannot be read, it returns s, because an edit is what repairs that.
func (s GroupSeries) afterEndedPause(r *store.Reader, schedules *schedule.Cache, now int64) (GroupSeries, []*raftfsm.Span) {
	if s.Record.GetPausedThrough() == 0 || s.isSkipping() {
		return s, nil
	}
	fire, err := s.passOver(r, schedules, now)
	if err != nil {
		return s, nil
	}
	s.Record = proto.CloneOf(s.Record)
	s.Record.PausedThrough = 0
	s.Record.State.NextDue = fire.NextDue
	for _, span := range fire.Spans {
		s.Record.State.LastDue = max(s.Record.State.LastDue, span.To)
	}
	return s, fire.Spans
}

// Edit returns the command that gives the group a timing, by the rules for the edit of a job. It may return ErrPassed.
func (s GroupSeries) Edit(r *store.Reader, schedules *schedule.Cache, t *store.Timing, now time.Time) (*raftfsm.ScheduleGroup, error) {
	resumed, passed := s.afterEndedPause(r, schedules, now.UnixNano())
	old, err := resumed.stored(r)
	if err != nil {
		return nil, err
	}
	if sched, invalid := schedules.Get(t.Schedule, s.ID()); invalid == nil && t.FixedDelay == 0 {
		t = &store.Timing{Schedule: t.Schedule, Until: sched.End()}
	}
	edit := &raftfsm.ScheduleGroup{
		Job: s.Job, Group: s.Group, Timing: t, Passed: passed, PausedThrough: s.Record.GetPausedThrough(),
		BaseGeneration: old.Job.GetGeneration(), BaseVersion: old.Job.GetVersion(), BaseDue: s.Record.GetState().GetNextDue(),
	}
	times := dueTimesIn(r, schedules)
	def := definitionOf(t, s.policies)
	var due DueAfterPut
	skipsAreOwed := store.Owes(s.policies, t.Schedule, t.FixedDelay) && !store.IsHoliday(s.pause, true) // their repair runs them
	if s.isSkipping() && s.Record.GetFirstSkipped() != 0 && !skipsAreOwed && times.IsMove(s.ID(), def, old) {
		due, edit.FirstSkipped, err = s.moveDuringPause(times, old, t, now)
	} else {
		const startOver = true
		due, err = times.AfterPut(s.ID(), def, old, startOver, now)
	}
	edit.NextDue = due.Next
	edit.LeftOut = due.LeftOut
	edit.TakesEndBack = s.takesEndBack(schedules, t, now)
	edit.Passed = append(edit.Passed, s.splitAtExcuses(times, old, due.Missed, now)...)
	return edit, err
}

// takesEndBack reports whether a timing is the plan that Until has last cut off, and has missed no due time since. So a
// mistyped year forgives no debts, and a customer who returns later, or with another plan, owes nothing from before.
func (s GroupSeries) takesEndBack(schedules *schedule.Cache, t *store.Timing, now time.Time) bool {
	lapse := store.NewestLapse(s.Record)
	if lapse == nil || lapse.Through != s.Record.State.LastDue {
		return false
	}
	ended, errEnded := schedules.Get(lapse.Schedule, s.ID())
	sched, err := schedules.Get(t.Schedule, s.ID())
	if errEnded != nil || err != nil || !sched.HasPlanOf(ended) {
		return false
	}
	if t.FixedDelay > 0 {
		return now.UnixNano() < lapse.NextDue
	}
	through := min(now.UnixNano(), cmp.Or(t.Until, math.MaxInt64))
	hasMissed := func(plan *schedule.Schedule) bool {
		_, found := plan.Last(time.Unix(0, lapse.NextDue), time.Unix(0, through))
		return found
	}
	return !hasMissed(sched) && !hasMissed(ended) // another zone or an excepted day must not hide the gap
}

// moveDuringPause moves a series from where its pause has stopped it, as that of a job moves. So a local time that was
// skipped in the old zone can still run in the new one.
func (s GroupSeries) moveDuringPause(times *DueTimes, old StoredJob, t *store.Timing, now time.Time) (due DueAfterPut, firstSkipped int64, err error) {
	sched, err := times.Schedules.Get(t.Schedule, s.ID())
	if err != nil {
		return due, 0, err
	}
	through := s.pausedThrough(now.UnixNano())
	unrecorded := s.unrecordedUpTo(times, old, time.Unix(0, through), store.Reason_REASON_PAUSED)
	old.State.PausedDue = s.Record.FirstSkipped
	due, err = times.dueAfterMove(s.ID(), sched, old, now)
	due.Missed = unrecorded
	if due.Next != 0 && due.Next <= through {
		firstSkipped = due.Next
		due.Next = nextAfter(sched, through)
	}
	return due, firstSkipped, err
}

// Removal returns the command that removes the schedule.
func (s GroupSeries) Removal(r *store.Reader, schedules *schedule.Cache, now time.Time) (*raftfsm.UnscheduleGroup, error) {
	old, err := s.stored(r)
	if err != nil {
		return nil, err
	}
	overdue := s.unrecordedUpTo(dueTimesIn(r, schedules), old, now, store.Reason_REASON_DELETED)
	return &raftfsm.UnscheduleGroup{Job: s.Job, Group: s.Group, Overdue: overdue, BaseDue: old.Due()}, nil
}

// The results of one job are committed in order, so they get one log entry for each of the planner's. If the planner's
// entries had more commands, a crowd of groups would fill the nodes, and each further run would pass through a queue
// at twice the cost. So passes are short while the job has many unfinished runs.
const (
	unfinishedRunsMax = 2 * batchMax
	shortPass         = batchMax / 4
)

// planGroupFire is planFire for the series of a group, whose due time has come.
func (p *Planner) planGroupFire(r *store.Reader, e task, t present) (*raftfsm.Fire, error) {
	s, err := p.series.Group(e.Job, e.Exec, t.now)
	switch {
	case err != nil:
		return nil, err
	case s.Record.GetState().GetNextDue() != e.At:
		p.agenda.accept(e.DueEntry) // its trouble has gone with it
		return nil, nil
	case s.Retired(): // its return has the planner read the due index again
		return nil, nil
	case p.awaitsClock(r, e, t.now):
		return nil, nil
	case s.isSkipping() && s.pausedThrough(t.now) < e.At: // the job is about to resume by itself
		p.agenda.revisitAt(e, t.now+int64(busyDelay))
		return nil, nil
	case s.hasKeptMax() && e.At > t.now: // the pause may end before
		p.agenda.revisitAt(e, e.At)
		return nil, nil
	case s.isStopped() || s.hasPausedDue():
		return s.passOver(r, p.cfg.Schedules, t.now)
	}
	if s.ofJob.ActiveGrouped > unfinishedRunsMax {
		p.passLength = min(p.passLength, shortPass)
	}
	job := asJob(s.Record, s.policies)
	t = t.afterReturn(s.ofJob).afterPause(s.ofJob, job.Definition, e.At)
	if s.isKept() {
		t.keptThrough = maxTime
	}
	return p.fireBySchedule(r, e, job, s.Record.State, t)
}
